package localdb

import (
	"errors"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// ProposeTimeout bounds the wait until a command is committed.
const ProposeTimeout = 6 * time.Second

// ReadTimeout bounds the wait for a linearizable read, and a request to another node.
const ReadTimeout = 3 * time.Second

// Votes is the vote count as this node sees it.
type Votes struct{ Have, Needed, Total int }

// QuorumError reports that a command was not committed because there is no quorum.
type QuorumError struct{ Votes }

func (e *QuorumError) Error() string { return e.CodedText().String() }

// CodedText implements message.Coded.
func (e *QuorumError) CodedText() message.Text {
	return catalog.NoQuorum.With(e.Have, e.Total, e.Needed)
}

// RefusedError is a command that the database refused.
type RefusedError struct{ *pb.Result }

func (e *RefusedError) Error() string { return e.Message }

// CodedText implements message.Coded.
func (e *RefusedError) CodedText() message.Text { return e.CodedMessage.Text(e.Message) }

// IsRefused reports whether an error means that the command was definitely not applied.
func IsRefused(err error) bool {
	var r *RefusedError
	return errors.As(err, &r)
}
