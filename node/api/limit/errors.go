package limit

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Sizes, in bytes.
const (
	// longInput is the length from which an error shows only the start of an input. Usual paths and URLs are shorter.
	longInput = 256
	// maxMessage limits an error message, which may list every entry of a request.
	maxMessage = 16 << 10
)

var longWord = regexp.MustCompile(fmt.Sprintf(`[^\s"]{%d,}`, longInput))

// shorten returns the error of a request with only the start of each long input, and with a limited length. request may be nil.
func shorten(err error, request proto.Message) error {
	rpcErr, isRPC := errors.AsType[*connect.Error](err)
	if !isRPC || len(rpcErr.Message()) < longInput {
		return err
	}
	message := rpcErr.Message()
	if request != nil {
		message = shortenInputs(message, request)
	}
	// A handler may have changed the input, or quoted only a part of it.
	message = longWord.ReplaceAllStringFunc(message, startOf)
	if len(message) > maxMessage {
		message = strings.ToValidUTF8(message[:maxMessage], "") + "…"
	}
	if message == rpcErr.Message() {
		return err
	}
	short := connect.NewError(rpcErr.Code(), errors.New(message))
	for _, detail := range rpcErr.Details() {
		short.AddDetail(detail)
	}
	return short
}

// maxInputs is how many long inputs are searched for in an error. A message of maxMessage bytes shows no more than that.
const maxInputs = maxMessage / quotedStart

func shortenInputs(message string, request proto.Message) string {
	searched := 0
	anyCount := func(protoreflect.FieldDescriptor, string, int) error { return nil }
	// Neither visitor fails.
	_ = walk(request.ProtoReflect(), "", anyCount, func(_ protoreflect.FieldDescriptor, _ string, v protoreflect.Value) error {
		input, _ := v.Interface().(string)
		input = strings.TrimSpace(input)
		if len(input) < longInput || searched == maxInputs {
			return nil
		}
		searched++
		message = strings.ReplaceAll(message, escaped(input), escaped(startOf(input)))
		message = strings.ReplaceAll(message, input, startOf(input))
		return nil
	})
	return message
}

// escaped returns a text as %q prints it, without the quotation marks.
func escaped(text string) string {
	quoted := strconv.Quote(text)
	return quoted[1 : len(quoted)-1]
}
