// Package keys has a node's certificates and keys follow what the database says: those of the
// cluster's authorities, its own certificate, and the key for gossip.
//
// It is called by cluster/node, and asked by cluster/member for keys that others are still to get.
// What comes next is decided by cluster.FollowTrust.
//
// Traps: by what a restarted replica reads back from its log at first, a key would be deleted that
// came since; so it waits until the replica has all that is committed.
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
	"quorate/cluster/agent"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/keeper/keeperpb"
	"quorate/cluster/member"
	"quorate/cluster/peer"
	"quorate/cluster/replica"
	"quorate/cluster/trust"
)

const (
	// followInterval is how often a node looks whether its certificates and keys are as the
	// database says, beside every change of that.
	followInterval = 5 * time.Second
	// renewInterval is how often the leader looks whether the authority expires, which takes years.
	renewInterval = time.Hour
	// maxFault is how many bytes the others hear of what keeps a node from following.
	maxFault = 600
	// gossipLost is for how long nobody may have gossip's key until the leader has another made.
	gossipLost = 20 * time.Second
)

// Follower has this node's certificates and keys follow what the database says.
type Follower struct {
	m *member.Member
	// leads tells whether this node leads the cluster.
	leads func() bool
	// changed is sent to when there is something new to report.
	changed chan struct{}

	mu   sync.Mutex
	said *pb.NodeTrust // what the others are to know; nil: it has not looked yet
	// made are keys that were made here and that nobody has asked for yet: of authorities, by
	// their certificates, and for gossip, by their hashes.
	authorities map[string]*trust.Authority
	gossip      map[string][]byte
	// missing is since when gossip's key was found nowhere.
	missing time.Time
}

// NewFollower makes one that does nothing before Run; leads tells whether this node leads the cluster.
func NewFollower(m *member.Member, leads func() bool) *Follower {
	return &Follower{m: m, leads: leads, changed: make(chan struct{}, 1), authorities: map[string]*trust.Authority{}, gossip: map[string][]byte{}}
}

// Run follows from when the replica has all that was committed before: by what a restarted one
// reads back from its log at first, a node would delete the authority's key that it has got since,
// or forget an authority that the others show certificates of by now.
func (f *Follower) Run() {
	for f.m.Ctx.Err() == nil && !f.m.Current() {
		select {
		case <-f.m.Ctx.Done():
		case <-time.After(agent.CurrentRetry):
		}
	}
	var renewing sync.WaitGroup
	defer renewing.Wait()
	renewing.Go(f.renew)
	var by basis
	var looked time.Time
	for f.m.Ctx.Err() == nil {
		next := f.m.DB.Next()
		if rebase(f.m.DB, &by, f.leads()) || time.Since(looked) >= followInterval {
			f.follow()
			looked = time.Now()
		}
		select {
		case <-f.m.Ctx.Done():
			return
		case <-next:
			select { // many changes cost one look
			case <-f.m.Ctx.Done():
				return
			case <-time.After(100 * time.Millisecond):
			}
		case <-time.After(followInterval):
		}
	}
}

// renew has the leader replace the authority before it expires.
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
		f.m.ReportJob("replacing the certificate authority before it expires", "", f.m.RenewAuthority(f.m.Ctx, time.Now()))
	}
}

// basis is all that a follower goes by. Most changes of the database leave it as it is, and cost
// no look at files and at noded.
type basis struct {
	trust   *pb.Trust
	members trust.Members
	signers []uint64
	signs   []uint64 // the authority whose key each signer has
	leads   bool
}

// rebase brings a basis up to date, and tells whether it was another.
func rebase(db *replica.Database, b *basis, leads bool) (changed bool) {
	now := basis{leads: leads}
	db.View(func(s *pb.State) {
		now.members, now.signers = membersOf(s), cluster.Signers(s)
		for _, id := range now.signers {
			now.signs = append(now.signs, s.Nodes[id].Facts.GetTrust().GetSigns())
		}
		if now.trust = b.trust; !proto.Equal(b.trust, s.GetCluster().GetTrust()) {
			now.trust, changed = proto.CloneOf(s.GetCluster().GetTrust()), true
		}
	})
	changed = changed || now.leads != b.leads || !now.members.Equal(b.members) || !slices.Equal(now.signers, b.signers) || !slices.Equal(now.signs, b.signs)
	*b = now
	return changed
}

// follow takes all steps that can be taken now, and notes how far the node is.
func (f *Follower) follow() {
	// First who is a member: a step may wait for nodes that hang, and a node that was just added
	// needs the volumes that are coordinated here.
	_, _ = f.tellKeeper() // tell says what is wrong with it
	var fault error
	for range len(f.m.ID.Authorities()) + 8 { // a step that fails is tried again the next time
		at := f.stand()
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
	f.forget()
	f.tell(fault)
}

// forget drops the keys of authorities that were made here, once the nodes that sign have the newest.
func (f *Follower) forget() {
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

// CertificatesOf are those of the authorities that count.
func CertificatesOf(t *pb.Trust) (out [][]byte) {
	for _, a := range t.GetAuthorities() {
		out = append(out, a.Certificate)
	}
	return out
}

// authorityIn is the number of the one of t's authorities that has signed a certificate, or 0.
func authorityIn(t *pb.Trust, cert []byte) uint64 {
	if i := trust.SignedBy(cert, CertificatesOf(t)); i >= 0 {
		return t.Authorities[i].Id
	}
	return 0
}

func (f *Follower) stand() cluster.TrustStand {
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
	if len(known) > len(at.Knows) { // others, that count no more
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
	ctx, cancel := context.WithTimeout(f.m.Ctx, replica.ProposeTimeout)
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
	return fmt.Errorf("nothing knows how to %s", act)
}

// Hold keeps the key of a new authority until the nodes that sign have got it.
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

// MadeGossip is a key that was made here, or nil.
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
			return errors.Join(err, f.gossipIsMissing(t.Gossip)) // whatever time is left of ctx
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
	clear(f.gossip) // it lies with the identity now
	return nil
}

// gossipIsMissing has the leader begin another key where nobody has had it for long: who made it
// was lost before he gave it away.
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

// tell notes how far this node is, its noded included, and has that reported.
func (f *Follower) tell(fault error) {
	t, at := f.m.DB.Trust(), f.stand()
	said := &pb.NodeTrust{Signs: at.Signs, Shows: at.Shows, Has: max(at.Next, at.Shows), Key: f.m.ID.KeyHash()}
	if bytes.Equal(at.Gossip, t.GetGossipHash()) {
		said.Gossip = t.GetGossip()
	}
	if slices.Contains(at.Knows, 0) || len(at.Knows) < len(t.GetAuthorities()) {
		said.Has = 0
	}
	noded, err := f.tellKeeper()
	switch {
	case connect.CodeOf(err) == connect.CodeUnimplemented:
		err = errors.New("the version of its noded is too old: install the new version there, and run `systemctl reload noded`, during which machines continue to run. On Linux before 6.9, run `clusterctl node drain` first")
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
	same := proto.Equal(said, f.said)
	f.said = said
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

// tellKeeper says to noded who is a member, and learns what it shows.
func (f *Follower) tellKeeper() (*keeperpb.TrustResponse, error) {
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

// Report is what the others are to know: what they do already, until this node has looked.
func (f *Follower) Report() (said *pb.NodeTrust) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.said == nil {
		f.m.DB.View(func(s *pb.State) { said = proto.CloneOf(s.Nodes[f.m.ID.NodeID].GetFacts().GetTrust()) })
		return said
	}
	return proto.CloneOf(f.said)
}

// askForSecret asks the other members in turn for a key. That one does not have it is no fault of
// its own.
func (f *Follower) askForSecret(ctx context.Context, r *apipb.SecretRequest) ([]byte, error) {
	res, errs := member.AskInTurn(ctx, f.m, f.m.DB.Others(f.m.ID.NodeID), func(ctx context.Context, other *peer.Node) (*connect.Response[apipb.SecretResponse], error) {
		return other.Secret(ctx, connect.NewRequest(r))
	})
	if res != nil {
		return res.Msg.Key, nil
	}
	errs = slices.DeleteFunc(errs, func(err error) bool { return connect.CodeOf(err) == connect.CodeNotFound })
	return nil, errors.Join(append([]error{errors.New("no other node has it")}, errs...)...)
}

func membersOf(s *pb.State) trust.Members {
	m := trust.Members{Next: s.NextNode, Keys: make(map[uint64][]byte, len(s.Nodes))}
	for id, n := range s.Nodes {
		m.Keys[id] = n.Facts.GetTrust().GetKey()
	}
	return m
}
