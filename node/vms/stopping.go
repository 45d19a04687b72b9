package vms

import (
	"context"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/member"
)

// VmStop implements the service.
func (h *Handlers) VmStop(ctx context.Context, r *connect.Request[apipb.VmStopRequest]) (*connect.Response[apipb.VmStopResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	q, began := r.Msg, time.Now()
	if err := checkNeverCut(m, q); err != nil {
		return nil, err
	}
	if err := checkKeepsFiles(m, q.Name); err != nil && !q.Hard {
		return nil, err
	}
	cmd := &pb.GroupDesire{Name: q.Name, Desire: pb.Desire_DESIRE_STOPPED, Hard: q.Hard}
	limit := member.RoleWait
	may := time.Duration(0)
	asks := false
	res := &apipb.VmStopResponse{}
	if !m.Agent.IsRole(q.Name) {
		by := m.Agent.StopTime(ctx, q.Name)
		may = max(by, time.Duration(q.TimeoutMs)*time.Millisecond)
		if q.NeverCut {
			may = cluster.NeverCut
		}
		ask := time.Duration(q.AskMs) * time.Millisecond
		m.DB.View(func(s *pb.State) {
			if g := s.Groups[q.Name]; g.GetDesire() == pb.Desire_DESIRE_STOPPED && g.GetStatus().GetState() != pb.GroupState_GROUP_STATE_OFFLINE {
				// The VM is already shutting down. A second stop neither shortens the guest's timeout nor
				// cancels a requested power-off.
				cmd.StopTimeoutMs, cmd.Hard = g.StopTimeoutMs, q.Hard || g.HardStop
				if cluster.NeverCuts(g) { // but it ends a wait without a timeout
					cmd.StopTimeoutMs = 0
				}
			}
		})
		if !q.Hard && may+ask > by {
			cmd.StopTimeoutMs = max(cmd.StopTimeoutMs, (may + ask).Milliseconds())
		}
		asks = !q.Hard && ask > 0
		limit = max(may+ask, time.Duration(cmd.StopTimeoutMs)*time.Millisecond) + agent.StopMargin
		if asks {
			limit = may
			if q.WaitMs > 0 {
				limit = time.Duration(q.WaitMs) * time.Millisecond
			}
		}
	}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_GroupDesire{GroupDesire: cmd}}); err != nil {
		return nil, err
	}
	if q.Wait {
		err = m.Until(ctx, max(limit-time.Since(began), 0).Round(time.Second), q.Name+" is off", func(s *pb.State) (bool, error) {
			g := s.Groups[q.Name]
			off := g == nil || g.Status.GetState() == pb.GroupState_GROUP_STATE_OFFLINE
			if !off && g.Desire == pb.Desire_DESIRE_STARTED {
				return false, connect.NewError(connect.CodeAborted, catalog.StopCancelledByStart.Err(q.Name))
			}
			return off, nil
		})
	}
	if asks && ctx.Err() == nil && connect.CodeOf(err) == connect.CodeDeadlineExceeded {
		res.TimeoutMs = may.Milliseconds() // the caller decides what to do next
	} else if err != nil {
		return nil, err
	}
	res.Group, err = m.GroupInfo(q.Name)
	return connect.NewResponse(res), err
}

// checkNeverCut refuses a request for a shutdown without a timeout if that cannot be promised.
func checkNeverCut(m *member.Member, q *apipb.VmStopRequest) error {
	switch {
	case !q.NeverCut:
		return nil
	case q.Hard:
		return rpcerr.Invalid(catalog.HardAndNeverCut.Err(q.Name))
	case m.Agent.IsRole(q.Name):
		return rpcerr.Refused(catalog.StopOfGroup.Err(q.Name))
	}
	return nil
}

// checkKeepsFiles refuses to end the process of a VM whose deleted files exist only as long as it has them open.
func checkKeepsFiles(m *member.Member, name string) (err error) {
	m.DB.View(func(s *pb.State) {
		if g := s.Groups[name]; g != nil && len(cluster.LostFiles(g)) > 0 {
			err = rpcerr.Refused(catalog.StopWouldLoseFiles.Err(name))
		}
	})
	return err
}
