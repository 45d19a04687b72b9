package consensus

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestMemberStaysActiveDuringTheQuorumCheck samples a leader's status for several election timeouts. A leader that stops hands
// over only to an active member.
func TestMemberStaysActiveDuringTheQuorumCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 1, 2, 3)
		defer g.stop()
		for id := range uint64(3) {
			g.start(id+1, nil)
		}
		leader := g.leader(1, 2, 3)
		time.Sleep(time.Second)
		for end := time.Now().Add(20 * time.Second); time.Now().Before(end); time.Sleep(time.Millisecond) {
			for _, m := range leader.Status().Members {
				if !m.Active {
					t.Fatalf("member %d responds to each heartbeat, but is not active", m.ID)
				}
			}
		}
		lost := leader.Status().ID%3 + 1
		g.kill(lost)
		time.Sleep(2100 * time.Millisecond) // two checks of the quorum, and a tick
		members := leader.Status().Members
		if len(members) != 3 {
			t.Fatalf("members = %v, want 3", members)
		}
		for _, m := range members {
			if want := m.ID != lost; m.Active != want {
				t.Errorf("after the loss of member %d, Active of member %d = %v, want %v", lost, m.ID, m.Active, want)
			}
		}
	})
}
