// Package rpcerr builds the errors that RPC handlers return, and inspects the errors that callers receive.
package rpcerr

import (
	"errors"
	"fmt"

	"connectrpc.com/connect"
)

// Invalid returns the error of a request that is wrong whatever the state of the cluster.
func Invalid(why error) error { return connect.NewError(connect.CodeInvalidArgument, why) }

// Refused returns the error of a valid request that the current state of the cluster does not allow.
func Refused(why error) error { return connect.NewError(connect.CodeFailedPrecondition, why) }

// NotFound returns the error of a request that names something that does not exist.
func NotFound(why error) error { return connect.NewError(connect.CodeNotFound, why) }

// Invalidf returns an error for a request that is wrong whatever the state of the cluster.
func Invalidf(format string, a ...any) error {
	return connect.NewError(connect.CodeInvalidArgument, fmt.Errorf(format, a...))
}

// Refusedf returns an error for a valid request that the current state of the cluster does not allow.
func Refusedf(format string, a ...any) error {
	return connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf(format, a...))
}

// NotFoundf returns an error for a request that names something that does not exist.
func NotFoundf(format string, a ...any) error {
	return connect.NewError(connect.CodeNotFound, fmt.Errorf(format, a...))
}

// Reason identifies the cause of an error more precisely than its code, so that no caller depends on its message.
type Reason string

// NoLUN means that the SAN reports that a LUN does not exist.
const NoLUN Reason = "no-lun"

const reasonHeader = "Quorate-Reason"

// WithReason returns an error with a code and a reason, both of which reach the caller.
func WithReason(code connect.Code, reason Reason, err error) error {
	coded := connect.NewError(code, err)
	coded.Meta().Set(reasonHeader, string(reason))
	return coded
}

// HasReason reports whether a call failed for the reason.
func HasReason(err error, reason Reason) bool {
	coded, ok := errors.AsType[*connect.Error](err)
	return ok && reasonOf(coded) == string(reason)
}

// reasonOf reads from a copy, because Meta writes to an error that has no metadata, and concurrent calls may return the same one.
func reasonOf(call *connect.Error) string {
	own := *call
	return own.Meta().Get(reasonHeader)
}
