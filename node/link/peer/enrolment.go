package peer

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/cluster/trust"
	"quorate/internal/rpcerr"
)

// Bounds of enrolment.
const (
	tokenLife     = 10 * time.Minute
	maxChallenges = 64
)

// Enrolment authenticates a creator to an unjoined node, by the node's one-time secret or by a key that both
// servers share.
type Enrolment struct {
	self *trust.Self
	// load reads the shared key. It returns nil if there is no usable key.
	load func() []byte

	mu     sync.Mutex
	key    []byte // shared, or nil
	secret []byte
	claim  claim
	nonces map[string]time.Time // handed out and not yet used
	tokens map[string]time.Time
	joined string // the reason why enrolment is closed, or empty
}

// NewEnrolment returns an Enrolment with a new secret.
func NewEnrolment(self *trust.Self, load func() []byte) (*Enrolment, error) {
	secret, err := trust.NewSecret()
	return &Enrolment{self: self, load: load, key: load(), secret: secret, nonces: map[string]time.Time{}, tokens: map[string]time.Time{}}, err
}

// Close refuses all further enrolment requests with the given reason.
func (e *Enrolment) Close(why string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.joined = why
	e.secret, e.key = nil, nil
	e.claim = claim{}
	clear(e.tokens)
}

// Reopen allows enrolment again, after the node has left its cluster.
func (e *Enrolment) Reopen() error {
	secret, err := trust.NewSecret()
	if err != nil {
		return err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.joined = ""
	e.secret = secret
	e.key = e.load()
	return nil
}

// Line returns the enrolment line, which root on the node passes to a creator.
func (e *Enrolment) Line(name, address string) (string, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.joined != "" {
		return "", errors.New(e.joined)
	}
	return trust.Line{Name: name, Address: address, Fingerprint: e.self.Fingerprint(), Secret: e.secret}.String(), nil
}

// Challenge implements the service.
func (e *Enrolment) Challenge(
	_ context.Context, r *connect.Request[apipb.ChallengeRequest],
) (*connect.Response[apipb.ChallengeResponse], error) {
	if len(r.Msg.CreatorNonce) != trust.SecretSize {
		return nil, rpcerr.Invalidf("the creator's nonce has %d bytes, want %d", len(r.Msg.CreatorNonce), trust.SecretSize)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.joined != "" {
		return nil, connect.NewError(connect.CodeFailedPrecondition, errors.New(e.joined))
	}
	nonce, err := trust.NewSecret()
	if err != nil {
		return nil, err
	}
	e.key = e.load() // it may have been copied to this server since clusterd started
	now := time.Now()
	for n, at := range e.nonces {
		if now.Sub(at) > tokenLife || len(e.nonces) >= maxChallenges {
			delete(e.nonces, n)
		}
	}
	e.nonces[string(nonce)] = now
	res := &apipb.ChallengeResponse{
		NodeNonce: nonce, Version: cluster.Version,
		SecretProof: trust.Proof(e.secret, trust.NewNode, e.self.Fingerprint(), r.Msg.CreatorNonce, nonce),
	}
	if e.key != nil {
		res.KeyProof = trust.Proof(e.key, trust.NewNode, e.self.Fingerprint(), r.Msg.CreatorNonce, nonce)
	}
	if key := e.claim.validKey(); key != nil {
		res.CodeProof = trust.Proof(key, trust.NewNode, e.self.Fingerprint(), r.Msg.CreatorNonce, nonce)
	}
	return connect.NewResponse(res), nil
}

// Open implements the service.
func (e *Enrolment) Open(_ context.Context, r *connect.Request[apipb.OpenRequest]) (*connect.Response[apipb.OpenResponse], error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.joined != "" {
		return nil, connect.NewError(connect.CodeFailedPrecondition, errors.New(e.joined))
	}
	if _, ok := e.nonces[string(r.Msg.NodeNonce)]; !ok {
		return nil, connect.NewError(connect.CodePermissionDenied,
			errors.New("the challenge is not from this node, or was already used: run the command again"))
	}
	delete(e.nonces, string(r.Msg.NodeNonce))
	want := func(secret []byte) bool {
		return secret != nil &&
			trust.ProofValid(r.Msg.Proof, trust.Proof(secret, trust.Creator, e.self.Fingerprint(), r.Msg.CreatorNonce, r.Msg.NodeNonce))
	}
	res := &apipb.OpenResponse{}
	if want(e.claim.validKey()) {
		e.claim = claim{}
		res.Secret = e.secret
	} else if !want(e.secret) && !want(e.key) {
		return nil, connect.NewError(connect.CodePermissionDenied,
			errors.New("the secret is wrong or was already used: get a new line with `clusterctl node enroll` on that node"))
	}
	b := make([]byte, 32)
	if _, err := rand.Read(b); err != nil {
		return nil, err
	}
	res.Token = hex.EncodeToString(b)
	e.tokens[res.Token] = time.Now().Add(tokenLife)
	return connect.NewResponse(res), nil
}

// authorised returns an error unless the token is valid.
func (e *Enrolment) authorised(token string) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.joined != "" {
		return connect.NewError(connect.CodeFailedPrecondition, errors.New(e.joined))
	}
	if until, ok := e.tokens[token]; !ok || time.Now().After(until) {
		return connect.NewError(connect.CodeUnauthenticated, errors.New("the enrolment is not open, or has expired: run the command again"))
	}
	return nil
}
