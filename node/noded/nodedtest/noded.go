package nodedtest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/node/noded/keeperpb"
	"quorate/node/noded/keeperpb/keeperpbconnect"
)

// The states of a node's lease, as noded names them.
const (
	unjoined = "unjoined"
	waiting  = "waiting"
	active   = "active"
	fenced   = "fenced"
	released = "released"
)

// Noded is a fake noded that needs no root privileges. It keeps the node's epoch in memory, requests the
// lease from the real nodes, and reports a hold when the lease ends, since its volumes give no lease.
// It mounts nothing, so its volumes must be directories that already exist at the volume's path on all nodes.
// Requests for LUNs and addresses fail as unimplemented.
type Noded struct {
	keeperpbconnect.UnimplementedKeeperServiceHandler
	// Listen is the host:port that it reports for other nodes.
	Listen string
	// Renew asks the clusterd at an address for the lease.
	Renew func(ctx context.Context, addr string, q *keeperpb.RenewRequest) (*keeperpb.RenewResponse, error)
	// Kill kills the node's VMs and returns their number.
	Kill func() int
	// Machines, if not nil, returns the sorted names of the node's VMs.
	Machines func() []string

	mu sync.Mutex
	// mu guards everything below.
	conf    *keeperpb.ConfigureRequest // nil: it was never configured
	started time.Time
	state   string
	reason  string
	until   time.Time // when the lease ends
	leader  []string  // where the lease was last renewed
	volumes map[string]*keeperpb.VolumeStatus
	// lapsed and regained are the start and the end of the latest lapse.
	lapsed, regained time.Time
	groupsStopped    bool
}

// requestsPerLease is how many unanswered lease requests fit into one lease.
const requestsPerLease = 3

// idle is how often an unconfigured Noded checks for a configuration.
const idle = 10 * time.Millisecond

// Run renews the lease until ctx ends. Then it kills the VMs, as a power failure would.
func (n *Noded) Run(ctx context.Context) {
	var asking sync.WaitGroup
	defer asking.Wait()
	defer func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.end(fenced, "noded has exited")
	}()
	n.mu.Lock()
	n.started = time.Now()
	n.mu.Unlock()
	var next time.Time // when to request the lease again
	for {
		n.mu.Lock()
		now, wait := time.Now(), idle
		if n.state == waiting || n.state == active {
			if !now.Before(next) {
				conf, addrs := n.conf, n.leader
				next = now.Add(time.Duration(conf.HeartbeatMs) * time.Millisecond)
				asking.Go(func() { n.requestLease(ctx, conf, addrs) })
			}
			wait = next.Sub(now)
		}
		n.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
	}
}

// end stops everything that needs the lease. The caller holds mu.
func (n *Noded) end(state, reason string) (killed int) {
	killed = n.Kill()
	n.volumes = nil
	n.until = time.Time{}
	n.leader = nil
	n.lapsed, n.groupsStopped = time.Time{}, false
	n.state = state
	n.reason = reason
	return killed
}

// requestLease requests the lease from the leader, or from all nodes if the leader is unknown.
func (n *Noded) requestLease(ctx context.Context, conf *keeperpb.ConfigureRequest, addrs []string) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(conf.LeaseMs)*time.Millisecond/requestsPerLease)
	defer cancel()
	if len(addrs) == 0 {
		addrs = conf.LeasePeers
	}
	var work sync.WaitGroup
	for _, addr := range addrs {
		work.Go(func() {
			sent := time.Now()
			r, err := n.Renew(ctx, addr, &keeperpb.RenewRequest{ClusterId: conf.ClusterId, NodeId: conf.NodeId, NodeEpoch: conf.NodeEpoch})
			n.handleResponse(conf, addr, sent, r, err)
		})
	}
	work.Wait()
}

// handleResponse processes a response, unless its epoch is over. After a refusal the next request goes to all
// nodes, because the leader may have changed.
func (n *Noded) handleResponse(conf *keeperpb.ConfigureRequest, addr string, sent time.Time, r *keeperpb.RenewResponse, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.conf.NodeEpoch != conf.NodeEpoch || n.state != waiting && n.state != active:
		return
	case err != nil || !r.Granted:
		if slices.Contains(n.leader, addr) {
			n.leader = nil
		}
		return
	}
	until := sent.Add(time.Duration(min(r.LeaseMs, n.conf.LeaseMs)-r.AgeMs) * time.Millisecond)
	if !time.Now().Before(until) {
		return // the response came too late
	}
	if n.holding() {
		n.lapsed, n.regained, n.groupsStopped = n.until, time.Now(), true
	}
	if until.After(n.until) {
		n.until = until
	}
	n.state = active
	n.reason = ""
	n.leader = []string{addr}
}

// Leased reports whether the node currently has a lease, without which its VMs cannot write.
func (n *Noded) Leased() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.leased()
}

func (n *Noded) leased() bool { return n.state == active && time.Now().Before(n.until) }

func (n *Noded) holding() bool { return n.state == active && !n.leased() }

// lapse describes the latest lapse, or returns nil. The caller holds mu.
func (n *Noded) lapse() *keeperpb.Lapse {
	began, ended := n.lapsed, n.regained
	if n.holding() {
		began, ended = n.until, time.Now()
	}
	if began.IsZero() {
		return nil
	}
	l := &keeperpb.Lapse{
		Id: uint64(began.UnixNano()), BeganMsAgo: time.Since(began).Milliseconds(), LengthMs: ended.Sub(began).Milliseconds(),
		Over: !n.holding(), Blackout: true,
	}
	if n.Machines != nil {
		l.HeldMachines = n.Machines()
	}
	if len(l.HeldMachines) > 0 {
		l.HeldMs = l.LengthMs
	}
	return l
}

// Survey implements keeperpbconnect.KeeperServiceHandler. No node writes heartbeats.
func (n *Noded) Survey(context.Context, *connect.Request[keeperpb.SurveyRequest]) (*connect.Response[keeperpb.SurveyResponse], error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return connect.NewResponse(&keeperpb.SurveyResponse{Read: true, Lapse: n.lapse()}), nil
}

// RevokeLease implements keeperpbconnect.KeeperServiceHandler. No node has a lease from a volume.
func (n *Noded) RevokeLease(
	context.Context, *connect.Request[keeperpb.RevokeLeaseRequest],
) (*connect.Response[keeperpb.RevokeLeaseResponse], error) {
	return connect.NewResponse(&keeperpb.RevokeLeaseResponse{}), nil
}

// ResumeGroups implements keeperpbconnect.KeeperServiceHandler.
func (n *Noded) ResumeGroups(
	context.Context, *connect.Request[keeperpb.ResumeGroupsRequest],
) (*connect.Response[keeperpb.ResumeGroupsResponse], error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.groupsStopped = false
	return connect.NewResponse(&keeperpb.ResumeGroupsResponse{}), nil
}

// Configure implements keeperpbconnect.KeeperServiceHandler.
func (n *Noded) Configure(
	_ context.Context, r *connect.Request[keeperpb.ConfigureRequest],
) (*connect.Response[keeperpb.ConfigureResponse], error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	had := n.conf.GetNodeEpoch()
	switch {
	case r.Msg.NodeEpoch < had:
		return nil, connect.NewError(connect.CodeFailedPrecondition,
			fmt.Errorf("epoch %d of this node is over: it is at epoch %d", r.Msg.NodeEpoch, had))
	case r.Msg.NodeEpoch > had && len(n.volumes) > 0:
		return nil, connect.NewError(connect.CodeFailedPrecondition,
			fmt.Errorf("epoch %d cannot begin while volumes are attached in epoch %d: release them first", r.Msg.NodeEpoch, had))
	case r.Msg.NodeEpoch > had || n.conf == nil:
		n.state = waiting
		n.reason = "waiting for a lease"
		n.until = time.Time{}
		n.leader = nil
	}
	n.conf = r.Msg
	return connect.NewResponse(&keeperpb.ConfigureResponse{}), nil
}

// Attach implements keeperpbconnect.KeeperServiceHandler, for directories.
func (n *Noded) Attach(_ context.Context, r *connect.Request[keeperpb.AttachRequest]) (*connect.Response[keeperpb.AttachResponse], error) {
	if r.Msg.Directory == "" || r.Msg.Directory != r.Msg.Path {
		return nil, connect.NewError(connect.CodeUnimplemented,
			errors.New("this noded mounts nothing: a volume must be a directory that already exists at its path"))
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.leased() {
		return nil, connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf("the node is %s: %s", n.state, n.reason))
	}
	if n.volumes[r.Msg.Volume] == nil {
		if n.volumes == nil {
			n.volumes = map[string]*keeperpb.VolumeStatus{}
		}
		n.volumes[r.Msg.Volume] = &keeperpb.VolumeStatus{Name: r.Msg.Volume, Path: r.Msg.Path, State: "direct", Epoch: r.Msg.Epoch}
	}
	return connect.NewResponse(&keeperpb.AttachResponse{Path: r.Msg.Path}), nil
}

// Detach implements keeperpbconnect.KeeperServiceHandler.
func (n *Noded) Detach(_ context.Context, r *connect.Request[keeperpb.DetachRequest]) (*connect.Response[keeperpb.DetachResponse], error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.volumes, r.Msg.Volume)
	return connect.NewResponse(&keeperpb.DetachResponse{}), nil
}

// Release implements keeperpbconnect.KeeperServiceHandler.
func (n *Noded) Release(context.Context, *connect.Request[keeperpb.ReleaseRequest]) (*connect.Response[keeperpb.ReleaseResponse], error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	state := released
	if n.conf == nil {
		state = unjoined
	}
	return connect.NewResponse(&keeperpb.ReleaseResponse{Killed: int32(n.end(state, "the lease was given back"))}), nil
}

// Trust implements keeperpbconnect.KeeperServiceHandler. A Noded presents no certificate, because it serves
// no other nodes.
func (n *Noded) Trust(context.Context, *connect.Request[keeperpb.TrustRequest]) (*connect.Response[keeperpb.TrustResponse], error) {
	return connect.NewResponse(&keeperpb.TrustResponse{}), nil
}

// Status implements keeperpbconnect.KeeperServiceHandler.
func (n *Noded) Status(context.Context, *connect.Request[keeperpb.StatusRequest]) (*connect.Response[keeperpb.StatusResponse], error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := &keeperpb.StatusResponse{
		State: n.state, Reason: n.reason, Listen: n.Listen, Lease: &keeperpb.LeaseStatus{Valid: n.leased()},
		NodeId: n.conf.GetNodeId(), NodeEpoch: n.conf.GetNodeEpoch(), LeasePeers: n.conf.GetLeasePeers(), LeaseMs: n.conf.GetLeaseMs(),
		HeartbeatMs: n.conf.GetHeartbeatMs(), LeaseSlot: new(n.conf.GetLeaseSlot()), Lapse: n.lapse(), Holding: n.holding(),
		GroupsStopped: n.groupsStopped || n.holding(),
	}
	if !n.started.IsZero() {
		s.UptimeMs = time.Since(n.started).Milliseconds()
	}
	if n.conf == nil {
		s.State, s.Reason = unjoined, "this node is not in a cluster"
	}
	if s.Lease.Valid {
		s.Lease.RemainingMs, s.Lease.SpanMs = time.Until(n.until).Milliseconds(), n.conf.LeaseMs
	}
	for _, name := range slices.Sorted(maps.Keys(n.volumes)) {
		s.Volumes = append(s.Volumes, n.volumes[name])
		if s.Holding {
			s.UnleasedVolumes = append(s.UnleasedVolumes, name)
		}
	}
	return connect.NewResponse(s), nil
}
