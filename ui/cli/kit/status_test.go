package kit

import (
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
	"quorate/internal/catalog"
	"quorate/internal/message/messagepb"
)

func TestRunningVMShowsOnlyTheDetailOfAnOutage(t *testing.T) {
	g := &apipb.GroupInfo{State: "online", Detail: "restarted"}
	if got := GroupStateText(g, g.Detail); got != "online" {
		t.Errorf("the state of a healthy VM is %q, want online", got)
	}
	g.Detail, g.CodedDetail = messagepb.Split(catalog.OwnerIsIsolated.With("s1", catalog.SilentIsolated.With()))
	if got := GroupStateText(g, g.Detail); !strings.HasPrefix(got, "online (s1 is isolated: ") {
		t.Errorf("the state of a VM on an isolated node is %q, want the isolation in it", got)
	}
}
