// Package submission notes in the database which node executes a form of the web console, and how that has ended. A browser repeats a
// request whose connection breaks, and the cluster's address may lead to another node by then.
//
// Caveat: without quorum, and in a database format before 17, nothing is noted, and each node executes a form once.
package submission

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/node/localdb"
	"quorate/node/member"
)

// timeout limits each wait for the leader, because a form must also work without one.
const timeout = 3 * time.Second

// InDatabase is the kit.SubmissionBook of a node.
type InDatabase struct {
	// Joined returns the node's current membership, or nil.
	Joined func() (*member.Member, error)
}

// withQuorum does nothing if the node has no quorum.
func (b InDatabase) withQuorum(ctx context.Context, do func(context.Context, *member.Member)) {
	m, _ := b.Joined()
	if m == nil {
		return
	}
	if votes := m.Votes(); votes.Have < votes.Needed {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	do(ctx, m)
}

// Begin implements Book.
func (b InDatabase) Begin(ctx context.Context, s *pb.Submission) bool {
	first := true
	b.withQuorum(ctx, func(ctx context.Context, m *member.Member) {
		_, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_SubmissionBegin{SubmissionBegin: s}})
		refused, isRefusal := errors.AsType[*localdb.RefusedError](err)
		first = !isRefusal || refused.Code != pb.Code_CODE_STALE
	})
	return first
}

// End implements Book.
func (b InDatabase) End(ctx context.Context, s *pb.Submission) {
	b.withQuorum(ctx, func(ctx context.Context, m *member.Member) {
		_, _ = m.Propose(ctx, &pb.Command{Kind: &pb.Command_SubmissionEnd{SubmissionEnd: s}})
	})
}

// CatchUp implements Book.
func (b InDatabase) CatchUp(ctx context.Context) {
	b.withQuorum(ctx, func(ctx context.Context, m *member.Member) { _ = m.Barrier(ctx) }) // Begin decides in any case
}

func (b InDatabase) each(visit func(*pb.Submission)) {
	m, _ := b.Joined()
	if m == nil {
		return
	}
	m.DB.View(func(state *pb.State) {
		for _, s := range state.Submissions {
			visit(s)
		}
	})
}

// Find implements Book.
func (b InDatabase) Find(id string) (found *pb.Submission) {
	b.each(func(s *pb.Submission) {
		if s.Id == id {
			found = proto.CloneOf(s)
		}
	})
	return found
}

// Unfinished implements Book.
func (b InDatabase) Unfinished(node string) (ids []string) {
	b.each(func(s *pb.Submission) {
		if s.Node == node && !s.Ended {
			ids = append(ids, s.Id)
		}
	})
	return ids
}
