package signin

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/node/member"
	"quorate/node/users/signin/throttle"
)

// reserve counts the attempt as a failure until it is settled. It returns false if a limit is reached.
func (t *trial) reserve(limits ...throttle.Limit) bool {
	if !t.service.failures.Reserve(time.Now(), limits...) {
		return false
	}
	t.reserved = append(t.reserved, limits...)
	return true
}

// settle reports a failed attempt to the log, the events and the other nodes, or else refunds it.
func (t *trial) settle(err error) (failed bool) {
	s := t.service
	guessed := slices.ContainsFunc([]error{ErrWrong, ErrUnreachable, ErrWrongCode, ErrLocked, ErrProvider, ErrPasswordExpired, ErrRestricted},
		func(e error) bool { return errors.Is(err, e) })
	if guessed {
		s.outbox.addFailures(t.reserved)
	} else {
		s.failures.Refund(t.reserved...)
	}
	if guessed || errors.Is(err, ErrNoRole) {
		s.log.Info("a sign-in failed", zap.String("user", t.knownName()), zap.String("from", t.Address), zap.Error(err))
		s.summary.add(t.knownName(), t.Address)
	}
	return guessed
}

const (
	// reportPause is the least time between two reports to the other nodes.
	reportPause   = 250 * time.Millisecond
	reportTimeout = 2 * time.Second
	// maxUnreported bounds the failures that wait for a report.
	maxUnreported = 10_000
)

// outbox holds what the other nodes have not been told yet. Failures are not written to the database,
// because strangers could then fill raft's log, and because they must be limited without quorum too.
type outbox struct {
	wake chan struct{}

	mu     sync.Mutex
	report *apipb.SignInReportRequest
}

func (o *outbox) change(f func(*apipb.SignInReportRequest)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.report == nil {
		o.report = &apipb.SignInReportRequest{UsedSteps: map[string]uint64{}}
	}
	f(o.report)
	signal(o.wake)
}

func (o *outbox) addFailures(limits []throttle.Limit) {
	o.change(func(r *apipb.SignInReportRequest) {
		for _, l := range limits {
			if len(r.Failures) < maxUnreported {
				r.Failures = append(r.Failures, uint64(l.Key))
			}
		}
	})
}

func (o *outbox) addStep(user string, step uint64) {
	o.change(func(r *apipb.SignInReportRequest) { r.UsedSteps[user] = step })
}

func (o *outbox) take() (r *apipb.SignInReportRequest) {
	o.mu.Lock()
	defer o.mu.Unlock()
	r, o.report = o.report, nil
	return r
}

func signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// receive waits for a value of a channel. It returns false if the context ends first.
func receive[T any](ctx context.Context, c <-chan T) bool {
	select {
	case <-c:
		return true
	case <-ctx.Done():
		return false
	}
}

// sendReports sends the outbox to the other nodes. A node that does not respond misses the report, and does
// not delay the next one.
func (s *Service) sendReports(m *member.Member) {
	var sending sync.WaitGroup
	defer sending.Wait()
	for receive(m.Ctx, s.outbox.wake) {
		if report := s.outbox.take(); report != nil {
			for _, id := range m.DB.Others(m.ID.NodeID) {
				sending.Go(func() { sendReport(m, id, report) })
			}
			receive(m.Ctx, time.After(reportPause))
		}
	}
}

func sendReport(m *member.Member, node uint64, report *apipb.SignInReportRequest) {
	client, url, err := m.HTTPTo(node)
	if err != nil {
		return
	}
	defer client.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(m.Ctx, reportTimeout)
	defer cancel()
	_, _ = apipbconnect.NewAccountServiceClient(client, url).SignInReport(ctx, connect.NewRequest(report))
}

// Learn counts what another node has reported.
func (s *Service) Learn(r *apipb.SignInReportRequest) {
	now := time.Now()
	for _, key := range r.Failures {
		s.failures.Add(now, throttle.Key(key))
	}
	for user, step := range r.UsedSteps {
		s.useStep(user, step)
	}
}
