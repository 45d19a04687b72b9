package signin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode"

	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/internal/signin/ldap"
	"quorate/cluster/internal/signin/throttle"
	"quorate/cluster/member"
	"quorate/cluster/names"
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
// password.
func (t *trial) askDirectories(ctx context.Context, current bool) (res Result, err error) {
	failure := ErrWrong
	for _, d := range t.directories {
		var account *pb.Account
		if !t.gates().directory.Do(ctx, func() { account, err = t.askDirectory(ctx, d) }) {
			return Result{}, ErrBusy
		}
		switch {
		case err == nil:
			return recordDirectoryUser(ctx, t.m, d, account, current)
		case errors.Is(err, ldap.ErrPassword):
			return Result{}, failure
		case !errors.Is(err, ldap.ErrNoUser):
			t.service.log.Warn("cannot use a directory for a sign-in", zap.String("directory", d.Name), zap.Error(err))
			failure = ErrUnreachable
		}
	}
	return Result{}, failure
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
	if t.local != nil { // the password was meant for the local user, and must not leave the node
		return nil, ldap.ErrNoUser
	}
	t.found = AccountName(d.Name, u.Name)
	// A directory accepts several names and spellings for a user, so the failures also count for the entry.
	var place string
	t.m.DB.View(func(s *pb.State) {
		known := cluster.AccountNamed(s, t.found)
		place = t.usualPlace(func(hash []byte) bool { return known.GetSubject() == u.Subject && hasPlace(known, hash) })
	})
	if u.Disabled || !t.reserve(throttle.Limit{Key: throttle.KeyOf("entry", d.Name, u.Subject, place), Failures: maxUserFailures}) {
		return nil, ldap.ErrPassword
	}
	groups, err := conn.GroupsOf(u)
	if err == nil {
		err = conn.CheckPassword(u, t.Password)
	}
	return &pb.Account{Name: t.found, Subject: u.Subject, Groups: groups, Places: t.placeHashes()}, err
}

// recordDirectoryUser signs in a user whom a directory has authenticated. a has all groups of the user.
func recordDirectoryUser(ctx context.Context, m *member.Member, d *pb.UserDirectory, a *pb.Account, current bool) (res Result, err error) {
	invisible := func(r rune) bool { return !unicode.IsPrint(r) }
	if len(a.Name) > maxName || len(a.Subject) > 4*maxName || strings.HasSuffix(a.Name, `\`) || strings.ContainsFunc(a.Name, invisible) {
		return res, fmt.Errorf("the name %.80q is empty, is too long or has invisible characters: change it in the directory", a.Name)
	}
	a.Groups = cluster.MappedGroups(d, a.Groups)
	hadRole := false // the sign-in of such a user is recorded, so that the user's other sessions end
	m.DB.View(func(s *pb.State) { hadRole = len(cluster.AccountNamed(s, a.Name).GetGroups()) > 0 })
	if len(a.Groups) == 0 && !hadRole {
		return res, ErrNoRole
	}
	if !current {
		return res, ErrNoQuorum
	}
	a.Directory, a.Stamp = d.Name, NewStamp()
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_AccountSignIn{AccountSignIn: &pb.AccountSignIn{Account: a}}}); err != nil {
		return res, err
	}
	m.DB.View(func(s *pb.State) {
		if stored := cluster.AccountNamed(s, a.Name); stored.GetSubject() == a.Subject && len(stored.Groups) > 0 {
			res = Result{User: stored.Name, Stamp: stored.Stamp}
		} else {
			err = ErrNoRole
		}
	})
	return res, err
}
