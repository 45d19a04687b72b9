package cluster

import (
	"bytes"
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// maxAdministrators limits the number of user certificates in the database.
const maxAdministrators = 1000

// administratorAdd records a user certificate: a new user's, an additional one, or a renewal.
func (d *Database) administratorAdd(c *pb.Command, k *pb.AdministratorAdd) *pb.Result {
	t, a := d.trust(), k.Administrator
	if a == nil || len(a.Certificate) == 0 {
		return refuse(pb.Code_CODE_INVALID, catalog.UserWithoutCertificate.With())
	}
	if err := CheckLabel(d.s, catalog.NounUser.With(), a.User); err != nil && d.s.Accounts[a.User] == nil {
		return refuse(pb.Code_CODE_INVALID, message.OfError(err))
	}
	if certificateOf(t, a.Certificate) != nil {
		return ok()
	}
	if len(k.Renews) > 0 {
		role, err := RoleOfUser(d.s, a.User, k.Renews)
		if err != nil {
			return refuse(pb.Code_CODE_REFUSED, message.OfError(err))
		}
		old := certificateOf(t, k.Renews)
		a.Role = role
		a.Grants = cloneGrants(old.GetGrants())
		a.AccountStamp = old.GetAccountStamp()
	} else if res := d.checkUserRole(c, a); res != nil {
		return res
	}
	if len(a.AccountStamp) > 0 {
		d.dropOldestLogins(a.User)
	}
	d.dropExpiredCertificates(c, k)
	if len(t.Administrators) >= maxAdministrators && listsUsers(t) {
		t.Administrators = slices.DeleteFunc(t.Administrators, func(b *pb.Administrator) bool { return b.RevokedMs != 0 })
	}
	if len(t.Administrators) >= maxAdministrators {
		return refuse(pb.Code_CODE_REFUSED, catalog.TooManyCertificates.With(len(t.Administrators)))
	}
	a.SinceMs = c.AtMs
	t.Administrators = append(t.Administrators, a)
	if len(k.Renews) > 0 {
		d.event(c, a.User, catalog.AdministratorRenewed.With(a.User))
		return ok()
	}
	if len(a.AccountStamp) > 0 { // a script may log in often, and must not fill the event log
		return ok()
	}
	d.event(c, a.User, catalog.AdministratorAdded.With(a.User))
	return ok()
}

// dropExpiredCertificates removes those of a user who is added again, perhaps with another role. The proposer's clock may be wrong,
// so those of other users stay until the list is full.
func (d *Database) dropExpiredCertificates(c *pb.Command, k *pb.AdministratorAdd) {
	t := d.trust()
	ofAllUsers := FormatOf(d.s) < clockFormat || len(t.Administrators) >= maxAdministrators
	t.Administrators = slices.DeleteFunc(t.Administrators, func(a *pb.Administrator) bool {
		addedAgain := a.User == k.Administrator.User && len(k.Renews) == 0
		return a.UntilMs < c.AtMs && (ofAllUsers || addedAgain)
	})
}

// checkUserRole refuses an invalid role, or one that differs from the role in the user's other certificates:
// a demoted administrator would otherwise keep access through them.
func (d *Database) checkUserRole(c *pb.Command, a *pb.Administrator) *pb.Result {
	if err := CanHaveRole(d.s, a.Role); err != nil {
		return refuse(pb.Code_CODE_REFUSED, message.OfError(err))
	}
	account := AccountNamed(d.s, a.User)
	switch {
	case len(a.AccountStamp) > 0 && !bytes.Equal(account.GetStamp(), a.AccountStamp):
		return refuse(pb.Code_CODE_REFUSED, catalog.UserChangedTryAgain.With(a.User))
	case len(a.AccountStamp) > 0:
		return nil
	case account != nil:
		return refuse(pb.Code_CODE_REFUSED, catalog.UserHasPassword.With(account.Name))
	}
	if a.Grants = withGrants(nil, a.Grants); len(a.Grants) > maxGrants {
		return refuseTooManyGrants(a.User)
	}
	for _, b := range d.trust().Administrators {
		same := b.Role == a.Role && grantsInclude(a.Grants, b.Grants) && grantsInclude(b.Grants, a.Grants)
		if b.User == a.User && !same && b.RevokedMs == 0 && b.UntilMs >= c.AtMs {
			return refuse(pb.Code_CODE_REFUSED, catalog.UserHasOtherRole.With(a.User, GrantsText(CertificateGrants(b))))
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
		return refuse(pb.Code_CODE_NOT_FOUND, catalog.NoSuchCertificate.With(k.User))
	}
	d.event(c, k.User, catalog.AdministratorRemoved.With(k.User))
	return &pb.Result{Number: gone}
}
