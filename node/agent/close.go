package agent

import (
	"context"
	"errors"

	"connectrpc.com/connect"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
	"quorate/node/noded/keeperpb"
)

// closeVolume detaches a volume on this node and reports the result. If the detach fails, for example because
// a file is open, it reports the reason, and the action is retried.
func (a *Agent) closeVolume(ctx context.Context, act cluster.CloseVolume) error {
	err := a.callWithTimeout(ctx, AttachTimeout, func(ctx context.Context) error {
		_, err := a.Keeper.Detach(ctx, connect.NewRequest(&keeperpb.DetachRequest{Volume: act.Volume, Abandon: act.Abandon}))
		if connect.CodeOf(err) == connect.CodeNotFound {
			err = nil
		}
		return err
	})
	rep := &pb.VolumeReport{
		Name: act.Volume, Node: a.ID.NodeID, NodeEpoch: act.NodeEpoch, CloseEpoch: act.CloseEpoch,
		Status: &pb.VolumeStatus{State: cluster.Closed},
	}
	if act.Abandon {
		reason := catalog.LUNGone.With()
		rep.Status = &pb.VolumeStatus{State: cluster.Abandoned, Reason: reason.String(), CodedReason: messagepb.Of(reason)}
	}
	if err != nil {
		if a.Ctx.Err() != nil {
			return err
		}
		reason := message.OfError(err)
		rep.Status = &pb.VolumeStatus{State: "closing", Reason: reason.String(), CodedReason: messagepb.Of(reason)}
		if said, ok := errors.AsType[*connect.Error](err); ok {
			rep.Status.Reason, rep.Status.CodedReason = messagepb.Split(rpcerr.TextOf(said))
		}
		same := false
		a.DB.View(func(s *pb.State) {
			st := s.Volumes[act.Volume].GetStatus()[a.ID.NodeID]
			same = st.GetState() == rep.Status.State && st.GetReason() == rep.Status.Reason
		})
		if same {
			return err
		}
	}
	_, perr := a.Propose(ctx, &pb.Command{Kind: &pb.Command_VolumeReport{VolumeReport: rep}})
	return errors.Join(err, perr)
}
