package backups

import (
	"context"
	"time"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/node/member"
	"quorate/protection/store"
)

// identifyRetry is how long the leader waits until it tries again to give a target an ID.
const identifyRetry = time.Minute

// unmark removes the marker that a refused `backup target add` has created. The directory may be a bare mount
// point, which must not be mistaken for the target later. The marker stays if a concurrent request has added
// the same directory.
func unmark(ctx context.Context, m *member.Member, st *store.Store, t *pb.BackupTarget) {
	others, _ := targetsNamed(m, "") // it fails only if there is none
	for _, other := range others {
		if other.Directory == t.Directory && other.Id == t.Id {
			return
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), spaceTimeout)
	defer cancel()
	if err := st.Unmark(ctx); err != nil {
		m.Agent.Note(m.ID.NodeName, catalog.JobFailedTargetMarked.With(t.Directory, m.ID.NodeName, message.OfError(err)))
	}
}

// IdentifyTargets assigns an ID to each target that was added before the database had IDs. It works while
// this node is the leader, until ctx ends. Any node may see an old marker in a bare mount point, so all nodes
// must be up and find the same ID.
func IdentifyTargets(ctx context.Context, m *member.Member, leads func() bool) {
	tried, reported := map[string]time.Time{}, map[string]bool{}
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		targets, _ := targetsNamed(m, "") // it fails only if there is none
		for _, t := range targets {
			if t.Id != "" || time.Since(tried[t.Name]) < identifyRetry || !leads() || !canIdentify(m) {
				continue
			}
			tried[t.Name] = time.Now()
			if err := identify(ctx, m, t); err != nil && ctx.Err() == nil && !reported[t.Name] {
				reported[t.Name] = true
				m.Agent.Note(t.Name, catalog.JobFailedTargetNotShared.With(t.Directory, t.Name, message.OfError(err)))
			}
		}
	}
}

func canIdentify(m *member.Member) (can bool) {
	m.DB.View(func(s *pb.State) {
		can = true
		for _, n := range s.Nodes {
			can = can && cluster.Responds(n)
		}
	})
	return can
}

func identify(ctx context.Context, m *member.Member, t *pb.BackupTarget) error {
	ctx, cancel := context.WithTimeout(ctx, addTimeout)
	defer cancel()
	st, err := open(ctx, m, t)
	if err == nil {
		_, _, err = st.Space(ctx) // Identify alone would mark a bare mount point
	}
	if err == nil {
		t.Id, _, err = st.Identify(ctx)
	}
	if err != nil {
		return catalog.NodeNameWithCause.Err(m.ID.NodeName, err)
	} else if t.Id == "" { // it is read-only or full
		return nil
	}
	if err := reachFromOthers(ctx, m, &apipb.BackupReachRequest{Directory: t.Directory, Id: t.Id}); err != nil {
		return err
	}
	record(ctx, m, &pb.Command{Kind: &pb.Command_BackupTargetSet{BackupTargetSet: &pb.BackupTargetSet{Target: t, Identify: true}}})
	return nil
}
