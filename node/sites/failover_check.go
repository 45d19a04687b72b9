package sites

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
)

// ReplicaFailoverCheck implements apipb's FailoverService. It asks what ReplicaFailover asks before it changes anything.
func (h *Sites) ReplicaFailoverCheck(
	ctx context.Context, r *connect.Request[apipb.ReplicaFailoverRequest],
) (*connect.Response[apipb.ReplicaFailoverCheckResponse], error) {
	f, err := h.newFailover(ctx, r.Msg, nil)
	if err != nil {
		return nil, err
	}
	var theirs *pb.ReplicaStanding
	var silent error
	if !r.Msg.Force { // after a disaster, the peer would only delay the answer
		if theirs, silent, err = f.askPeer(ctx); err != nil {
			return nil, err
		}
	}
	res := &apipb.ReplicaFailoverCheckResponse{}
	if resumes, err := f.wasInterrupted(); err != nil || resumes {
		return connect.NewResponse(res), err
	}
	if err := f.refusal(theirs, silent); err != nil {
		return nil, err
	}
	notes, err := f.forecast(ctx, theirs)
	for _, note := range notes {
		if !note.IsZero() {
			res.Notes = append(res.Notes, &apipb.FailoverNote{Text: note.String(), CodedText: messagepb.Of(note)})
		}
	}
	return connect.NewResponse(res), withRPCCode(err)
}

// forecast says which disks the method disks would choose, and what would be lost with them.
func (f *failover) forecast(ctx context.Context, theirs *pb.ReplicaStanding) ([]message.Text, error) {
	if f.usesLocalCopy(theirs) {
		return []message.Text{catalog.FailoverUsesLocalCopy.With(f.name)}, nil
	}
	checkpoints, err := f.checkEarlierCopy()
	if err != nil {
		return nil, rpcerr.Refused(catalog.EarlierCopyIrreplaceable.Err(err))
	}
	if f.isPlanned(theirs) {
		return []message.Text{checkpoints}, nil
	}
	point, err := f.point(ctx, f.req.Point)
	if err != nil {
		return nil, err
	}
	notes := []message.Text{catalog.FailoverUsesPoint.With(f.name, point.ID, point.Time.UTC().Format("2006-01-02 15:04:05 MST")), checkpoints}
	if empty := f.emptyDisks(ctx, point); len(empty) > 0 {
		notes = append(notes, catalog.FailoverEmptiesDisks.With(f.name, message.ListOf(empty, ", ")))
	}
	return notes, nil
}
