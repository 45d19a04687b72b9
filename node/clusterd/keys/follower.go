// Package keys keeps a node's certificates and keys in sync with the database: the cluster's CAs, the node's
// own certificate, and the gossip key.
//
// node/clusterd runs it, and node/member queries it for keys that other nodes still need.
// cluster.FollowTrust decides the next step.
//
// Caveats: a restarted replica first replays old state, which would cause newer keys to be deleted. So the
// follower waits until the replica is current.
package keys

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/node/agent"
	"quorate/node/link/peer"
	"quorate/node/localdb"
	"quorate/node/member"
	"quorate/node/noded/keeperpb"
)

const (
	// followInterval is how often a node checks its certificates and keys against the database, in addition
	// to each relevant change.
	followInterval = 5 * time.Second
	// renewInterval is how often the leader checks whether the CA, which is valid for years, is about to
	// expire.
	renewInterval = time.Hour
	// maxFault limits the length in bytes of the sync error that is reported to the cluster.
	maxFault = 600
	// gossipLost is how long the gossip key may be unavailable on all nodes before the leader requests a new
	// one.
	gossipLost = 20 * time.Second
)

// Follower keeps this node's certificates and keys in sync with the database.
type Follower struct {
	m *member.Member
	// leads reports whether this node leads the cluster.
	leads func() bool
	// changed is sent to when there is something new to report.
	changed chan struct{}

	mu     sync.Mutex
	report *pb.NodeTrust // the state to report; nil before the first sync
	// Keys that were generated on this node and await distribution: CA keys by certificate, and gossip keys
	// by hash.
	authorities map[string]*trust.Authority
	gossip      map[string][]byte
	// missing is the time since which no node has had the gossip key.
	missing time.Time
}

// NewFollower returns a Follower, which is idle until Run. leads reports whether this node is the leader.
func NewFollower(m *member.Member, leads func() bool) *Follower {
	return &Follower{
		m: m, leads: leads, changed: make(chan struct{}, 1), authorities: map[string]*trust.Authority{}, gossip: map[string][]byte{},
	}
}

// Run syncs until the membership ends. It first waits for the replica to be current: with stale state, a node
// would delete a CA key that it has received since, or forget a CA that the other nodes now use.
func (f *Follower) Run() {
	for f.m.Ctx.Err() == nil && !f.m.Agent.Current() {
		select {
		case <-f.m.Ctx.Done():
		case <-time.After(agent.CurrentRetry):
		}
	}
	var renewing sync.WaitGroup
	defer renewing.Wait()
	renewing.Go(f.renew)
	var by syncInputs
	var looked time.Time
	for f.m.Ctx.Err() == nil {
		next := f.m.DB.Next()
		if updateInputs(f.m.DB, &by, f.leads()) || time.Since(looked) >= followInterval {
			f.syncOnce()
			looked = time.Now()
		}
		select {
		case <-f.m.Ctx.Done():
			return
		case <-next:
			select { // coalesce a burst of changes into one sync
			case <-f.m.Ctx.Done():
				return
			case <-time.After(100 * time.Millisecond):
			}
		case <-time.After(followInterval):
		}
	}
}

// renew makes the leader replace the CA before it expires.
func (f *Follower) renew() {
	ticker := time.NewTicker(renewInterval)
	defer ticker.Stop()
	for {
		select {
		case <-f.m.Ctx.Done():
			return
		case <-ticker.C:
		}
		if !f.leads() {
			continue
		}
		f.m.Agent.ReportJob("replacing the certificate authority before it expires", "", f.m.RenewAuthority(f.m.Ctx, time.Now()))
	}
}

// syncInputs holds all the database state that a follower depends on. Most changes leave it unchanged, and so need
// no check of the files or noded.
type syncInputs struct {
	trust   *pb.Trust
	members trust.Members
	signers []uint64
	signs   []uint64 // the CA whose key each signer holds
	leads   bool
}

// updateInputs updates a basis, and reports whether it changed.
func updateInputs(db *localdb.Database, b *syncInputs, leads bool) (changed bool) {
	now := syncInputs{leads: leads}
	db.View(func(s *pb.State) {
		now.members, now.signers = membersOf(s), cluster.Signers(s)
		for _, id := range now.signers {
			now.signs = append(now.signs, s.Nodes[id].Facts.GetTrust().GetSigns())
		}
		now.trust = b.trust
		if !proto.Equal(b.trust, s.GetCluster().GetTrust()) {
			now.trust, changed = proto.CloneOf(s.GetCluster().GetTrust()), true
		}
	})
	changed = changed || now.leads != b.leads || !now.members.Equal(b.members) || !slices.Equal(now.signers, b.signers) ||
		!slices.Equal(now.signs, b.signs)
	*b = now
	return changed
}

// syncOnce takes all steps that are currently possible, and records the node's progress.
func (f *Follower) syncOnce() {
	// Update noded's member list first: a step may block on hung nodes, and a new node needs the volumes that
	// this node coordinates.
	_, _ = f.syncKeeper() // the error is reported at the end of the sync
	var fault error
	for range len(f.m.ID.Authorities()) + 8 { // a failed step is retried on the next sync
		at := f.localTrust()
		var acts []cluster.TrustAction
		f.m.DB.View(func(s *pb.State) { acts = cluster.FollowTrust(s, f.m.ID.NodeID, at) })
		if len(acts) == 0 {
			break
		}
		var errs []error
		for _, act := range acts {
			if err := f.do(act); err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", act, err))
			}
		}
		if fault = errors.Join(errs...); fault != nil {
			break
		}
	}
	f.dropDistributedKeys()
	f.updateReport(fault)
}

// dropDistributedKeys drops the CA keys that were generated on this node, once the signers hold the newest key.
func (f *Follower) dropDistributedKeys() {
	kept := false
	f.m.DB.View(func(s *pb.State) {
		signers, t := cluster.Signers(s), s.GetCluster().GetTrust()
		kept = len(signers) > 0 && !slices.ContainsFunc(signers, func(id uint64) bool {
			return s.Nodes[id].Facts.GetTrust().GetSigns() != t.Authorities[len(t.Authorities)-1].Id
		})
	})
	if kept {
		f.mu.Lock()
		defer f.mu.Unlock()
		clear(f.authorities)
	}
}

// CertificatesOf returns the certificates of the trusted CAs.
func CertificatesOf(t *pb.Trust) (out [][]byte) {
	for _, a := range t.GetAuthorities() {
		out = append(out, a.Certificate)
	}
	return out
}

// authorityIn returns the ID of the CA in t that signed a certificate, or 0.
func authorityIn(t *pb.Trust, cert []byte) uint64 {
	if i := trust.SignedBy(cert, CertificatesOf(t)); i >= 0 {
		return t.Authorities[i].Id
	}
	return 0
}

func (f *Follower) localTrust() cluster.TrustStand {
	id, t := f.m.ID, f.m.DB.Trust()
	hash := sha256.Sum256(id.Gossip())
	at := cluster.TrustStand{Gossip: hash[:], Leads: f.leads()}
	if len(t.GetAuthorities()) == 0 {
		return at
	}
	known := id.Authorities()
	for _, a := range t.Authorities {
		if slices.ContainsFunc(known, func(der []byte) bool { return bytes.Equal(der, a.Certificate) }) {
			at.Knows = append(at.Knows, a.Id)
		}
	}
	if len(known) > len(at.Knows) { // the node still trusts retired CAs
		at.Knows = append(at.Knows, 0)
	}
	at.Shows = authorityIn(t, id.Shown())
	if next := id.Next(); next != nil {
		at.Next = authorityIn(t, next)
	}
	at.Stale = id.HasSignerKey()
	if signer := id.Signer(); signer != nil {
		for _, a := range t.Authorities {
			if bytes.Equal(a.Certificate, signer.Certificate()) {
				at.Signs, at.Stale = a.Id, false
			}
		}
	}
	return at
}

func (f *Follower) do(act cluster.TrustAction) error {
	id, t := f.m.ID, f.m.DB.Trust()
	ctx, cancel := context.WithTimeout(f.m.Ctx, localdb.ProposeTimeout)
	defer cancel()
	switch act {
	case cluster.LearnAuthorities:
		return id.SetAuthorities(CertificatesOf(t))
	case cluster.GetAuthorityKey:
		return f.getAuthorityKey(ctx, t.Authorities[len(t.Authorities)-1])
	case cluster.DropAuthorityKey:
		return id.SetSigner(nil)
	case cluster.GetCertificate:
		csr, err := id.Request()
		if err != nil {
			return err
		}
		res, err := f.m.Certify(ctx, &apipb.CertifyRequest{SigningRequest: csr})
		if err != nil {
			return err
		}
		return id.SetNext(res.Certificate)
	case cluster.ShowCertificate:
		return id.ShowNext()
	case cluster.MakeGossipKey:
		return f.makeGossipKey(ctx, t.Gossip)
	case cluster.GetGossipKey:
		return f.getGossipKey(ctx, t)
	}
	return fmt.Errorf("unknown trust action: %s", act)
}

// Hold keeps the key of a new CA until the signers have fetched it.
func (f *Follower) Hold(a *trust.Authority) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.authorities[string(a.Certificate())] = a
}

// Held implements member.Keys.
func (f *Follower) Held(cert []byte) *trust.Authority {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.authorities[string(cert)]
}

// MadeGossip returns the gossip key with the given hash if this node generated it, or nil.
func (f *Follower) MadeGossip(hash []byte) []byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.gossip[string(hash)]
}

func (f *Follower) getAuthorityKey(ctx context.Context, a *pb.Authority) error {
	if made := f.Held(a.Certificate); made != nil {
		return f.m.ID.SetSigner(made)
	}
	key, err := f.askForSecret(ctx, &apipb.SecretRequest{Authority: a.Id})
	if err != nil {
		return err
	}
	got, err := trust.ParseAuthority(trust.EncodeCertificates(a.Certificate), key)
	if err != nil {
		return err
	}
	return f.m.ID.SetSigner(got)
}

func (f *Follower) makeGossipKey(ctx context.Context, generation uint64) error {
	key, err := trust.NewSecret()
	if err != nil {
		return err
	}
	hash := sha256.Sum256(key)
	f.mu.Lock()
	f.gossip[string(hash[:])] = key
	f.mu.Unlock()
	_, err = f.m.Propose(ctx, &pb.Command{Kind: &pb.Command_GossipKey{GossipKey: &pb.GossipKey{Generation: generation, Hash: hash[:]}}})
	return err
}

func (f *Follower) getGossipKey(ctx context.Context, t *pb.Trust) error {
	key := f.MadeGossip(t.GossipHash)
	if key == nil {
		var err error
		if key, err = f.askForSecret(ctx, &apipb.SecretRequest{Gossip: t.Gossip}); err != nil {
			return errors.Join(err, f.gossipIsMissing(t.Gossip)) // independent of the deadline of ctx
		}
	}
	if hash := sha256.Sum256(key); !bytes.Equal(hash[:], t.GossipHash) {
		return fmt.Errorf("the received key is not the key of generation %d", t.Gossip)
	}
	f.missing = time.Time{}
	if err := f.m.ID.SetGossip(key); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	clear(f.gossip) // the key is now stored with the identity
	return nil
}

// gossipIsMissing makes the leader request a new gossip key if no node has had the current one for too long,
// which means that its creator failed before distributing it.
func (f *Follower) gossipIsMissing(generation uint64) error {
	if f.missing.IsZero() {
		f.missing = time.Now()
	}
	if time.Since(f.missing) < gossipLost || !f.leads() {
		return nil
	}
	f.missing = time.Time{}
	_, err := f.m.Propose(f.m.Ctx, &pb.Command{Kind: &pb.Command_GossipKey{GossipKey: &pb.GossipKey{Generation: generation}}})
	return err
}

// Changed is sent to when there is something new to report.
func (f *Follower) Changed() <-chan struct{} { return f.changed }

// updateReport records the trust state of this node and its noded, and triggers a report if it changed.
func (f *Follower) updateReport(fault error) {
	t, at := f.m.DB.Trust(), f.localTrust()
	said := &pb.NodeTrust{Signs: at.Signs, Shows: at.Shows, Has: max(at.Next, at.Shows), Key: f.m.ID.KeyHash()}
	if bytes.Equal(at.Gossip, t.GetGossipHash()) {
		said.Gossip = t.GetGossip()
	}
	if slices.Contains(at.Knows, 0) || len(at.Knows) < len(t.GetAuthorities()) {
		said.Has = 0
	}
	noded, err := f.syncKeeper()
	switch {
	case err != nil:
		err = fmt.Errorf("noded: %w", err)
	case len(noded.Certificate) > 0:
		said.Shows = min(said.Shows, authorityIn(t, noded.Certificate))
		for _, a := range t.GetAuthorities() {
			if !slices.ContainsFunc(noded.Authorities, func(der []byte) bool { return bytes.Equal(der, a.Certificate) }) {
				said.Has = min(said.Has, a.Id-1)
			}
		}
	}
	if err != nil {
		said.Has, said.Shows = 0, 0
		fault = errors.Join(fault, err)
	}
	if fault != nil {
		said.Fault = strings.ToValidUTF8(strings.ReplaceAll(fault.Error(), "\n", "; "), "")
		if len(said.Fault) > maxFault {
			said.Fault = strings.ToValidUTF8(said.Fault[:maxFault], "") + "…"
		}
	}
	f.mu.Lock()
	same := proto.Equal(said, f.report)
	f.report = said
	f.mu.Unlock()
	if same {
		return
	}
	if fault != nil {
		f.m.Log.Warn("this node cannot apply the cluster's certificates and keys", zap.Error(fault))
	}
	select {
	case f.changed <- struct{}{}:
	default:
	}
}

// syncKeeper sends the member list to noded, and returns the certificates that noded uses.
func (f *Follower) syncKeeper() (*keeperpb.TrustResponse, error) {
	var members trust.Members
	f.m.DB.View(func(s *pb.State) { members = membersOf(s) })
	if len(members.Keys) == 0 { // the replica is still empty
		return &keeperpb.TrustResponse{}, nil
	}
	ctx, cancel := context.WithTimeout(f.m.Ctx, agent.KeeperTimeout)
	defer cancel()
	res, err := f.m.Server.Keeper().Trust(ctx, connect.NewRequest(&keeperpb.TrustRequest{Members: members.Keys, NextNode: members.Next}))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}

// Report returns this node's trust state. Before the first sync it returns the state recorded in the
// database.
func (f *Follower) Report() (said *pb.NodeTrust) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.report == nil {
		f.m.DB.View(func(s *pb.State) { said = proto.CloneOf(s.Nodes[f.m.ID.NodeID].GetFacts().GetTrust()) })
		return said
	}
	return proto.CloneOf(f.report)
}

// askForSecret requests a key from the other members in turn. A member that lacks the key is not reported as
// an error.
func (f *Follower) askForSecret(ctx context.Context, r *apipb.SecretRequest) ([]byte, error) {
	res, errs := member.AskInTurn(ctx, f.m, f.m.DB.Others(f.m.ID.NodeID),
		func(ctx context.Context, other *peer.Node) (*connect.Response[apipb.SecretResponse], error) {
			return other.Secret(ctx, connect.NewRequest(r))
		})
	if res != nil {
		return res.Msg.Key, nil
	}
	errs = slices.DeleteFunc(errs, func(err error) bool { return connect.CodeOf(err) == connect.CodeNotFound })
	return nil, errors.Join(append([]error{errors.New("no other node has the key")}, errs...)...)
}

func membersOf(s *pb.State) trust.Members {
	m := trust.Members{Next: s.NextNode, Keys: make(map[uint64][]byte, len(s.Nodes))}
	for id, n := range s.Nodes {
		m.Keys[id] = n.Facts.GetTrust().GetKey()
	}
	return m
}
