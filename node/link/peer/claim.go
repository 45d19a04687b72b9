package peer

import (
	"context"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"time"

	"quorate/cluster/trust"
)

const (
	// claimLife allows for the way from the server room, and for the first steps of the setup on another server.
	claimLife = time.Hour
	// claimRounds makes each guess slow. Anybody can get a proof that is made from the code, and try its 60 bits against that.
	claimRounds = 100_000
)

// claim is the code with which root on a server lets somebody else set it up.
type claim struct {
	code  string
	key   []byte // stands for the code in the proofs of an enrolment
	until time.Time
}

// claimKey derives the secret of an enrolment from a code, for the server with a certificate.
func claimKey(code, fingerprint string) ([]byte, error) {
	return pbkdf2.Key(sha256.New, trust.NormalizeCode(code), []byte(fingerprint), claimRounds, trust.SecretSize)
}

// NewClaimCode returns a code that can be used once: in this server's console, or to enrol it. It replaces the previous one.
func (e *Enrolment) NewClaimCode() (code string, until time.Time, err error) {
	code = trust.NewCode()
	key, err := claimKey(code, e.self.Fingerprint())
	if err != nil {
		return "", time.Time{}, err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.joined != "" {
		return "", time.Time{}, errors.New(e.joined)
	}
	e.claim = claim{trust.NormalizeCode(code), key, time.Now().Add(claimLife)}
	return code, e.claim.until, nil
}

// RedeemClaimCode uses the code up, if it is the right one.
func (e *Enrolment) RedeemClaimCode(code string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.claim.validKey() == nil || subtle.ConstantTimeCompare([]byte(trust.NormalizeCode(code)), []byte(e.claim.code)) == 0 {
		return false
	}
	e.claim = claim{}
	return true
}

// validKey returns nil if there is no code, or if it has expired.
func (c claim) validKey() []byte {
	if time.Now().After(c.until) {
		return nil
	}
	return c.key
}

// ErrWrongClaimCode means that a server has another code, or none.
var ErrWrongClaimCode = errors.New("the server does not know the claim code")

// Introduce exchanges the claim code of the server at host:port for its enrolment line, which lacks the server's name.
func Introduce(ctx context.Context, address, code string) (*Node, trust.Line, error) {
	node, line, err := openWith(ctx, trust.Line{Address: address}, func(fingerprint string) ([]byte, error) {
		return claimKey(code, fingerprint)
	})
	if errors.Is(err, errUnknownSecret) {
		err = ErrWrongClaimCode
	}
	return node, line, err
}
