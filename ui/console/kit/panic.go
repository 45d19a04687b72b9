package kit

import (
	"fmt"

	"go.uber.org/zap"

	"quorate/ui/console/i18n"
)

var errPanic = i18n.Fault("there was an internal error: check the result, and report the error with the log of clusterd on this node")

// Recover must be deferred. It logs a panic, and sets *err unless err is nil. net/http recovers only the goroutine of a request. A
// panic in another one would stop clusterd on this node, and then on each node to which the browser reconnects.
func Recover(log *zap.Logger, err *error) {
	cause := recover()
	if cause == nil {
		return
	}
	log.Error("panic in the console", zap.String("cause", fmt.Sprint(cause)), zap.Stack("stack"))
	if err != nil {
		*err = errPanic
	}
}
