package agent

import (
	"context"
	"errors"
	"strings"
	"testing"

	"connectrpc.com/connect"
)

func TestTimeoutOfATargetNamesTheNode(t *testing.T) {
	got := explainSilence("s1", connect.NewError(connect.CodeDeadlineExceeded, context.DeadlineExceeded))
	if connect.CodeOf(got) != connect.CodeDeadlineExceeded || !strings.HasPrefix(Plain(got).Error(), "s1 did not respond") {
		t.Errorf("the timeout reads %q, want it to name s1", got)
	}
	refusal := errors.New("a refusal")
	if got := explainSilence("s1", refusal); !errors.Is(got, refusal) {
		t.Errorf("another error became %q, want it unchanged", got)
	}
}
