package provisioner

import (
	"context"
	"fmt"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/member"
	"quorate/internal/rpcerr"
	"quorate/internal/shell"
)

// StartTimeout is how long a VM may take to start from its disks.
const StartTimeout = 90 * time.Second

// Start starts a VM or group, and waits for that if the request says so.
func Start(ctx context.Context, m *member.Member, r *apipb.VmStartRequest) (*apipb.VmStartResponse, error) {
	plan, err := m.StartPlaced(ctx, r)
	if err != nil {
		return nil, err
	}
	staysOff := r.Check || plan.Overcommit != "" && r.Place.GetIfFits()
	if r.Wait && !staysOff {
		limit := StartTimeout
		resumeLimit := m.StateTime(r.Name)
		m.DB.View(func(s *pb.State) {
			switch g := s.Groups[r.Name]; {
			case g.GetSaved() != nil:
				limit = resumeLimit
			case g.GetType() == cluster.TypeRole:
				limit = member.RoleWait
			}
		})
		err = m.Until(ctx, limit, r.Name+" runs", func(s *pb.State) (bool, error) {
			g := s.Groups[r.Name]
			switch {
			case g == nil:
				return false, rpcerr.NotFoundf("%s was removed in the meantime", r.Name)
			case g.Saved.GetFault() != "":
				return false, rpcerr.Refusedf("%s is saved, but its state cannot be restored: %s. The state is kept. To start the VM from its disk, "+
					"run `clusterctl vm discard-state %s` first", g.Name, g.Saved.Fault, shell.Quote(g.Name))
			case g.Desire != pb.Desire_DESIRE_STARTED:
				return false, connect.NewError(connect.CodeAborted, fmt.Errorf("%s was stopped in the meantime", g.Name))
			}
			return StartedHere(s, g)
		})
		if err != nil {
			return nil, err
		}
	}
	res := &apipb.VmStartResponse{Why: plan.Why, Warning: plan.Overcommit}
	m.DB.View(func(s *pb.State) { res.Node = cluster.NodeName(s, plan.Node) })
	res.Group, err = m.GroupInfo(r.Name)
	return res, err
}

// StartedHere reports whether a group is running on its current owner. An error means that it will not start.
func StartedHere(s *pb.State, g *pb.Group) (bool, error) {
	if g.Status.GetEpoch() != g.Epoch {
		return false, nil
	}
	failed := g.Status.State == pb.GroupState_GROUP_STATE_FAILED && g.Restarts > 0
	if failed || g.Type == cluster.TypeRole && g.Status.State == pb.GroupState_GROUP_STATE_PAUSED {
		return false, fmt.Errorf("%s does not start on %s: %s", g.Name, cluster.NodeName(s, g.Owner), g.Status.Detail)
	}
	return g.Status.State == pb.GroupState_GROUP_STATE_ONLINE, nil
}

// Unlock gives a VM's owner the key of the restore point from which its disks are copied.
func Unlock(ctx context.Context, m *member.Member, name, key string) error {
	if err := m.Barrier(ctx); err != nil {
		return err
	}
	var owner uint64
	m.DB.View(func(s *pb.State) {
		if g := s.Groups[name]; g.GetCheckpoints().GetFill() != nil {
			owner = g.Owner
		}
	})
	switch {
	case key == "":
		return rpcerr.Invalidf("the key is empty: name its file with --key-file")
	case owner == 0:
		return rpcerr.Refusedf("no disks of a VM %q are being copied, so no key is needed: see `clusterctl task list`", name)
	case owner == m.ID.NodeID:
		return m.SetFillKey(name, key)
	case access.CallerOf(ctx).Role == access.Node:
		return rpcerr.Refusedf("%s has just moved to another node: repeat the command", name)
	}
	there, done, err := m.ClusterOf(owner)
	if err != nil {
		return err
	}
	defer done()
	_, err = there.BackupUnlock(ctx, connect.NewRequest(&apipb.BackupUnlockRequest{Machine: name, Key: key}))
	return err
}
