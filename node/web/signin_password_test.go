package web

import (
	"testing"

	"quorate/node/users/signin"
	"quorate/ui/console/i18n"
)

func TestReasonsOfFailedSignInsAreTranslated(t *testing.T) {
	for _, err := range []error{
		signin.ErrWrong, signin.ErrUnreachable, signin.ErrWrongCode, signin.ErrTooMany, signin.ErrBusy, signin.ErrNoRole, signin.ErrNoQuorum,
	} {
		if i18n.ErrorText("ru", err) == err.Error() {
			t.Errorf("%q has no translation", err)
		}
	}
}
