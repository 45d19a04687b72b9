package cluster

import (
	"bytes"
	"slices"

	pb "quorate/cluster/clusterpb"
)

// maxAdministrators limits the number of user certificates in the database.
const maxAdministrators = 1000

// administratorAdd records a user certificate: a new user's, an additional one, or a renewal.
func (d *Database) administratorAdd(c *pb.Command, k *pb.AdministratorAdd) *pb.Result {
	t, a := d.trust(), k.Administrator
	if a == nil || len(a.Certificate) == 0 {
		return refuse(pb.Code_CODE_INVALID, "the command to add a user has no certificate")
	}
	if err := CheckLabel(d.s, "user", a.User); err != nil && d.s.Accounts[a.User] == nil {
		return refuse(pb.Code_CODE_INVALID, "%v", err)
	}
	if certificateOf(t, a.Certificate) != nil {
		return ok()
	}
	if len(k.Renews) > 0 {
		role, err := RoleOfUser(d.s, a.User, k.Renews)
		if err != nil {
			return refuse(pb.Code_CODE_REFUSED, "%v", err)
		}
		old := certificateOf(t, k.Renews)
		a.Role, a.Grants, a.AccountStamp = role, cloneGrants(old.GetGrants()), old.GetAccountStamp()
	} else if res := d.checkUserRole(c, a); res != nil {
		return res
	}
	if len(a.AccountStamp) > 0 {
		d.dropOldestLogins(a.User)
	}
	t.Administrators = slices.DeleteFunc(t.Administrators, func(b *pb.Administrator) bool { return b.UntilMs < c.AtMs })
	if len(t.Administrators) >= maxAdministrators && listsUsers(t) {
		t.Administrators = slices.DeleteFunc(t.Administrators, func(b *pb.Administrator) bool { return b.RevokedMs != 0 })
	}
	if len(t.Administrators) >= maxAdministrators {
		return refuse(pb.Code_CODE_REFUSED, "%d certificates of users are valid, which is the limit: revoke some with `clusterctl user revoke`",
			len(t.Administrators))
	}
	a.SinceMs = c.AtMs
	t.Administrators = append(t.Administrators, a)
	if len(k.Renews) > 0 {
		d.event(c, Info, "administrator-renewed", a.User, "%s renewed the certificate for remote access to the cluster", a.User)
		return ok()
	}
	if len(a.AccountStamp) > 0 { // a script may log in often, and must not fill the event log
		return ok()
	}
	d.event(c, Info, "administrator-added", a.User, "%s got a certificate for remote access to the cluster", a.User)
	return ok()
}

// checkUserRole refuses an invalid role, or one that differs from the role in the user's other certificates:
// a demoted administrator would otherwise keep access through them.
func (d *Database) checkUserRole(c *pb.Command, a *pb.Administrator) *pb.Result {
	if err := CanHaveRole(d.s, a.Role); err != nil {
		return refuse(pb.Code_CODE_REFUSED, "%v", err)
	}
	account := AccountNamed(d.s, a.User)
	switch {
	case len(a.AccountStamp) > 0 && !bytes.Equal(account.GetStamp(), a.AccountStamp):
		return refuse(pb.Code_CODE_REFUSED, "the user %s was changed during the sign-in: try again", a.User)
	case len(a.AccountStamp) > 0:
		return nil
	case account != nil:
		return refuse(pb.Code_CODE_REFUSED, "%s signs in with a password, and gets an access file with `clusterctl login`: "+
			"choose another name", account.Name)
	}
	if a.Grants = withGrants(nil, a.Grants); len(a.Grants) > maxGrants {
		return refuseTooManyGrants(a.User)
	}
	for _, b := range d.trust().Administrators {
		same := b.Role == a.Role && grantsInclude(a.Grants, b.Grants) && grantsInclude(b.Grants, a.Grants)
		if b.User == a.User && !same && b.RevokedMs == 0 && b.UntilMs >= c.AtMs {
			return refuse(pb.Code_CODE_REFUSED, "%s has the role %s: to give the user another one, revoke that first with `clusterctl user revoke`",
				a.User, GrantsText(CertificateGrants(b)))
		}
	}
	return nil
}

// maxLogins limits the certificates that one account has from `clusterctl login`, so that no user can fill the
// list of all certificates.
const maxLogins = 10

// dropOldestLogins makes space for another certificate of an account.
func (d *Database) dropOldestLogins(user string) {
	t, excess := d.trust(), 1-maxLogins
	isLogin := func(a *pb.Administrator) bool { return a.User == user && len(a.AccountStamp) > 0 }
	for _, a := range t.Administrators {
		if isLogin(a) {
			excess++
		}
	}
	t.Administrators = slices.DeleteFunc(t.Administrators, func(a *pb.Administrator) bool {
		if !isLogin(a) {
			return false
		}
		excess--
		return excess >= 0
	})
}

func (d *Database) administratorRemove(c *pb.Command, k *pb.AdministratorRemove) *pb.Result {
	t, gone := d.trust(), uint64(0)
	if account := AccountNamed(d.s, k.User); account != nil {
		// Otherwise the user would get another certificate with the password.
		before := len(t.Administrators)
		d.accountSet(c, &pb.AccountSet{Name: account.Name, ByRoot: true, Disabled: new(true)})
		return &pb.Result{Number: uint64(before - len(t.Administrators))}
	}
	for _, a := range t.Administrators {
		if a.User == k.User && a.RevokedMs == 0 {
			a.RevokedMs = max(c.AtMs, 1)
			gone++
		}
	}
	if FormatOf(d.s) < MachineFormat { // older nodes do not know revoked certificates in the list
		t.Administrators = slices.DeleteFunc(t.Administrators, func(a *pb.Administrator) bool { return a.RevokedMs != 0 })
	}
	if gone == 0 {
		return refuse(pb.Code_CODE_NOT_FOUND, "%q has no valid certificate on record: see `clusterctl user list`", k.User)
	}
	d.event(c, Info, "administrator-removed", k.User, "the certificates of %s were revoked", k.User)
	return &pb.Result{Number: gone}
}
