package console

import (
	"testing"

	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/internal/signin"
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
