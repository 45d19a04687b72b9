package noded

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster/trust"
	"quorate/csv"
	"quorate/host/disk"
	"quorate/internal/rpcerr"
	"quorate/node/noded/keeperpb"
	"quorate/node/noded/keeperpb/keeperpbconnect"
)

// service is the API on the socket.
type service struct{ k *Keeper }

var _ keeperpbconnect.KeeperServiceHandler = service{}

func (s service) Configure(
	_ context.Context, r *connect.Request[keeperpb.ConfigureRequest],
) (*connect.Response[keeperpb.ConfigureResponse], error) {
	c, err := configOf(r.Msg)
	if err != nil {
		return nil, rpcerr.Invalidf("configure noded: %w", err)
	}
	if err := s.k.configure(c); err != nil {
		return nil, err
	}
	return connect.NewResponse(&keeperpb.ConfigureResponse{}), nil
}

// configure applies a configuration. An unchanged one has no effect.
func (k *Keeper) configure(c config) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.id != nil && (k.id.ClusterID != c.ClusterID || k.id.NodeID != c.NodeID) && len(k.volumes) == 0 {
		// The node may have left that cluster and joined another one.
		if id, err := trust.Load(filepath.Join(k.o.StateDir, identityDir)); err == nil {
			k.id = id
			id.Admit(k.admits)
		}
	}
	if k.id != nil && (k.id.ClusterID != c.ClusterID || k.id.NodeID != c.NodeID) {
		return rpcerr.Refusedf("this node's certificate is for node %d in cluster %s, not for node %d in %s",
			k.id.NodeID, k.id.ClusterID, c.NodeID, c.ClusterID)
	}
	old := k.conf
	same := old != nil && old.ClusterID == c.ClusterID && old.NodeID == c.NodeID
	if same {
		c.FencedEpoch = old.FencedEpoch
		c.LUNs = old.LUNs
		c.Released = old.Released
		c.Members = old.Members
		if c.NodeEpoch < old.NodeEpoch {
			return rpcerr.Refusedf("epoch %d of this node is over: it is at epoch %d", c.NodeEpoch, old.NodeEpoch)
		}
	}
	if same && c.NodeEpoch > old.NodeEpoch && len(k.volumes)+len(k.shared)+len(k.pending) > 0 {
		return rpcerr.Refusedf("epoch %d cannot begin while volumes are attached in epoch %d: release them first", c.NodeEpoch, old.NodeEpoch)
	}
	if err := c.save(k.o.StateDir); err != nil {
		return fmt.Errorf("configure noded: %w", err)
	}
	k.conf = &c
	if !same || c.NodeEpoch != old.NodeEpoch {
		k.forgetLeasesLocked()
		k.leader, k.leaderRenews = nil, false
		k.enterEpochLocked()
	}
	k.log.Info("configured", zap.Uint64("node", c.NodeID), zap.Uint64("epoch", c.NodeEpoch), zap.Strings("peers", c.LeasePeers))
	k.changedLocked()
	return nil
}

func (s service) Attach(
	ctx context.Context, r *connect.Request[keeperpb.AttachRequest],
) (*connect.Response[keeperpb.AttachResponse], error) {
	path, err := s.k.attach(ctx, r.Msg)
	switch { // so that the caller can detect this case
	case errors.Is(err, disk.ErrNoUnit):
		return nil, rpcerr.WithReason(connect.CodeUnavailable, rpcerr.NoLUN, fmt.Errorf("%s: %w", csv.ReasonNoLUN, err))
	case errors.Is(err, disk.ErrPathLost):
		return nil, connect.NewError(connect.CodeUnavailable, err)
	case err != nil:
		return nil, err
	}
	return connect.NewResponse(&keeperpb.AttachResponse{Path: path}), nil
}

func (s service) Detach(
	ctx context.Context, r *connect.Request[keeperpb.DetachRequest],
) (*connect.Response[keeperpb.DetachResponse], error) {
	if err := s.k.detach(ctx, r.Msg); err != nil {
		return nil, err
	}
	return connect.NewResponse(&keeperpb.DetachResponse{}), nil
}

func (s service) Coordinate(
	ctx context.Context, r *connect.Request[keeperpb.CoordinateRequest],
) (*connect.Response[keeperpb.CoordinateResponse], error) {
	a, err := s.k.volume(r.Msg.Volume)
	if err == nil {
		err = s.k.needLease()
	}
	if err != nil {
		return nil, err
	}
	a.admin.Lock()
	defer a.admin.Unlock()
	var evicted []csv.NodeID
	if let := s.k.released(a.name); let >= r.Msg.Epoch {
		return nil, rpcerr.Refusedf("this node has released volume %q at epoch %d, and can coordinate it only with a later epoch", a.name, let)
	}
	for _, n := range r.Msg.Evicted {
		evicted = append(evicted, csv.NodeID(n))
	}
	if err := a.coordinate(ctx, r.Msg, evicted); err != nil {
		return nil, err
	}
	return connect.NewResponse(&keeperpb.CoordinateResponse{}), nil
}

func (s service) Relinquish(
	ctx context.Context, r *connect.Request[keeperpb.RelinquishRequest],
) (*connect.Response[keeperpb.RelinquishResponse], error) {
	a, err := s.k.volume(r.Msg.Volume)
	if err != nil {
		return nil, err
	}
	a.admin.Lock()
	defer a.admin.Unlock()
	if err := s.k.releaseCoordination(ctx, a, r.Msg.Epoch); err != nil {
		return nil, err
	}
	return connect.NewResponse(&keeperpb.RelinquishResponse{}), nil
}

func (s service) Check(ctx context.Context, r *connect.Request[keeperpb.CheckRequest]) (*connect.Response[keeperpb.CheckResponse], error) {
	found, err := s.k.check(ctx, r.Msg)
	if err != nil {
		return nil, err
	}
	res := &keeperpb.CheckResponse{Files: found.Files, Directories: found.Directories, Extents: found.Extents}
	for _, f := range found.Findings {
		res.Findings = append(res.Findings, &keeperpb.Finding{What: f.What, Mended: f.Mended})
	}
	return connect.NewResponse(res), nil
}

func (s service) Adopt(ctx context.Context, r *connect.Request[keeperpb.AdoptRequest]) (*connect.Response[keeperpb.AdoptResponse], error) {
	res, err := s.k.adopt(ctx, r.Msg)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(res), nil
}

func (s service) Grow(ctx context.Context, r *connect.Request[keeperpb.GrowRequest]) (*connect.Response[keeperpb.GrowResponse], error) {
	res, err := s.k.grow(ctx, r.Msg)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(res), nil
}

func (s service) Format(
	ctx context.Context, r *connect.Request[keeperpb.FormatRequest],
) (*connect.Response[keeperpb.FormatResponse], error) {
	l, err := s.k.format(ctx, r.Msg)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&keeperpb.FormatResponse{Size: l.Size, Uuid: hex.EncodeToString(l.UUID[:])}), nil
}

func (s service) FenceKey(
	ctx context.Context, r *connect.Request[keeperpb.FenceKeyRequest],
) (*connect.Response[keeperpb.FenceKeyResponse], error) {
	gen, err := s.k.fenceKey(ctx, r.Msg)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&keeperpb.FenceKeyResponse{Generation: gen}), nil
}

// evict tells the local coordinator of a volume, if any, that a node is fenced at an epoch, or at every epoch
// if epoch is 0.
func (k *Keeper) evict(volume string, node, epoch uint64) error {
	a, err := k.volume(volume)
	if err != nil {
		return err
	}
	if c := a.coordinating(); c != nil && node != 0 {
		c.EvictUntil(csv.NodeID(node), cmp.Or(epoch, math.MaxUint64))
	}
	return nil
}

func (s service) Evict(_ context.Context, r *connect.Request[keeperpb.EvictRequest]) (*connect.Response[keeperpb.EvictResponse], error) {
	if err := s.k.evict(r.Msg.Volume, r.Msg.NodeId, 0); err != nil {
		return nil, err
	}
	return connect.NewResponse(&keeperpb.EvictResponse{}), nil
}

func (s service) Release(
	ctx context.Context, r *connect.Request[keeperpb.ReleaseRequest],
) (*connect.Response[keeperpb.ReleaseResponse], error) {
	n, unsettled, err := s.k.release(ctx)
	names := slices.Sorted(maps.Keys(unsettled))
	if !r.Msg.Partly {
		for _, name := range names {
			err = errors.Join(err, unsettled[name])
		}
	}
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&keeperpb.ReleaseResponse{Killed: int32(n), Unsettled: names}), nil
}

func (s service) Status(context.Context, *connect.Request[keeperpb.StatusRequest]) (*connect.Response[keeperpb.StatusResponse], error) {
	return connect.NewResponse(s.k.status()), nil
}

func (k *Keeper) status() *keeperpb.StatusResponse {
	k.mu.Lock()
	now := k.o.Clock()
	r := &keeperpb.StatusResponse{
		State: string(k.state), Reason: k.reason, Listen: k.o.Listen, UptimeMs: (now - k.started).Milliseconds(), Version: k.o.Version,
		LeaseSlot: new(uint32),
		Lease: &keeperpb.LeaseStatus{
			Valid: k.lease.Valid(now), RemainingMs: k.lease.Remaining(now).Milliseconds(), SpanMs: k.lease.Span().Milliseconds(),
			Leader: strings.Join(k.leader, ","), Refusal: k.refusal,
		},
	}
	if k.conf != nil {
		r.NodeId = k.conf.NodeID
		r.NodeEpoch = k.conf.NodeEpoch
		r.LeasePeers = k.conf.LeasePeers
		r.LeaseMs = k.conf.Lease
		r.HeartbeatMs = k.conf.Heartbeat
		*r.LeaseSlot = uint32(k.conf.LeaseSlot)
	}
	r.Lapse, r.Holding, r.GroupsStopped = k.lapseStatusLocked(now), k.frozenAt != 0, k.groupsStopped
	r.ShutdownAsked = slices.ContainsFunc(k.storageLeasesLocked(), func(l *storageLease) bool { return l.shutdownAsked.Load() })
	if k.lapse.lasts() {
		r.UnleasedVolumes = k.unleasedVolumesLocked(now)
	}
	volumes := make([]*attached, 0, len(k.volumes))
	for _, a := range k.volumes {
		volumes = append(volumes, a)
	}
	for _, s := range k.shared {
		r.Volumes = append(r.Volumes, s.status(now))
	}
	k.mu.Unlock()
	r.Watchdog, r.Disks = k.watchdogStatus(), k.diskStatuses()
	for _, addr := range k.addresses() {
		r.Addresses = append(r.Addresses, addr.String())
	}
	r.TakenAddresses, r.Paths = k.takenAddresses(), k.paths()
	for _, a := range volumes {
		v := a.status()
		v.ReleasedEpoch = k.released(a.name)
		r.Volumes = append(r.Volumes, v)
	}
	slices.SortFunc(r.Volumes, func(a, b *keeperpb.VolumeStatus) int { return strings.Compare(a.Name, b.Name) })
	return r
}

func (a *attached) status() *keeperpb.VolumeStatus {
	s := a.c.Status()
	v := &keeperpb.VolumeStatus{
		Name: a.name, Path: a.path, State: s.Access.String(), Reason: string(s.Reason), Epoch: s.Epoch,
	}
	switch err := a.gate.Fenced(); {
	case err != nil:
		v.State, v.Reason = csv.Fenced.String(), err.Error()
	case a.gate.path.Lost() && v.State != csv.Fenced.String() && v.State != csv.Redirected.String():
		v.State, v.Reason = csv.Paused.String(), string(csv.ReasonPathLost)
	}
	p := a.c.Pauses()
	v.Pauses = &keeperpb.Pauses{
		Counts: p.Counts[:], LastMs: p.Last.Milliseconds(), LongestMs: p.Longest.Milliseconds(), TimeMs: p.Time.Milliseconds(),
	}
	v.Traffic, v.RedirectedMs = trafficOf(a.m.Traffic()), a.c.Redirected().Milliseconds()
	a.mu.Lock()
	c := a.coord
	v.Fault = a.fault
	if a.gate.gone.Load() {
		v.Fault = string(csv.ReasonNoLUN)
	}
	silence, owedAt := a.silence.Of(), a.owedAt
	if a.unsettled {
		v.Session = a.session()
	}
	a.mu.Unlock()
	if c == nil {
		return v
	}
	cs := c.Status()
	v.Coordinator = true
	v.Size = cs.Usage.Size
	v.Used = cs.Usage.Used
	v.Free = cs.Usage.Free
	v.Unmap = unmapStatusOf(cs.Unmap)
	for _, n := range slices.Sorted(maps.Keys(silence)) {
		if at, holds := cs.Holders[n]; !holds || at != owedAt[n] {
			continue // the node was evicted or has reconnected since the last measurement
		}
		v.Owing = append(v.Owing, &keeperpb.Owing{Node: uint64(n), Ms: silence[n].Milliseconds()})
	}
	for _, n := range cs.Awaited {
		v.Awaited = append(v.Awaited, uint64(n))
	}
	for _, n := range slices.Sorted(maps.Keys(cs.Holders)) {
		v.Holders = append(v.Holders, &keeperpb.Holder{Node: uint64(n), NodeEpoch: cs.Holders[n]})
	}
	if len(v.Awaited) > 0 && v.State == csv.Direct.String() {
		v.State, v.Reason = csv.Paused.String(), string(csv.ReasonGrace)
	}
	return v
}

func trafficOf(t csv.Traffic) *keeperpb.Traffic {
	of := func(o csv.Operations) *keeperpb.Operations {
		return &keeperpb.Operations{Counts: o.Counts[:], Bytes: o.Bytes, TimeUs: o.Time.Microseconds()}
	}
	return &keeperpb.Traffic{Reads: of(t.Reads), Writes: of(t.Writes), Syncs: of(t.Syncs)}
}

// endTimeout limits how long closing one volume cleanly may take.
const endTimeout = 5 * time.Second
