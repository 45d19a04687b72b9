package peer

import (
	"context"
	"fmt"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/bounded"
)

// Rate limits per source address on an unjoined node. Secrets have 256 bits and cannot be guessed; the limits
// keep unauthenticated clients from wasting the node's time and from evicting other clients' challenges, of
// which the node keeps maxChallenges.
const (
	wrongProofsAtOnce = 10
	wrongProofEvery   = 5 * time.Second
	challengesAtOnce  = maxChallenges / 2
	challengeEvery    = time.Second
)

// LimitedEnrolment is an Enrolment with rate limits for unauthenticated clients. Wrong proofs delay only
// their source address, and the enrolment line that an administrator has copied stays valid.
type LimitedEnrolment struct {
	*Enrolment
	wrongProofs *bounded.Attempts
	challenges  *bounded.Attempts
	// opening is held while a proof is checked, so that proofs sent at once are counted too.
	opening sync.Mutex
}

// LimitEnrolment limits the rate of enrolment attempts, per address and in total.
func LimitEnrolment(e *Enrolment) *LimitedEnrolment {
	return &LimitedEnrolment{
		Enrolment:   e,
		wrongProofs: bounded.NewAttempts(wrongProofsAtOnce, wrongProofEvery),
		challenges:  bounded.NewAttempts(challengesAtOnce, challengeEvery),
	}
}

// Challenge implements the service.
func (l *LimitedEnrolment) Challenge(
	ctx context.Context, r *connect.Request[apipb.ChallengeRequest],
) (*connect.Response[apipb.ChallengeResponse], error) {
	from, now := r.Peer().Addr, time.Now()
	if err := tooMany("challenges", from, l.challenges.Wait(from, now)); err != nil {
		return nil, err
	}
	l.challenges.Count(from, now)
	return l.Enrolment.Challenge(ctx, r)
}

// Open implements the service.
func (l *LimitedEnrolment) Open(ctx context.Context, r *connect.Request[apipb.OpenRequest]) (*connect.Response[apipb.OpenResponse], error) {
	l.opening.Lock()
	defer l.opening.Unlock()
	from, now := r.Peer().Addr, time.Now()
	if err := tooMany("wrong proofs", from, l.wrongProofs.Wait(from, now)); err != nil {
		return nil, err
	}
	res, err := l.Enrolment.Open(ctx, r)
	if connect.CodeOf(err) == connect.CodePermissionDenied {
		l.wrongProofs.Count(from, now)
	}
	return res, err
}

// tooMany returns the error for a client that must wait, or nil if wait is 0.
func tooMany(what, from string, wait time.Duration) error {
	if wait == 0 {
		return nil
	}
	return connect.NewError(connect.CodeResourceExhausted,
		fmt.Errorf("too many %s came from %s: try again in %v", what, from, wait.Round(time.Second)+time.Second))
}
