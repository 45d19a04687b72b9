package cluster

import (
	"bytes"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/resources"
)

const (
	// maxAccounts limits the local users, and separately the recorded users of directories.
	maxAccounts = 1000
	// maxPlaces is the number of browsers and addresses that an account remembers.
	maxPlaces = 16
)

// applyAccount applies commands about users who sign in, and their directories.
func (d *Database) applyAccount(c *pb.Command) *pb.Result {
	switch k := c.Kind.(type) {
	case *pb.Command_AccountAdd:
		return d.accountAdd(c, k.AccountAdd)
	case *pb.Command_AccountSet:
		return d.accountSet(c, k.AccountSet)
	case *pb.Command_AccountRemove:
		return d.accountRemove(c, k.AccountRemove)
	case *pb.Command_AccountSignIn:
		return d.accountSignIn(c, k.AccountSignIn)
	case *pb.Command_AccountRecheck:
		return d.accountRecheck(c, k.AccountRecheck)
	case *pb.Command_AccountWrongCodes:
		return d.accountWrongCodes(c, k.AccountWrongCodes)
	case *pb.Command_UserDirectorySet:
		return d.userDirectorySet(c, k.UserDirectorySet)
	case *pb.Command_UserDirectoryRemove:
		return d.userDirectoryRemove(c, k.UserDirectoryRemove)
	case *pb.Command_UserDirectoryGrant:
		return d.userDirectoryGrant(c, k.UserDirectoryGrant)
	}
	return nil
}

func (d *Database) accountAdd(c *pb.Command, k *pb.AccountAdd) *pb.Result {
	a := proto.CloneOf(k.Account)
	if len(a.GetStamp()) != StampSize || a.PasswordHash == "" || a.Directory != "" {
		return refuse(pb.Code_CODE_INVALID, catalog.AccountCommandIncomplete.With())
	}
	if err := CanHaveRole(d.s, pb.UserRole_USER_ROLE_NONE); err != nil {
		return refuse(pb.Code_CODE_REFUSED, message.OfError(err))
	}
	if !k.ByRoot && includeOwner(a.Grants) {
		return refuseOwner(a.Name)
	}
	if !k.ByRoot && !hasLocalAdministrator(d.s, "") {
		return refuseFirstAdministrator()
	}
	if err := CheckLabel(d.s, catalog.NounUser.With(), a.Name); err != nil {
		return refuse(pb.Code_CODE_INVALID, message.OfError(err))
	}
	if other := AccountNamed(d.s, a.Name); other != nil {
		return refuse(pb.Code_CODE_REFUSED, catalog.UserExists.With(other.Name))
	}
	for _, other := range d.trust().Administrators {
		if other.RevokedMs == 0 && resources.SameLabel(other.User, a.Name) {
			return refuse(pb.Code_CODE_REFUSED, catalog.UserHasAccessFile.With(other.User))
		}
	}
	if a.Grants = withGrants(nil, a.Grants); len(a.Grants) > maxGrants {
		return refuseTooManyGrants(a.Name)
	}
	if len(d.accountsWhere(func(a *pb.Account) bool { return a.Directory == "" })) >= maxAccounts {
		return refuse(pb.Code_CODE_REFUSED, catalog.TooManyUsers.With(maxAccounts))
	}
	d.storeAccount(c, a)
	d.event(c, a.Name, catalog.UserAdded.With(a.Name, GrantsText(a.Grants)))
	return ok()
}

func (d *Database) storeAccount(c *pb.Command, a *pb.Account) {
	if d.s.Accounts == nil {
		d.s.Accounts = map[string]*pb.Account{}
	}
	a.SinceMs = c.AtMs
	d.s.Accounts[a.Name] = a
}

// accountsWhere returns the accounts that match, sorted by name.
func (d *Database) accountsWhere(matches func(*pb.Account) bool) (out []*pb.Account) {
	for _, name := range slices.Sorted(maps.Keys(d.s.Accounts)) {
		if a := d.s.Accounts[name]; matches(a) {
			out = append(out, a)
		}
	}
	return out
}

func refuseFirstAdministrator() *pb.Result {
	return refuse(pb.Code_CODE_REFUSED, catalog.FirstAdministratorNeedsRoot.With())
}

func refuseOwner(name string) *pb.Result {
	return refuse(pb.Code_CODE_REFUSED, catalog.OwnerNeedsRoot.With(name))
}

func refuseLastAdministrator(name string) *pb.Result {
	return refuse(pb.Code_CODE_REFUSED, catalog.LastAdministrator.With(name))
}

func refuseTooManyGrants(name string) *pb.Result {
	return refuse(pb.Code_CODE_INVALID, catalog.TooManyTagRoles.With(name, maxGrants))
}

func refuseUnknownAccount(name string) *pb.Result {
	return refuse(pb.Code_CODE_NOT_FOUND, catalog.NoSuchAccount.With(name))
}

func (d *Database) accountSet(c *pb.Command, k *pb.AccountSet) *pb.Result {
	old := AccountNamed(d.s, k.Name)
	switch {
	case old == nil:
		return refuseUnknownAccount(k.Name)
	case len(k.IfStamp) > 0 && !bytes.Equal(k.IfStamp, old.Stamp):
		return refuse(pb.Code_CODE_REFUSED, catalog.UserChanged.With(old.Name))
	case old.Directory != "" && (len(k.Grants) > 0 || k.OnlyTheseGrants || k.PasswordHash != "" ||
		FormatOf(d.s) < SignInFormat && (k.SecondFactor != nil || k.RemoveSecondFactor)):
		return refuse(pb.Code_CODE_REFUSED, catalog.UserManagedInDirectory.With(old.Name, old.Directory))
	}
	a, changes := changedAccount(old, k)
	// Only a user who has just given the password names the stamp, and that user changes only credentials.
	byUser := len(k.IfStamp) > 0
	switch {
	case len(a.Grants) > maxGrants:
		return refuseTooManyGrants(a.Name)
	case !k.ByRoot && !byUser && (includeOwner(old.Grants) || includeOwner(a.Grants)):
		return refuseOwner(a.Name)
	case k.ByRoot || hasLocalAdministrator(d.s, a.Name) || isLocalAdministrator(a) == isLocalAdministrator(old):
	case isLocalAdministrator(old):
		return refuseLastAdministrator(a.Name)
	default:
		return refuseFirstAdministrator()
	}
	if len(changes) == 0 {
		return ok()
	}
	d.s.Accounts[a.Name] = a
	if a.Disabled || a.PasswordHash != old.PasswordHash || !proto.Equal(a.SecondFactor, old.SecondFactor) ||
		mustSignInAgain(d.s, a, old.Grants, a.Grants) {
		d.signOut(a, k.KeepCertificate)
	}
	d.event(c, a.Name, catalog.UserSet.With(a.Name, message.Join(changes, ", and ")))
	return ok()
}

// changedAccount returns a changed copy of an account, and a description of each change.
func changedAccount(old *pb.Account, k *pb.AccountSet) (a *pb.Account, changes []message.Text) {
	a = proto.CloneOf(old)
	if k.OnlyTheseGrants {
		a.Grants = nil
	}
	if a.Grants = withGrants(a.Grants, k.Grants); GrantsText(a.Grants).String() != GrantsText(old.Grants).String() {
		changes = append(changes, catalog.ChangeOfRole.With(GrantsText(a.Grants)))
	}
	if k.PasswordHash != "" {
		a.PasswordHash, changes = k.PasswordHash, append(changes, catalog.ChangeOfPassword.With())
	}
	if k.SecondFactor != nil {
		a.SecondFactor, changes = proto.CloneOf(k.SecondFactor), append(changes, catalog.ChangeOfSecondFactor.With())
	} else if k.RemoveSecondFactor && a.SecondFactor != nil {
		a.SecondFactor, changes = nil, append(changes, catalog.RemovalOfSecondFactor.With())
	}
	if k.Unlock && a.WrongCodes > 0 {
		changes = append(changes, catalog.ChangeUnlocked.With())
	}
	if k.Unlock || k.SecondFactor != nil || k.RemoveSecondFactor {
		a.WrongCodes = 0
	}
	if k.Disabled != nil && *k.Disabled != a.Disabled {
		a.Disabled = *k.Disabled
		change := catalog.ChangeEnabled.With()
		if a.Disabled {
			change = catalog.ChangeDisabled.With()
		}
		changes = append(changes, change)
	}
	return a, changes
}

// signOut ends the sessions of an account, and revokes its certificates except the one with the SHA-256 keep.
// A certificate that is not listed is revoked, because accounts exist only where listsUsers is true.
func (d *Database) signOut(a *pb.Account, keep []byte) {
	next, t := NextStamp(a.Stamp), d.trust()
	if kept := certificateOf(t, keep); kept != nil && bytes.Equal(kept.AccountStamp, a.Stamp) {
		kept.AccountStamp = next
	}
	t.Administrators = slices.DeleteFunc(t.Administrators, func(b *pb.Administrator) bool { return bytes.Equal(b.AccountStamp, a.Stamp) })
	a.Stamp = next
}

func (d *Database) deleteAccount(a *pb.Account) {
	d.signOut(a, nil)
	delete(d.s.Accounts, a.Name)
}

func (d *Database) accountRemove(c *pb.Command, k *pb.AccountRemove) *pb.Result {
	a := AccountNamed(d.s, k.Name)
	if a == nil {
		return refuseUnknownAccount(k.Name)
	}
	if !k.ByRoot && includeOwner(a.Grants) {
		return refuseOwner(a.Name)
	}
	if !k.ByRoot && isLocalAdministrator(a) && !hasLocalAdministrator(d.s, a.Name) {
		return refuseLastAdministrator(a.Name)
	}
	d.deleteAccount(a)
	d.event(c, a.Name, catalog.UserRemoved.With(a.Name))
	return ok()
}

func (d *Database) accountSignIn(c *pb.Command, k *pb.AccountSignIn) *pb.Result {
	in := k.Account
	if len(in.GetStamp()) != StampSize {
		return refuse(pb.Code_CODE_INVALID, catalog.SignInCommandIncomplete.With())
	}
	var res *pb.Result
	if in.Directory == "" {
		res = d.useCode(c, k)
	} else {
		res = d.directorySignIn(c, in)
	}
	if res != nil {
		return res
	}
	if k.NeedsCode {
		return ok()
	}
	a := AccountNamed(d.s, in.Name)
	a.SignedInMs = c.AtMs
	for _, place := range in.Places {
		a.Places = append(slices.DeleteFunc(a.Places, func(old []byte) bool { return bytes.Equal(old, place) }), place)
	}
	a.Places = a.Places[max(0, len(a.Places)-maxPlaces):]
	return ok()
}

// useCode uses up the one-time code of a sign-in. It returns nil unless it refuses the sign-in.
func (d *Database) useCode(c *pb.Command, k *pb.AccountSignIn) *pb.Result {
	a := d.s.Accounts[k.Account.Name]
	if a == nil || a.Disabled || !bytes.Equal(a.Stamp, k.Account.Stamp) {
		return refuse(pb.Code_CODE_STALE, catalog.UserChangedInSignIn.With(k.Account.Name))
	}
	factor := a.SecondFactor
	if factor == nil {
		return nil
	}
	at := slices.IndexFunc(factor.RecoveryCodes, func(hash []byte) bool { return bytes.Equal(hash, k.RecoveryCode) })
	switch {
	case at >= 0:
		factor.RecoveryCodes = slices.Delete(factor.RecoveryCodes, at, at+1)
		d.event(c, a.Name, catalog.RecoveryCodeUsed.With(a.Name, len(factor.RecoveryCodes)))
	case k.TotpStep > factor.UsedStep && a.WrongCodes < MaxWrongCodes:
		factor.UsedStep = k.TotpStep
	default:
		return refuse(pb.Code_CODE_REFUSED, catalog.CodeAlreadyUsed.With())
	}
	a.WrongCodes = 0
	return nil
}

func (d *Database) accountWrongCodes(c *pb.Command, k *pb.AccountWrongCodes) *pb.Result {
	a := d.s.Accounts[k.Name]
	if a.GetSecondFactor() == nil || !bytes.Equal(a.Stamp, k.Stamp) || a.WrongCodes >= MaxWrongCodes {
		return ok()
	}
	a.WrongCodes += min(k.Count, MaxWrongCodes-a.WrongCodes)
	if a.WrongCodes == MaxWrongCodes {
		d.event(c, a.Name, catalog.UserLocked.With(a.Name, MaxWrongCodes))
	}
	return ok()
}
