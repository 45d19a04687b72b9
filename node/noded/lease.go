package noded

import (
	"context"
	"errors"
	"net/http"
	"slices"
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
	// drainLimit is how long noded waits for I/O in progress when the node was fenced.
	drainLimit = 300 * time.Millisecond
	// minRenewTimeout is the shortest timeout of a renewal request.
	minRenewTimeout = 100 * time.Millisecond
)

// renew requests the lease once in each heartbeat until ctx ends.
func (k *Keeper) renew(ctx context.Context) {
	var client *http.Client
	var clientOf *trust.Identity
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
		if clientOf != id {
			clientOf = id
			// HTTP/1.1: a cancelled request closes its connection, so that the next one does not use a dead
			// connection.
			client = &http.Client{Transport: &http.Transport{
				TLSClientConfig: id.ClientTLS(0, "http/1.1"), MaxIdleConnsPerHost: 2, IdleConnTimeout: 10 * time.Second,
			}}
		}
		select {
		case asking <- struct{}{}:
			k.work.Go(func() { defer func() { <-asking }(); k.renewOnce(ctx, client, *conf) })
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

// renewOnce requests the lease from the leader, or from every node if the leader is unknown.
func (k *Keeper) renewOnce(ctx context.Context, client *http.Client, conf config) {
	ctx, cancel := context.WithTimeout(ctx, max(conf.lease()/3, minRenewTimeout))
	defer cancel()
	k.mu.Lock()
	leader := k.leader
	k.mu.Unlock()
	if len(leader) == 0 {
		k.renewAtAll(ctx, client, conf, conf.LeasePeers)
		return
	}
	if k.renewAtAll(ctx, client, conf, leader) {
		return
	}
	k.mu.Lock()
	if slices.Equal(k.leader, leader) {
		k.leader = nil
	}
	k.mu.Unlock()
}

// renewAtAll sends the request to every address concurrently, so that the loss of one network causes no
// delay. It reports whether the lease was granted.
func (k *Keeper) renewAtAll(ctx context.Context, client *http.Client, conf config, addrs []string) bool {
	done := make(chan bool, len(addrs))
	for _, p := range addrs {
		go func() { done <- k.renewAt(ctx, client, conf, p) }()
	}
	granted := false
	for range addrs {
		granted = <-done || granted
	}
	return granted
}

// renewAt requests the lease from one clusterd, and follows its redirection to the leader.
func (k *Keeper) renewAt(ctx context.Context, client *http.Client, conf config, addr string) bool {
	sent := k.o.Clock()
	r, err := k.sendRenew(ctx, client, conf, addr)
	if err == nil && !r.Granted && r.LeaderAddr != "" && r.LeaderAddr != addr {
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

func (k *Keeper) sendRenew(ctx context.Context, client *http.Client, conf config, addr string) (*keeperpb.RenewResponse, error) {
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
	k.refusal = ""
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
