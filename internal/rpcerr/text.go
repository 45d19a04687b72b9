package rpcerr

import (
	"errors"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/internal/message"
	"quorate/internal/message/messagepb"
)

// TextOf returns the message of an error with its code, also if the error has come from another process. The status of a call, which
// users do not see, is left out.
func TextOf(err error) message.Text {
	text := message.OfError(err)
	if call, isCall := errors.AsType[*connect.Error](err); isCall {
		return text.Substitute(call.Error(), textOfCall(call))
	}
	return text
}

func textOfCall(call *connect.Error) message.Text {
	for _, detail := range call.Details() {
		value, _ := detail.Value() // an unknown detail is not a Refusal
		if refusal, is := value.(*messagepb.Refusal); is && refusal.Text == call.Message() {
			return refusal.CodedText.Text(refusal.Text)
		}
	}
	return message.OfError(call.Unwrap())
}

// maxDetail limits the code and the values of an error, in bytes. With gRPC they travel in a header, whose size clients limit.
const maxDetail = 4 << 10

// WithCode returns the error of a call with the code of its message as a detail, so that the code reaches the caller. It drops the
// code of an earlier message.
func WithCode(err error) error {
	call, isCall := err.(*connect.Error) //nolint:errorlint // connect sends a wrapped one without the context around it
	if !isCall {
		return err
	}
	out := connect.NewError(call.Code(), call.Unwrap())
	if reason := reasonOf(call); reason != "" {
		out.Meta().Set(reasonHeader, reason)
	}
	for _, detail := range call.Details() {
		if value, _ := detail.Value(); !isRefusal(value) {
			out.AddDetail(detail)
		}
	}
	refusal := &messagepb.Refusal{}
	refusal.Text, refusal.CodedText = messagepb.Split(textOfCall(call))
	if refusal.CodedText == nil || proto.Size(refusal) > maxDetail {
		return out
	}
	if detail, err := connect.NewErrorDetail(refusal); err == nil { // it fails for a message that is not UTF-8
		out.AddDetail(detail)
	}
	return out
}

func isRefusal(detail proto.Message) bool {
	_, is := detail.(*messagepb.Refusal)
	return is
}
