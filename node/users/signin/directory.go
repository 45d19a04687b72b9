package signin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/names"
	"quorate/internal/catalog"
	"quorate/node/users/signin/ldap"
	"quorate/node/users/signin/throttle"
)

// AccountName returns the name that a user of a directory has in the cluster. No other name of a user can
// contain a backslash, and the names of directories differ, so nobody gets the name of another source's user.
func AccountName(directory, user string) string { return directory + `\` + names.Clean(user) }

// FindUser looks up a name, as a user would type it, in one directory.
func FindUser(conn *ldap.Conn, d *pb.UserDirectory, typed string) (*ldap.User, error) {
	l := parseLogin(typed)
	if !l.unqualified() && !l.belongsTo(d) {
		l.user = ""
	}
	return conn.FindUser(l.user, l.principal)
}

// FindGroup looks up a group, whose name may be written as DOMAIN\GROUP.
func FindGroup(conn *ldap.Conn, d *pb.UserDirectory, typed string) (id, name string, err error) {
	if l := parseLogin(typed); l.belongsTo(d) {
		typed = l.user
	}
	return conn.FindGroup(typed)
}

// askDirectories signs the user in with the first directory that has the name. Only that directory gets the
// password. A directory that cannot say whether it has the name ends the search, since the password may be its user's.
func (t *trial) askDirectories(ctx context.Context, current bool) (res Result, err error) {
	for _, d := range t.directories {
		var account *pb.Account
		if !t.gates().directory.Do(ctx, func() { account, err = t.askDirectory(ctx, d) }) {
			return Result{}, ErrBusy
		}
		if err == nil {
			return t.finishInDirectory(ctx, d, account, current)
		}
		if !errors.Is(err, ldap.ErrNoUser) {
			return Result{}, t.directoryFailure(d, err)
		}
	}
	return Result{}, ErrWrong
}

// directoryFailure logs the reason of a failure, and returns what the user may know of it.
func (t *trial) directoryFailure(d *pb.UserDirectory, err error) error {
	if !errors.Is(err, ldap.ErrPassword) && !errors.Is(err, ldap.ErrAmbiguous) {
		t.service.log.Warn("cannot use a directory for a sign-in", zap.String("directory", d.Name), zap.Error(err))
		return ErrUnreachable
	}
	t.service.log.Info("a directory refused a sign-in", zap.String("directory", d.Name), zap.String("user", t.knownName()), zap.Error(err))
	switch {
	case errors.Is(err, ldap.ErrPasswordExpired):
		return ErrPasswordExpired
	case errors.Is(err, ldap.ErrRestricted):
		return ErrRestricted
	}
	return ErrWrong
}

// confirmInDirectory checks the password of a directory's user who is signed in.
func (t *trial) confirmInDirectory(ctx context.Context, d *pb.UserDirectory) (err error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	if !t.gates().directory.Do(ctx, func() { err = bindAgain(ctx, d, t.account, t.Password) }) {
		return ErrBusy
	}
	if err != nil {
		return t.directoryFailure(d, err)
	}
	return nil
}

func bindAgain(ctx context.Context, d *pb.UserDirectory, a *pb.Account, password string) error {
	conn, err := ldap.Connect(ctx, d)
	if err != nil {
		return err
	}
	defer conn.Close()
	u, err := conn.FindAgain(strings.TrimPrefix(a.Name, d.Name+`\`), a.Subject)
	if err != nil {
		return err
	}
	return conn.CheckPassword(u, password)
}

func (t *trial) askDirectory(ctx context.Context, d *pb.UserDirectory) (*pb.Account, error) {
	conn, err := ldap.Connect(ctx, d)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	u, err := FindUser(conn, d, t.Name)
	if err != nil {
		return nil, err
	}
	if t.account != nil { // the password was meant for the local user, and must not leave the node
		return nil, ldap.ErrNoUser
	}
	t.found = AccountName(d.Name, u.Name)
	// A directory accepts several names and spellings for a user, so the failures also count for the entry.
	var place string
	t.m.DB.View(func(s *pb.State) {
		known := cluster.AccountNamed(s, t.found)
		place = t.usualPlace(func(hash []byte) bool { return known.GetSubject() == u.Subject && hasPlace(known, hash) })
	})
	if u.Disabled {
		return nil, catalog.AccountDisabled.Err(ldap.ErrPassword)
	}
	if !t.reserve(throttle.Limit{Key: throttle.KeyOf("entry", d.Name, u.Subject, place), Failures: maxUserFailures}) {
		return nil, catalog.PasswordNotSent.Err(ldap.ErrPassword)
	}
	groups, err := conn.GroupsOf(u)
	if err == nil {
		err = conn.CheckPassword(u, t.Password)
	}
	return &pb.Account{Name: t.found, Subject: u.Subject, Groups: groups, Places: t.placeHashes()}, err
}

// finishInDirectory signs in a user whom a directory has authenticated. a has all groups of the user.
func (t *trial) finishInDirectory(ctx context.Context, d *pb.UserDirectory, a *pb.Account, current bool) (res Result, err error) {
	invisible := func(r rune) bool { return !unicode.IsPrint(r) }
	if len(a.Name) > maxName || len(a.Subject) > 4*maxName || strings.HasSuffix(a.Name, `\`) || strings.ContainsFunc(a.Name, invisible) {
		return res, catalog.DirectoryNameInvalid.Err(fmt.Sprintf("%.80q", a.Name))
	}
	a.Groups = cluster.MappedGroups(d, a.Groups)
	hadRole := false // the sign-in of such a user is recorded, so that the user's other sessions end
	record := &pb.AccountSignIn{Account: a}
	t.m.DB.View(func(s *pb.State) {
		known := cluster.AccountNamed(s, a.Name)
		hadRole = len(known.GetGroups()) > 0
		record.NeedsCode = t.asksSecondFactor(s, known, cluster.GroupGrants(d, a.Groups))
	})
	if len(a.Groups) == 0 && !hadRole {
		return res, ErrNoRole
	}
	if !current {
		return res, ErrNoQuorum
	}
	a.Directory, a.Stamp = d.Name, NewStamp()
	if _, err := t.m.Propose(ctx, &pb.Command{Kind: &pb.Command_AccountSignIn{AccountSignIn: record}}); err != nil {
		return res, err
	}
	incomplete := false
	t.m.DB.View(func(s *pb.State) {
		t.account = proto.CloneOf(cluster.AccountNamed(s, a.Name)) // a renamed user has brought a second factor along
		incomplete = t.asksSecondFactor(s, t.account, cluster.GroupGrants(s.UserDirectories[d.Name], a.Groups))
	})
	switch {
	case t.account.GetSubject() != a.Subject || len(t.account.Groups) == 0:
		return res, ErrNoRole
	case incomplete:
		return t.finish(ctx, current)
	}
	return Result{User: t.account.Name, Stamp: t.account.Stamp}, nil
}

// asksSecondFactor reports whether the cluster checks a second factor of a directory's user, whose account may be nil.
func (t *trial) asksSecondFactor(s *pb.State, a *pb.Account, grants []*pb.Grant) bool {
	return !t.multiFactor && (a.GetSecondFactor() != nil || cluster.NeedsSecondFactor(s, grants))
}
