package member

import (
	"context"
	"fmt"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/cluster/consensus"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/node/link/peer"
)

// JoinTimeout is the timeout for a new member to come up.
const JoinTimeout = 60 * time.Second

// Teller reports the progress of a long-running command.
type Teller func(*apipb.Progress) error

// Say reports that a step begins.
func (t Teller) Say(step, format string, a ...any) {
	_ = t(&apipb.Progress{Step: step, Detail: fmt.Sprintf(format, a...)})
}

// Warn reports a problem that does not stop the command.
func (t Teller) Warn(step, format string, a ...any) {
	_ = t(&apipb.Progress{Step: step, Warning: fmt.Sprintf(format, a...)})
}

// Enrollee is a new node whose enrolment is open.
type Enrollee struct {
	*peer.Node
	About *apipb.NodeDescription
}

// WaitLeader waits until this node knows a leader.
func (m *Member) WaitLeader(ctx context.Context) error {
	return m.waitForRaft(ctx, JoinTimeout, catalog.ClusterHasLeader.With(), func(s consensus.Status) bool { return s.Leader != 0 })
}

func (m *Member) waitForRaft(ctx context.Context, limit time.Duration, what message.Text, ok func(consensus.Status) bool) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		changed := m.Raft.Changed()
		if ok(m.Raft.Status()) {
			return nil
		}
		select {
		case <-ctx.Done():
			return catalog.WaitFailed.Err(limit, what, ctx.Err())
		case <-m.Raft.Done():
			return m.Raft.Err()
		case <-changed:
		case <-time.After(200 * time.Millisecond):
		}
	}
}
