package clusterd

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"

	"quorate/host/disk/journal"
)

func TestOnlyALostLogCallsForANewWitness(t *testing.T) {
	for cause, want := range map[error]bool{
		context.DeadlineExceeded: false, syscall.EIO: false, journal.ErrCorrupt: true, journal.ErrForeign: true,
	} {
		err := witnessLogError(cause)
		if got := strings.Contains(err.Error(), "new witness"); got != want || !errors.Is(err, cause) {
			t.Errorf("%v is reported as %q; want its cause, and advice to replace the witness: %v", cause, err, want)
		}
	}
}
