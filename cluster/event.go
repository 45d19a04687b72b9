package cluster

import (
	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
)

// Levels of events.
const (
	Info    = "info"
	Warning = "warning"
	Error   = "error"
)

// CodeFormat is the format from which commands and the database have the codes of their texts.
const CodeFormat = 17

// FitFormat returns the command as it may be proposed: without the codes of its texts if an older node would not know them. The
// command itself is not changed.
func FitFormat(s *pb.State, c *pb.Command) *pb.Command {
	if FormatOf(s) >= codeFormatOf(c) {
		return c
	}
	c = proto.CloneOf(c)
	messagepb.Strip(c)
	return c
}

// codeFormatOf returns the format from which a command has the codes of its texts.
func codeFormatOf(c *pb.Command) uint32 {
	if c.GetNodeReturned() != nil || c.GetReplicaTake() != nil {
		return 18
	}
	return CodeFormat
}

// coded returns the code of a text as the database stores it. An older node that applies the same command stores none.
func (d *Database) coded(t message.Text) *messagepb.Message {
	if FormatOf(d.s) < CodeFormat {
		return nil
	}
	return messagepb.Of(t)
}

// split returns the two fields in which the database stores a text.
func (d *Database) split(t message.Text) (string, *messagepb.Message) { return t.String(), d.coded(t) }

// event records an event of the catalogue.
func (d *Database) event(c *pb.Command, subject string, text message.Text) {
	d.eventAt(c, catalog.Lookup(text.Code()).Level, subject, text)
}

// eventAt is event for one whose level depends on the state that it reports.
func (d *Database) eventAt(c *pb.Command, level, subject string, text message.Text) {
	kind := catalog.Lookup(text.Code()).Kind
	d.record(c, &pb.Event{Level: level, Kind: kind, Subject: subject, Text: text.String(), CodedText: d.coded(text)})
}

// note records an event that its proposer has worded, which may have a code of a later version.
func (d *Database) note(c *pb.Command, k *pb.Note) *pb.Result {
	d.record(c, &pb.Event{Level: k.Level, Kind: k.Kind, Subject: k.Subject, Text: k.Text, CodedText: k.CodedText})
	return ok()
}

func (d *Database) record(c *pb.Command, e *pb.Event) {
	d.s.NextEvent++
	e.Id = d.s.NextEvent
	e.AtMs = c.AtMs
	e.By = c.AskedBy
	d.s.Events = append(d.s.Events, e)
	if over := len(d.s.Events) - maxEvents; over > 0 {
		d.s.Events = d.s.Events[over:]
	}
}
