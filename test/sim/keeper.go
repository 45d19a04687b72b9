package sim

import (
	"context"
	"errors"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/host/disk"
	"quorate/node/noded/keeperpb"
	"quorate/node/noded/keeperpb/keeperpbconnect"
	"quorate/node/noded/lease"
)

// keeperClient is clusterd's client of the simulated noded API. It implements only the calls that the agent
// uses.
type keeperClient struct {
	keeperpbconnect.KeeperServiceClient
	c *clusterd
}

// call runs do in noded and returns its result, unless the context ends first.
func (k keeperClient) call(ctx context.Context, do func(*noded) error) error {
	d := k.c.n.noded
	if d == nil {
		k.c.p.await(10*time.Millisecond, ctx.Done())
		return connect.NewError(connect.CodeUnavailable, errKeeper)
	}
	answered := make(chan struct{})
	err := connect.NewError(connect.CodeUnavailable, errKeeper)
	over := false
	end := func(got *connect.Error) {
		if !over {
			over, err = true, got
			close(answered)
			k.c.w.e.after(0, k.c.p, func() {}) // makes clusterd's process poll its channels
		}
	}
	defer d.p.atEnd(func() { end(err) })() // the connection breaks
	d.p.spawn(func() { end(wireError(do(d))) })
	k.c.p.await(time.Hour, answered, ctx.Done())
	if !over {
		over = true
		return connect.NewError(connect.CodeDeadlineExceeded, ctx.Err())
	}
	if err == nil {
		return nil
	}
	return err
}

// wireError converts an error to the form that noded's API returns.
func wireError(err error) *connect.Error {
	if err == nil {
		return nil
	}
	if lost, _ := lostPath(err); lost && !errors.Is(err, lease.ErrNoLease) && !errors.Is(err, errDisk) && !errors.Is(err, errRefused) {
		return connect.NewWireError(connect.CodeUnavailable, err)
	}
	return connect.NewWireError(connect.CodeFailedPrecondition, err)
}

func answerOf[T any](msg *T, err error) (*connect.Response[T], error) {
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(msg), nil
}

// Status implements keeperpbconnect.KeeperServiceClient.
func (k keeperClient) Status(
	ctx context.Context, _ *connect.Request[keeperpb.StatusRequest],
) (*connect.Response[keeperpb.StatusResponse], error) {
	res := &keeperpb.StatusResponse{}
	return answerOf(res, k.call(ctx, func(d *noded) error {
		res.State = d.state
		res.NodeEpoch = d.conf.epoch
		res.Lease = &keeperpb.LeaseStatus{
			Valid: d.lease.Valid(d.n.mono()), SpanMs: d.lease.Span().Milliseconds(),
		}
		res.LeaseMs, res.HeartbeatMs = d.conf.lease.Milliseconds(), d.conf.beat.Milliseconds()
		res.LeaseSlot, res.Lapse, res.Holding, res.GroupsStopped = new(uint32(d.conf.slot)), d.lapseStatus(), d.holding, d.groupsStopped
		res.Addresses, res.UptimeMs = sorted(d.n.held), (d.n.mono() - d.started).Milliseconds()
		for _, name := range sorted(d.volumes) {
			a := d.volumes[name]
			v := &keeperpb.VolumeStatus{
				Name: name, Epoch: a.epoch, Coordinator: a.coord != nil, Size: volumeSize, Free: volumeSize, ReleasedEpoch: d.conf.released[name],
			}
			v.State, v.Reason = a.status()
			res.ShutdownAsked = res.ShutdownAsked || a.lease != nil && a.lease.ShutdownAsked()
			if c := a.coord; c != nil {
				v.Unmap = &keeperpb.UnmapStatus{Rate: c.unmapRate, Fenceable: c.unmapFenceable}
			}
			res.Volumes = append(res.Volumes, v)
		}
		return nil
	}))
}

// Configure implements keeperpbconnect.KeeperServiceClient.
func (k keeperClient) Configure(
	ctx context.Context, r *connect.Request[keeperpb.ConfigureRequest],
) (*connect.Response[keeperpb.ConfigureResponse], error) {
	return answerOf(&keeperpb.ConfigureResponse{}, k.call(ctx, func(d *noded) error {
		lease, beat := time.Duration(r.Msg.LeaseMs)*time.Millisecond, time.Duration(r.Msg.HeartbeatMs)*time.Millisecond
		return d.configure(r.Msg.NodeEpoch, lease, beat, int(r.Msg.LeaseSlot))
	}))
}

// Release implements keeperpbconnect.KeeperServiceClient.
func (k keeperClient) Release(
	ctx context.Context, _ *connect.Request[keeperpb.ReleaseRequest],
) (*connect.Response[keeperpb.ReleaseResponse], error) {
	res := &keeperpb.ReleaseResponse{}
	return answerOf(res, k.call(ctx, func(d *noded) (err error) {
		res.Unsettled, err = d.release()
		return err
	}))
}

// Attach implements keeperpbconnect.KeeperServiceClient.
func (k keeperClient) Attach(
	ctx context.Context, r *connect.Request[keeperpb.AttachRequest],
) (*connect.Response[keeperpb.AttachResponse], error) {
	return answerOf(&keeperpb.AttachResponse{}, k.call(ctx, func(d *noded) error {
		return d.attach(r.Msg.Volume, d.w.luns[r.Msg.Id], disk.Key(r.Msg.Key), r.Msg.Epoch, r.Msg.RevokeBelow)
	}))
}

// Detach implements keeperpbconnect.KeeperServiceClient.
func (k keeperClient) Detach(
	ctx context.Context, r *connect.Request[keeperpb.DetachRequest],
) (*connect.Response[keeperpb.DetachResponse], error) {
	return answerOf(&keeperpb.DetachResponse{}, k.call(ctx, func(d *noded) error {
		switch {
		case r.Msg.Forget:
			delete(d.unclean, r.Msg.Volume)
			return d.forget(r.Msg.Volume)
		case r.Msg.Abandon:
			d.abandon(r.Msg.Volume)
			return nil
		}
		return d.detach(r.Msg.Volume)
	}))
}

// volume runs do with an attached volume.
func (k keeperClient) volume(ctx context.Context, name string, do func(*attached) error) error {
	return k.call(ctx, func(d *noded) error {
		a := d.volumes[name]
		if a == nil {
			return errRefused
		}
		return do(a)
	})
}

// errRefused is noded's error for a volume that is not attached.
var errRefused = errors.New("that volume is not attached")

// Coordinate implements keeperpbconnect.KeeperServiceClient.
func (k keeperClient) Coordinate(
	ctx context.Context, r *connect.Request[keeperpb.CoordinateRequest],
) (*connect.Response[keeperpb.CoordinateResponse], error) {
	return answerOf(&keeperpb.CoordinateResponse{}, k.volume(ctx, r.Msg.Volume, func(a *attached) error { return a.coordinate(r.Msg.Epoch) }))
}

// Relinquish implements keeperpbconnect.KeeperServiceClient.
func (k keeperClient) Relinquish(
	ctx context.Context, r *connect.Request[keeperpb.RelinquishRequest],
) (*connect.Response[keeperpb.RelinquishResponse], error) {
	return answerOf(&keeperpb.RelinquishResponse{}, k.volume(ctx, r.Msg.Volume, func(a *attached) error { return a.letGo(r.Msg.Epoch) }))
}

// FenceKey implements keeperpbconnect.KeeperServiceClient.
func (k keeperClient) FenceKey(
	ctx context.Context, r *connect.Request[keeperpb.FenceKeyRequest],
) (*connect.Response[keeperpb.FenceKeyResponse], error) {
	res := &keeperpb.FenceKeyResponse{}
	err := k.volume(ctx, r.Msg.Volume, func(a *attached) (err error) {
		res.Generation, err = a.fenceKey(disk.Key(r.Msg.VictimKey))
		return err
	})
	if err == nil {
		k.c.w.done.Fences++
		k.c.w.tell(k.c.n.name, "has fenced s%d on %s", r.Msg.VictimNode, r.Msg.Volume)
	}
	return answerOf(res, err)
}

// HoldAddress implements keeperpbconnect.KeeperServiceClient.
func (k keeperClient) HoldAddress(
	ctx context.Context, r *connect.Request[keeperpb.HoldAddressRequest],
) (*connect.Response[keeperpb.HoldAddressResponse], error) {
	return answerOf(&keeperpb.HoldAddressResponse{}, k.call(ctx, func(d *noded) error {
		return d.hold(cluster.HoldAddress{
			Address: r.Msg.Address, Subnet: r.Msg.Subnet, Tolerated: r.Msg.ToleratedMacs, NodeEpoch: r.Msg.NodeEpoch,
		})
	}))
}

// DropAddress implements keeperpbconnect.KeeperServiceClient.
func (k keeperClient) DropAddress(
	ctx context.Context, r *connect.Request[keeperpb.DropAddressRequest],
) (*connect.Response[keeperpb.DropAddressResponse], error) {
	return answerOf(&keeperpb.DropAddressResponse{}, k.call(ctx, func(d *noded) error { return d.drop(r.Msg.Address) }))
}
