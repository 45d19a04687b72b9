// Package notes builds the commands that record an event which no other command causes. It is pure.
package notes

import (
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
)

// Command returns the command that records an event of the catalogue.
func Command(subject string, event message.Text) *pb.Command {
	e := catalog.Lookup(event.Code())
	note := &pb.Note{Level: e.Level, Kind: e.Kind, Subject: subject, Text: event.String(), CodedText: messagepb.Of(event)}
	return &pb.Command{Kind: &pb.Command_Note{Note: note}}
}
