package noded

import (
	"context"
	"errors"
	"fmt"

	"connectrpc.com/connect"

	"quorate/csv/coordinator"
	"quorate/host/disk"
	"quorate/internal/rpcerr"
	"quorate/node/noded/keeperpb"
)

// Unmap passes the gate like a write, and is settled like one if it gets no response. It is not retried on
// another path, because nobody waits for it.
func (g *gate) Unmap(ctx context.Context, ranges []disk.Range) error {
	if err := g.settle(ctx); err != nil {
		return err
	}
	leave, err := g.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	if err = g.Guard.Unmap(ctx, ranges); disk.Uncertain(err) {
		g.uncertain.Store(true)
	}
	if errors.Is(err, disk.ErrFenced) {
		return g.recordResult(err)
	}
	return err // a slow UNMAP does not show that the path is lost
}

// RefusesUnmapWithoutKey runs the test of the Guard while no I/O of this node is in progress.
func (g *gate) RefusesUnmapWithoutKey(ctx context.Context) (bool, error) {
	if err := g.settle(ctx); err != nil {
		return false, err
	}
	if err := g.inside.Acquire(ctx, exclusiveWeight); err != nil {
		return false, fmt.Errorf("wait for commands in progress on %s: %w", g.Info().URL, err)
	}
	defer g.inside.Release(exclusiveWeight)
	if err := g.check(); err != nil {
		return false, err
	}
	return g.Guard.RefusesUnmapWithoutKey(ctx)
}

func (s service) SetUnmap(
	_ context.Context, r *connect.Request[keeperpb.SetUnmapRequest],
) (*connect.Response[keeperpb.SetUnmapResponse], error) {
	a, err := s.k.volume(r.Msg.Volume)
	if err != nil {
		return nil, err
	}
	if r.Msg.Rate < 0 {
		return nil, rpcerr.Invalidf("volume %q: the rate %d must not be negative", a.name, r.Msg.Rate)
	}
	c := a.coordinating()
	if c == nil {
		return nil, rpcerr.Refusedf("volume %q is coordinated by another node, which returns its free space", a.name)
	}
	c.SetUnmap(coordinator.UnmapSettings{Rate: r.Msg.Rate, Fenceable: r.Msg.Fenceable})
	return connect.NewResponse(&keeperpb.SetUnmapResponse{}), nil
}

func (s service) TestUnmap(
	ctx context.Context, r *connect.Request[keeperpb.TestUnmapRequest],
) (*connect.Response[keeperpb.TestUnmapResponse], error) {
	a, err := s.k.volume(r.Msg.Volume)
	if err != nil {
		return nil, err
	}
	res, err := a.testUnmap(ctx, r.Msg.WithoutKey)
	if err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, fmt.Errorf("volume %q: %w", a.name, err))
	}
	return connect.NewResponse(res), nil
}

// oneSession reports whether this node has a single session for the volume's commands, which its next login
// ends (session reinstatement, RFC 7143 6.3.5).
func (a *attached) oneSession() bool { return overISCSI(a.lun.Url) && !disk.HasPaths(a.gate.LUN()) }

func (a *attached) testUnmap(ctx context.Context, withoutKey bool) (*keeperpb.TestUnmapResponse, error) {
	res := &keeperpb.TestUnmapResponse{OneSession: a.oneSession()}
	_, err := a.gate.UnmapLimits(ctx)
	if err == nil && withoutKey {
		a.admin.Lock()
		defer a.admin.Unlock()
		res.Fenceable, err = a.gate.RefusesUnmapWithoutKey(ctx)
		res.Tested = err == nil
	}
	switch {
	case errors.Is(err, disk.ErrUnsupported):
		res.Unsupported = err.Error()
	case err != nil && !errors.Is(err, disk.ErrHolder):
		return nil, err
	}
	return res, nil
}

func unmapStatusOf(s coordinator.UnmapStatus) *keeperpb.UnmapStatus {
	return &keeperpb.UnmapStatus{
		Rate: s.Rate, Fenceable: s.Fenceable, SweptPercent: uint32(s.SweptPercent), Withheld: s.Withheld, Fault: s.Fault,
	}
}
