// Package notifier delivers event notifications by e-mail and webhook while this node is the leader, and
// writes all events to this node's log. Every node also reports its own outages (OutageReporter).
//
// node/clusterd runs it, and node/observe uses it for test notifications. Package notify decides what is sent.
// Each target has its own goroutine, so a hung target does not block the others.
//
// Caveats: a delivery is recorded before anything else is sent. If this node stops first, the next leader
// sends the same message again, with the same ID.
package notifier

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/notify"
	"quorate/internal/lockout"
	"quorate/node/localdb"
)

// Bounds of deliveries.
const (
	// deliverTimeout limits one delivery.
	deliverTimeout = 30 * time.Second
	// firstRetry is the delay after the first failure. The delay doubles up to maxRetry.
	firstRetry = 5 * time.Second
	maxRetry   = 15 * time.Minute
	// reportAfterFailures is the number of consecutive failures after which an event reports that a target is unreachable.
	reportAfterFailures = 3
	// deferredAttempts, in about an hour, are made for at most maxDeferred messages whose recipients a server has deferred.
	deferredAttempts, maxDeferred = 11, 100
	// pollInterval is the longest interval between checks of whether this node is the leader.
	pollInterval = time.Second
)

// Cluster is this node's access to its cluster.
type Cluster interface {
	Propose(ctx context.Context, cmd *pb.Command) (*pb.Result, error)
	Barrier(ctx context.Context) error
}

// Notifier sends the notifications of a cluster.
type Notifier struct {
	Cluster
	DB *localdb.Database
	// Leads reports whether this node leads.
	Leads func() bool
	Log   *zap.Logger
	// Retry, if not 0, replaces firstRetry in tests.
	Retry time.Duration
}

// Run serves all targets until ctx ends.
func (n *Notifier) Run(ctx context.Context) {
	serving := map[uint64]context.CancelFunc{} // by the number of the target
	var work sync.WaitGroup
	defer work.Wait()
	for {
		next, wanted := n.DB.Next(), map[uint64]string{}
		if n.Leads() {
			n.DB.View(func(s *pb.State) {
				for name, t := range s.Notify {
					wanted[t.Id] = name
				}
			})
		}
		for id, end := range serving {
			if _, still := wanted[id]; !still {
				end()
				delete(serving, id)
			}
		}
		for id, name := range wanted {
			if serving[id] == nil {
				ctx, end := context.WithCancel(ctx)
				serving[id] = end
				work.Go(func() { n.serve(ctx, name, id) })
			}
		}
		select {
		case <-ctx.Done():
			for _, end := range serving {
				end()
			}
			return
		case <-next:
		case <-time.After(pollInterval):
		}
	}
}

// serve delivers a target's notifications. It first waits for the local replica to be current.
func (n *Notifier) serve(ctx context.Context, name string, id uint64) {
	for n.Barrier(ctx) != nil {
		if !sleepOrWake(ctx, nil, pollInterval) {
			return
		}
	}
	failures := 0
	var deferred errgroup.Group
	deferred.SetLimit(maxDeferred)
	defer deferred.Wait() //nolint:errcheck // the retries return nil
	for ctx.Err() == nil {
		next := n.DB.NextEvent()
		var step notify.Step
		var t *pb.NotifyTarget
		n.DB.View(func(s *pb.State) {
			if now := s.Notify[name]; now.GetId() == id {
				t = proto.CloneOf(now)
				step = notify.Next(s, t, time.Now().UnixMilli())
			}
		})
		switch {
		case t == nil:
			return // it was removed
		case step.Message != nil:
			failure := Deliver(ctx, t, step.Message)
			if failure != nil && !failure.reachedSome {
				failures++
				n.failed(ctx, t, failures, failure)
				continue
			}
			failures, step.Progress.Failing = 0, ""
			advance := &pb.NotifyAdvance{Progress: step.Progress, Delivered: true}
			if failure != nil {
				n.DB.View(func(s *pb.State) {
					if cluster.FormatOf(s) >= cluster.OutsideFormat {
						advance.Refusals = failure.text
					}
				})
				deferred.TryGo(func() error { n.retryDeferred(ctx, t, step.Message, failure); return nil })
			}
			n.record(ctx, t, advance)
		case step.Progress != nil:
			n.record(ctx, t, &pb.NotifyAdvance{Progress: step.Progress})
		default:
			patience := time.Hour
			if step.At > 0 {
				patience = max(time.Until(time.UnixMilli(step.At)), time.Millisecond)
			}
			sleepOrWake(ctx, next, patience)
		}
	}
}

// retryDeferred sends a message to those of its recipients that the server has deferred. It runs beside the later messages, which the
// other recipients must get meanwhile.
func (n *Notifier) retryDeferred(ctx context.Context, t *pb.NotifyTarget, m *notify.Message, last *Failure) {
	t = proto.CloneOf(t)
	for attempt := 1; last != nil && len(last.deferred) > 0 && attempt <= deferredAttempts; attempt++ {
		t.Mail.To = last.deferred
		if !sleepOrWake(ctx, nil, n.pauseAfter(attempt)) {
			return
		}
		if last = Deliver(ctx, t, m); last != nil && !last.reachedSome && !last.loginRefused && len(last.deferred) == 0 {
			last.deferred = t.Mail.To // the attempt failed before the server answered for them
		}
	}
}

func (n *Notifier) pauseAfter(failures int) time.Duration {
	return min(cmp.Or(n.Retry, firstRetry)<<min(failures-1, 10), maxRetry)
}

// failed backs off after a failed delivery, and records one event after repeated failures.
func (n *Notifier) failed(ctx context.Context, t *pb.NotifyTarget, failures int, err *Failure) {
	if ctx.Err() != nil {
		return
	}
	pause := n.pauseAfter(failures)
	if err.loginRefused {
		pause = lockout.Pause
	}
	n.Log.Warn("a notification was not delivered", zap.String("target", t.Name), zap.Int("attempt", failures), zap.Duration("next", pause),
		zap.Error(err))
	if t.Outcome.GetFault() != err.Error() || t.Outcome.Test {
		tried := &pb.NotifyTried{Name: t.Name, Id: t.Id, Fault: err.Error()}
		n.commit(ctx, &pb.Command{Kind: &pb.Command_NotifyTried{NotifyTried: tried}})
	}
	if failures >= reportAfterFailures || err.loginRefused {
		if p := notify.Failing(t, err.Error()); p != nil {
			n.record(ctx, t, &pb.NotifyAdvance{Progress: p})
		}
	}
	n.backOff(ctx, t.Name, pause)
}

// backOff waits for the pause, or until the target has accepted a test message.
func (n *Notifier) backOff(ctx context.Context, name string, pause time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, pause)
	defer cancel()
	for accepted := false; !accepted && sleepOrWake(ctx, nil, pollInterval); {
		n.DB.View(func(s *pb.State) {
			last := s.Notify[name].GetOutcome()
			accepted = last.GetTest() && last.Fault == ""
		})
	}
}

// record commits a target's delivery progress. That is refused if another leader has recorded progress.
func (n *Notifier) record(ctx context.Context, t *pb.NotifyTarget, k *pb.NotifyAdvance) {
	k.Name, k.Id = t.Name, t.Id
	n.commit(ctx, &pb.Command{Kind: &pb.Command_NotifyAdvance{NotifyAdvance: k}})
}

// commit retries a command until it is committed or refused.
func (n *Notifier) commit(ctx context.Context, cmd *pb.Command) {
	for ctx.Err() == nil {
		_, err := n.Propose(ctx, proto.CloneOf(cmd))
		var refused *localdb.RefusedError
		if err == nil || errors.As(err, &refused) {
			return
		}
		sleepOrWake(ctx, nil, pollInterval)
	}
}

// sleepOrWake waits for d, or until next is closed. It returns false if the context was cancelled.
func sleepOrWake(ctx context.Context, next <-chan struct{}, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-next:
	case <-timer.C:
	}
	return true
}
