package signin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/node/member"
	"quorate/node/users/signin/oidc"
	"quorate/node/users/signin/throttle"
)

// ErrProvider means that a sign-in with OpenID Connect has failed. The error that wraps it has the reason.
var ErrProvider = catalog.ProviderSignInFailed.Err()

// providerTime is how long the configuration of a provider is cached.
const providerTime = time.Hour

// providers caches the providers by the names of their directories.
type providers struct {
	mu  sync.Mutex
	all map[string]cachedProvider
}

type cachedProvider struct {
	*oidc.Provider
	directory *pb.UserDirectory
	expires   time.Time
}

// Methods are the ways to sign in that are set up.
type Methods struct {
	Cluster   string   // the name of the cluster
	Passwords bool     // there are local users or LDAP directories
	LDAP      bool     // there are LDAP directories
	Providers []string // the directories that use OpenID Connect
}

// Methods returns the ways to sign in.
func (s *Service) Methods() (methods Methods) {
	m, err := s.member()
	if err != nil {
		return methods
	}
	m.DB.View(func(state *pb.State) {
		methods.Cluster = state.GetCluster().GetName()
		for name, d := range state.UserDirectories {
			methods.LDAP = methods.LDAP || d.Ldap != nil
			if d.Oidc != nil {
				methods.Providers = append(methods.Providers, name)
			}
		}
		methods.Passwords = methods.LDAP
		for _, a := range state.Accounts {
			methods.Passwords = methods.Passwords || a.Directory == ""
		}
	})
	slices.Sort(methods.Providers)
	return methods
}

func (s *Service) provider(ctx context.Context, m *member.Member, name string) (p cachedProvider, err error) {
	var d *pb.UserDirectory
	m.DB.View(func(state *pb.State) { d = proto.CloneOf(cluster.UserDirectoryNamed(state, name)) })
	if d.GetOidc() == nil {
		return p, catalog.NoSuchProvider.Err(ErrProvider, fmt.Sprintf("%.80q", name))
	}
	s.providers.mu.Lock()
	p = s.providers.all[d.Name]
	s.providers.mu.Unlock()
	if proto.Equal(p.directory, d) && time.Now().Before(p.expires) {
		return p, nil
	}
	p = cachedProvider{directory: d, expires: time.Now().Add(providerTime)}
	if !s.strange.directory.Do(ctx, func() { p.Provider, err = oidc.Discover(ctx, d) }) {
		return p, ErrBusy
	}
	if err != nil { // anybody can ask for this, so the details are only logged
		s.log.Warn("cannot use a directory for a sign-in", zap.String("directory", d.Name), zap.Error(err))
		return p, catalog.ProviderUnreachable.Err(ErrProvider, d.Name)
	}
	s.providers.mu.Lock()
	defer s.providers.mu.Unlock()
	if s.providers.all == nil {
		s.providers.all = map[string]cachedProvider{}
	}
	s.providers.all[d.Name] = p
	return p, nil
}

// BeginWithProvider starts a sign-in with OpenID Connect. It returns the URL to which the browser goes.
func (s *Service) BeginWithProvider(ctx context.Context, directory, redirectURL string) (oidc.Flow, string, error) {
	m, err := s.member()
	if err != nil {
		return oidc.Flow{}, "", err
	}
	p, err := s.provider(ctx, m, directory)
	if err != nil {
		return oidc.Flow{}, "", err
	}
	flow, url := p.Begin(redirectURL)
	return flow, url, nil
}

// FinishWithProvider signs in the user whose browser has returned from the provider with a state and a code.
func (s *Service) FinishWithProvider(ctx context.Context, from Origin, flow oidc.Flow, state, code string) (res Result, err error) {
	m, err := s.member()
	if err != nil {
		return res, err
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	// Wrong passwords from an address do not block this way to sign in, which has no password to guess.
	t := &trial{Origin: from, service: s, m: m}
	if !t.reserve(throttle.Limit{Key: throttle.KeyOf("provider", throttle.SourceOf(from.Address)), Failures: maxSourceFailures}) {
		return res, ErrTooMany
	}
	defer func() {
		s.recordAttempt(t, byProvider, res, err)
		t.settle(err)
	}()
	current := isCurrent(ctx, m)
	p, err := s.provider(ctx, m, flow.Directory)
	if err != nil {
		return res, err
	}
	var id *oidc.Identity
	if !s.strange.directory.Do(ctx, func() { id, err = p.Finish(ctx, flow, state, code) }) {
		return res, ErrBusy
	}
	if err != nil {
		log := s.log
		if id != nil {
			log = log.With(zap.String("claims", id.Claims))
		}
		log.Warn("a sign-in with OpenID Connect has failed", zap.String("directory", flow.Directory), zap.Error(err))
		return res, catalog.WithCause.Err(ErrProvider, err)
	}
	t.found = AccountName(p.directory.Name, id.Name)
	found := &pb.Account{Name: t.found, Subject: id.Subject, Groups: id.Groups}
	t.multiFactor = id.MultiFactor
	res, err = t.finishInDirectory(ctx, p.directory, found, current)
	if errors.Is(err, ErrNoRole) {
		s.log.Warn("a user of a provider has no role: compare the claims with `clusterctl directory list`", zap.String("user", t.found),
			zap.String("groups_claim", p.directory.Oidc.GroupsClaim), zap.String("claims", id.Claims))
	}
	if err == nil && res.SignedIn() {
		s.log.Info("a user signed in", zap.String("user", res.User), zap.String("from", from.Address))
	}
	return res, err
}

// Preview is what a sign-in with OpenID Connect would give.
type Preview struct {
	User string
	// Groups are all values of the claim, also those without a role.
	Groups []string
	Grants []*pb.Grant
	// Claims describes the claims that arrived. It is also set if they were refused.
	Claims string
}

// PreviewWithProvider is like FinishWithProvider, but signs nobody in and changes no account.
func (s *Service) PreviewWithProvider(ctx context.Context, flow oidc.Flow, state, code string) (res Preview, err error) {
	m, err := s.member()
	if err != nil {
		return res, err
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	p, err := s.provider(ctx, m, flow.Directory)
	if err != nil {
		return res, err
	}
	var id *oidc.Identity
	if !s.strange.directory.Do(ctx, func() { id, err = p.Finish(ctx, flow, state, code) }) {
		return res, ErrBusy
	}
	if id != nil {
		res.Claims = id.Claims
	}
	if err != nil {
		return res, catalog.WithCause.Err(ErrProvider, err)
	}
	res.User = AccountName(p.directory.Name, id.Name)
	res.Groups = id.Groups
	res.Grants = cluster.GroupGrants(p.directory, cluster.MappedGroups(p.directory, id.Groups))
	return res, nil
}
