// Package signin authenticates users: local users by password and second factor, and users of directories by
// LDAP or OpenID Connect. It limits failed attempts across nodes, and signs out users whom a directory has
// disabled. It also records the sessions of the web console, and keeps the key of its certificates.
//
// The console and node/users call it. The result of a sign-in is the name and the stamp of an account, from
// which the caller makes a session or a certificate.
//
// Caveats: without quorum, local users are checked against this node's replica, which may be stale.
package signin

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/access/credential"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/webcert"
	"quorate/node/member"
	"quorate/node/users/signin/oidc"
	"quorate/node/users/signin/throttle"
)

// Reasons for which a sign-in fails. Before the password is known to be right, they do not depend on whether
// the user exists.
var (
	ErrWrong           = catalog.WrongNameOrPassword.Err()
	ErrUnreachable     = catalog.WrongPasswordOrDirectoryDown.Err()
	ErrWrongCode       = catalog.CodeWrongOrUsed.Err()
	ErrTooMany         = catalog.TooManyFailedSignIns.Err()
	ErrBusy            = catalog.TooManySignIns.Err()
	ErrNoRole          = catalog.AccountWithoutRole.Err()
	ErrNoQuorum        = catalog.SignInWithoutQuorum.Err()
	ErrLocked          = catalog.SecondFactorLocked.Err()
	ErrWrongNewCode    = catalog.CodeWrong.Err()
	ErrPasswordExpired = catalog.PasswordExpired.Err()
	ErrRestricted      = catalog.SignInRestricted.Err()
)

const (
	// maxName limits a typed name or code, in bytes.
	maxName = 256
	// failureTime is the least duration of a failed sign-in. It hides which checks were made.
	failureTime = 500 * time.Millisecond
	// attemptTimeout limits a sign-in, including the wait for its turn.
	attemptTimeout = 25 * time.Second
)

// Authenticator is the part of Service that the console uses.
type Authenticator interface {
	SignIn(ctx context.Context, a Attempt) (Result, error)
	Methods() Methods
	BeginWithProvider(ctx context.Context, directory, redirectURL string) (oidc.Flow, string, error)
	FinishWithProvider(ctx context.Context, from Origin, flow oidc.Flow, state, code string) (Result, error)
	PreviewWithProvider(ctx context.Context, flow oidc.Flow, state, code string) (Preview, error)

	// These tell the console which of its correctly signed cookies are still valid.
	NewSession(user string) Session
	CheckSession(Session) error
	UseSession(s Session, address, userAgent string)
	WatchSignOuts(signedOut func(*pb.Session) bool)
	Record(ctx context.Context)
	IdleTimeout() time.Duration

	// These keep the key and the certificate of the console.
	ConsoleKey() []byte
	EnsureConsoleKey(ctx context.Context)
	InstalledCertificate() webcert.Pair

	// AddFirstOwner is for the console's first run.
	AddFirstOwner(ctx context.Context, owner *pb.Account) (stamp []byte, err error)
}

// Service signs users in on one node.
type Service struct {
	// RecheckEvery is the interval at which signed-in users are looked up in their directories again.
	RecheckEvery time.Duration
	// OutageGrace is how long users stay signed in while their directory cannot be reached.
	OutageGrace time.Duration
	// AddToRecord gets each sign-in that succeeds or fails, except those that the limits on failures stop. It is optional.
	AddToRecord func(*apipb.RecordEntry)

	joined func() (*member.Member, error)
	log    *zap.Logger

	failures throttle.Counter
	// Attempts from a user's usual place have their own gates, so that strangers cannot delay them.
	usual, strange gates
	outbox         outbox
	summary        summary
	providers      providers
	activity       activity
	wrongCodes     wrongCodes
	ownKey         ownKey
	recording      chan struct{} // a lock, held by Record

	mu        sync.Mutex
	usedSteps map[string]uint64 // by user: the latest TOTP step that was used without quorum; guarded by mu
}

// gates bound the CPU time, memory and connections that sign-ins use.
type gates struct{ hashing, directory *throttle.Gate }

func newGates() gates { return gates{throttle.NewGate(1, 32), throttle.NewGate(8, 32)} }

// New returns the service of a node. joined returns the node's membership, or nil.
func New(joined func() (*member.Member, error), log *zap.Logger) *Service {
	return &Service{
		RecheckEvery: time.Minute, OutageGrace: time.Hour, joined: joined, log: log, usual: newGates(), strange: newGates(),
		outbox: outbox{wake: make(chan struct{}, 1)}, summary: summary{wake: make(chan struct{}, 1)}, usedSteps: map[string]uint64{},
		recording: make(chan struct{}, 1),
	}
}

// Run does the background work of a membership until that ends.
func (s *Service) Run(m *member.Member) {
	var all sync.WaitGroup
	all.Go(func() { s.sendReports(m) })
	all.Go(func() { s.recordFailures(m) })
	all.Go(func() { s.recordPeriodically(m) })
	s.recheckDirectories(m)
	all.Wait()
}

func (s *Service) member() (*member.Member, error) {
	m, err := s.joined()
	if m == nil && err == nil {
		err = catalog.ServerInNoCluster.Err()
	}
	return m, err
}

// Origin is where an attempt comes from.
type Origin struct {
	Address string // host:port
	Browser string // the random ID in a browser's cookie, or empty
}

// Attempt is what a user has typed.
type Attempt struct {
	Origin
	Name, Password string
	Code           string // of the second factor
	// NewKey is the TOTP key to which Code belongs, if the user sets up a second factor.
	NewKey string
	// User and Stamp replace Password in the second step of a sign-in. They are from the Result of the first step, and
	// the caller must have protected them against forgery.
	User  string
	Stamp []byte
}

// Result identifies the account whose password was right.
type Result struct {
	User  string
	Stamp []byte
	// NeedsCode means that the user is not signed in yet: repeat the attempt with a code.
	NeedsCode bool
	// NeedsEnrolment means that the user is not signed in yet: repeat the attempt with a new key and its code.
	NeedsEnrolment bool
	// RecoveryCodes belong to the second factor that the attempt has set up.
	RecoveryCodes []string
	// Provisional means that the user lacks a second factor that cannot be set up without quorum. The sign-in is valid only
	// until the quorum is back.
	Provisional bool
}

// SignedIn reports whether the sign-in is complete.
func (r Result) SignedIn() bool { return !r.NeedsCode && !r.NeedsEnrolment }

// SignIn authenticates a local user, or a user of an LDAP directory.
func (s *Service) SignIn(ctx context.Context, a Attempt) (Result, error) {
	m, err := s.member()
	if err != nil {
		return Result{}, err
	}
	if len(a.Name) > maxName || len(a.Code) > maxName || len(a.Password) > credential.MaxPasswordBytes {
		return Result{}, ErrWrong
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	earliestFailure := time.After(failureTime)
	t := &trial{Attempt: a, service: s, m: m, login: parseLogin(a.Name)}
	t.load()
	if !t.reserve(t.limits()...) {
		s.summary.add(t.knownName(), a.Address)
		return Result{}, ErrTooMany
	}
	res, err := t.run(ctx)
	s.recordAttempt(t, byPassword, res, err)
	if t.settle(err) {
		select {
		case <-earliestFailure:
		case <-ctx.Done():
		}
	}
	if err == nil && res.SignedIn() {
		s.log.Info("a user signed in", zap.String("user", res.User), zap.String("from", a.Address))
	}
	return res, err
}

// NewStamp returns the stamp of a new account.
func NewStamp() []byte {
	stamp := make([]byte, cluster.StampSize)
	rand.Read(stamp)
	return stamp
}

// HashPassword hashes a new password, within the limits for concurrent checks.
func (s *Service) HashPassword(ctx context.Context, password string) (hash string, err error) {
	if !s.usual.hashing.Do(ctx, func() { hash = credential.HashPassword(password) }) {
		return "", ErrBusy
	}
	return hash, nil
}

// ConfirmPassword checks the password of a user who is signed in, and returns a copy of the account.
// Wrong passwords are limited too, because the session may have been stolen.
func (s *Service) ConfirmPassword(ctx context.Context, m *member.Member, user, password string) (*pb.Account, error) {
	t := &trial{Password: password, service: s, m: m, place: "session"}
	var directory *pb.UserDirectory
	m.DB.View(func(state *pb.State) {
		t.account = proto.CloneOf(state.Accounts[user])
		directory = proto.CloneOf(state.UserDirectories[t.account.GetDirectory()])
	})
	if len(password) > credential.MaxPasswordBytes {
		return nil, ErrWrong
	}
	if !t.reserve(sessionLimit(user)) {
		return nil, ErrTooMany
	}
	var err error
	if directory.GetLdap() != nil {
		err = t.confirmInDirectory(ctx, directory)
	} else {
		err = t.checkLocalPassword(ctx)
	}
	t.settle(err)
	return t.account, err
}

// ConfirmCode checks a code of a user who is signed in, and is about to replace or remove the second factor.
func (s *Service) ConfirmCode(ctx context.Context, m *member.Member, account *pb.Account, code string) error {
	t := &trial{Code: code, service: s, m: m, account: account}
	if !t.reserve(sessionLimit(account.Name)) {
		return ErrTooMany
	}
	err := t.checkCode(ctx, &pb.AccountSignIn{})
	t.settle(err)
	return err
}

func sessionLimit(user string) throttle.Limit {
	return throttle.Limit{Key: throttle.KeyOf("session", user), Failures: maxUserFailures}
}
