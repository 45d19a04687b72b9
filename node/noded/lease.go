package noded

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster/trust"
	"quorate/node/noded/keeperpb"
	"quorate/node/noded/keeperpb/keeperpbconnect"
	"quorate/node/noded/lease"
)

const (
	// maxRenewals limits the number of concurrent renewal rounds.
	maxRenewals = 8
	// maxSearches limits the concurrent requests to an address that is not the last leader's. clusterd keeps one for a heartbeat
	// during an election, so the next must overlap it.
	maxSearches = 2
	// drainLimit is how long noded waits for I/O in progress when the node was fenced.
	drainLimit = 300 * time.Millisecond
	// minRenewTimeout is the shortest timeout of a renewal request.
	minRenewTimeout = 100 * time.Millisecond
)

// leaseClient sends the requests for the lease.
type leaseClient struct {
	*http.Client
	id *trust.Identity
	// timeout is that of a request to the leader.
	timeout time.Duration

	mu       sync.Mutex
	searches map[string]int // by address
}

func newLeaseClient(id *trust.Identity, timeout time.Duration) *leaseClient {
	// HTTP/1.1: a cancelled request closes its connection, so that the next one does not use a dead connection. A dial outlasts its
	// request (getConn in net/http), so without timeouts of their own all that have piled up would reach a node when it returns.
	return &leaseClient{id: id, timeout: timeout, searches: map[string]int{}, Client: &http.Client{Transport: &http.Transport{
		TLSClientConfig: id.ClientTLS(0, "http/1.1"), MaxIdleConnsPerHost: maxSearches, IdleConnTimeout: 10 * time.Second,
		DialContext: (&net.Dialer{Timeout: timeout}).DialContext, TLSHandshakeTimeout: 3 * timeout,
	}}}
}

// countSearches changes the number of requests to an address, unless that would exceed maxSearches.
func (c *leaseClient) countSearches(addr string, change int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.searches[addr]+change > maxSearches {
		return false
	}
	c.searches[addr] += change
	return true
}

// renew requests the lease once in each heartbeat until ctx ends.
func (k *Keeper) renew(ctx context.Context) {
	var client *leaseClient
	asking := make(chan struct{}, maxRenewals)
	for {
		k.mu.Lock()
		conf := k.conf
		id := k.id
		changed := k.changed
		want := conf != nil && id != nil && (k.state == waiting || k.state == active)
		k.mu.Unlock()
		if !want {
			select {
			case <-ctx.Done():
				return
			case <-changed:
			}
			continue
		}
		if timeout := max(conf.lease()/3, minRenewTimeout); client == nil || client.id != id || client.timeout != timeout {
			client = newLeaseClient(id, timeout)
		}
		select {
		case asking <- struct{}{}:
			current := client
			k.work.Go(func() { defer func() { <-asking }(); k.renewOnce(ctx, current, *conf) })
		default: // all rounds are still waiting for responses
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-time.After(conf.heartbeat()):
		}
	}
}

// renewOnce requests the lease from the last leader, and searches for another one if that has failed before.
func (k *Keeper) renewOnce(ctx context.Context, client *leaseClient, conf config) {
	k.mu.Lock()
	leader, search := k.leader, !k.leaderRenews
	k.mu.Unlock()
	if search {
		k.searchLeader(ctx, client, conf, leader)
	}
	ctx, cancel := context.WithTimeout(ctx, client.timeout)
	defer cancel()
	// All addresses are asked concurrently, so that the loss of one network causes no delay.
	done := make(chan bool, len(leader))
	for _, addr := range leader {
		go func() { done <- k.renewAt(ctx, client, conf, addr, leader) }()
	}
	granted := false
	for range leader {
		granted = <-done || granted
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if !granted && slices.Equal(k.leader, leader) {
		k.leaderRenews = false
	}
}

// searchLeader requests the lease at every address but the last leader's, without waiting. A request lasts for as long as its
// response could be of use: a further or a cancelled one costs both sides a TLS handshake, and those of all nodes would keep an
// overloaded cluster overloaded.
func (k *Keeper) searchLeader(ctx context.Context, client *leaseClient, conf config, leader []string) {
	for _, addr := range conf.LeasePeers {
		if slices.Contains(leader, addr) || !client.countSearches(addr, 1) {
			continue
		}
		k.work.Go(func() {
			defer client.countSearches(addr, -1)
			ctx, cancel := context.WithTimeout(ctx, max(conf.lease(), minRenewTimeout))
			defer cancel()
			k.renewAt(ctx, client, conf, addr, conf.LeasePeers)
		})
	}
}

// renewAt requests the lease from one clusterd, and follows its redirection to a leader that is not asked anyway.
func (k *Keeper) renewAt(ctx context.Context, client *leaseClient, conf config, addr string, asked []string) bool {
	sent := k.o.Clock()
	r, err := k.sendRenew(ctx, client, conf, addr)
	if err == nil && !r.Granted && r.LeaderAddr != "" && r.LeaderAddr != addr {
		if slices.Contains(asked, r.LeaderAddr) {
			return false // the leader's own reason is the better one
		}
		addr = r.LeaderAddr
		sent = k.o.Clock()
		r, err = k.sendRenew(ctx, client, conf, addr)
	}
	switch {
	case err != nil:
		k.recordRefusal(addr + ": " + err.Error())
	case !r.Granted:
		k.recordRefusal(addr + ": " + r.Reason)
	default:
		return k.handleGrant(conf, addr, sent, r)
	}
	return false
}

func (k *Keeper) sendRenew(ctx context.Context, client *leaseClient, conf config, addr string) (*keeperpb.RenewResponse, error) {
	c := keeperpbconnect.NewLeaseServiceClient(client, "https://"+addr)
	k.mu.Lock()
	fault := k.diskFault
	k.mu.Unlock()
	r, err := c.Renew(ctx, connect.NewRequest(&keeperpb.RenewRequest{
		ClusterId: conf.ClusterID, NodeId: conf.NodeID, NodeEpoch: conf.NodeEpoch, DiskFault: fault,
	}))
	if err != nil {
		return nil, err
	}
	return r.Msg, nil
}

func (k *Keeper) recordRefusal(why string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.refusal = why
}

// handleGrant processes a granted lease, unless the epoch of the request is over.
func (k *Keeper) handleGrant(conf config, addr string, sent time.Duration, r *keeperpb.RenewResponse) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.conf == nil || k.conf.NodeEpoch != conf.NodeEpoch || (k.state != waiting && k.state != active) {
		return false
	}
	duration := time.Duration(r.LeaseMs) * time.Millisecond
	if most := k.conf.lease(); duration == 0 || duration > most {
		// The lease must not be longer than granted: the other nodes rely on that.
		duration = most
	}
	next := k.lease
	until, err := next.Granted(sent, time.Duration(r.AgeMs)*time.Millisecond, duration)
	now := k.o.Clock()
	if err != nil || until <= now {
		k.refusal = addr + ": the response came too late"
		return false
	}
	if k.state == active && k.until.Load() <= int64(now) && !k.lapse.lasts() {
		return false // the groups must be stopped first, which watchLease does
	}
	if k.lapse.lasts() {
		k.lapse.ended = now
		k.log.Info("the leader renews the lease again", zap.Duration("after", now-k.lapse.began), zap.String("leader", addr))
	}
	k.lease = next
	k.until.Store(int64(until))
	k.leaseChanged()
	if k.leader = r.LeaderAddrs; len(k.leader) == 0 {
		k.leader = []string{addr}
	}
	k.refusal, k.leaderRenews = "", true
	if k.state == waiting {
		k.state, k.reason = active, ""
		k.admitServicesLocked()
		k.log.Info("lease granted", zap.Uint64("epoch", conf.NodeEpoch), zap.String("leader", addr))
		k.changedLocked()
	}
	return true
}

// needLease returns an error unless the node has the lease from the leader, without which nothing new may begin.
func (k *Keeper) needLease() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.state != active || k.permit() != nil {
		return connect.NewError(connect.CodeFailedPrecondition,
			errors.Join(lease.ErrNoLease, errors.New("the node is "+string(k.state)+": "+k.reason+" "+k.refusal)))
	}
	return nil
}
