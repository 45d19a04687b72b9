package cluster

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// Limits of directories.
const (
	maxUserDirectories = 8
	maxDirectoryGroups = 500
)

func (d *Database) userDirectorySet(c *pb.Command, k *pb.UserDirectorySet) *pb.Result {
	directory := proto.CloneOf(k.Directory)
	if (directory.GetLdap() == nil) == (directory.GetOidc() == nil) {
		return refuse(pb.Code_CODE_INVALID, catalog.DirectoryKindAmbiguous.With())
	}
	if err := CanHaveRole(d.s, pb.UserRole_USER_ROLE_NONE); err != nil {
		return refuse(pb.Code_CODE_REFUSED, message.OfError(err))
	}
	if !k.Add {
		old := d.s.UserDirectories[directory.Name]
		if old == nil {
			return notFound(catalog.NoSuchDirectory.With(directory.Name))
		}
		if FormatOf(d.s) >= SignInFormat && directory.Oidc.GetClientId() != old.Oidc.GetClientId() {
			// A provider may give each client other subjects, as Entra ID does (OpenID Connect Core 1.0, section 8).
			for _, a := range d.accountsOf(directory.Name) {
				a.SubjectOutdated = true
			}
		}
		directory.Groups = old.Groups
		d.s.UserDirectories[directory.Name] = directory
		d.event(c, directory.Name, catalog.DirectorySet.With(directory.Name))
		return ok()
	}
	if err := CheckNewLabel(d.s, catalog.NounDirectory.With(), directory.Name, maps.Keys(d.s.UserDirectories)); err != nil {
		return refuse(pb.Code_CODE_INVALID, message.OfError(err))
	}
	if len(d.s.UserDirectories) >= maxUserDirectories {
		return refuse(pb.Code_CODE_REFUSED, catalog.TooManyDirectories.With(maxUserDirectories))
	}
	if d.s.UserDirectories == nil {
		d.s.UserDirectories = map[string]*pb.UserDirectory{}
	}
	d.s.UserDirectories[directory.Name] = directory
	d.event(c, directory.Name, catalog.DirectoryAdded.With(directory.Name))
	return ok()
}

func (d *Database) userDirectoryRemove(c *pb.Command, k *pb.UserDirectoryRemove) *pb.Result {
	directory := UserDirectoryNamed(d.s, k.Name)
	if directory == nil {
		return notFound(catalog.NoSuchDirectory.With(k.Name))
	}
	for _, a := range d.accountsOf(directory.Name) {
		d.deleteAccount(a)
	}
	delete(d.s.UserDirectories, directory.Name)
	d.event(c, directory.Name, catalog.DirectoryRemoved.With(directory.Name))
	return ok()
}

func (d *Database) accountsOf(directory string) []*pb.Account {
	return d.accountsWhere(func(a *pb.Account) bool { return a.Directory == directory })
}

func (d *Database) userDirectoryGrant(c *pb.Command, k *pb.UserDirectoryGrant) *pb.Result {
	old := d.s.UserDirectories[k.Directory]
	if old == nil {
		return notFound(catalog.NoSuchDirectory.With(k.Directory))
	}
	if k.Group.GetId() == "" {
		return refuse(pb.Code_CODE_INVALID, catalog.GrantWithoutGroup.With())
	}
	directory, group := proto.CloneOf(old), &pb.DirectoryGroup{Id: k.Group.Id, Name: k.Group.Name}
	if at := slices.IndexFunc(directory.Groups, func(g *pb.DirectoryGroup) bool { return g.Id == group.Id }); at >= 0 {
		group.Grants = directory.Groups[at].Grants
		directory.Groups = slices.Delete(directory.Groups, at, at+1)
	}
	if group.Grants = withGrants(group.Grants, k.Group.Grants); len(group.Grants) > 0 {
		directory.Groups = append(directory.Groups, group)
	}
	if len(group.Grants) > maxGrants {
		return refuseTooManyGrants(group.Name)
	}
	if len(directory.Groups) > maxDirectoryGroups {
		return refuse(pb.Code_CODE_REFUSED, catalog.TooManyDirectoryGroups.With(maxDirectoryGroups, old.Name))
	}
	slices.SortFunc(directory.Groups, func(a, b *pb.DirectoryGroup) int { return cmp.Compare(a.Id, b.Id) })
	d.s.UserDirectories[directory.Name] = directory
	for _, a := range d.accountsOf(directory.Name) {
		if mustSignInAgain(d.s, a, GroupGrants(old, a.Groups), GroupGrants(directory, a.Groups)) {
			d.signOut(a, nil)
		}
		a.Groups = MappedGroups(directory, a.Groups)
	}
	d.event(c, directory.Name, catalog.DirectorySetRole.With(group.Name, directory.Name, GrantsText(group.Grants)))
	return ok()
}

// directorySignIn creates or updates the account of a user whom a directory has authenticated. It returns nil
// unless it refuses the sign-in.
func (d *Database) directorySignIn(c *pb.Command, in *pb.Account) *pb.Result {
	directory := d.s.UserDirectories[in.Directory]
	if directory == nil {
		return notFound(catalog.NoSuchDirectory.With(in.Directory))
	}
	a := AccountNamed(d.s, in.Name)
	same := d.accountsWhere(func(a *pb.Account) bool { return a.Directory == in.Directory && a.Subject == in.Subject })
	if a.GetSubjectOutdated() && len(same) == 0 { // the name is all that identifies the user across client IDs
		same = []*pb.Account{a}
	} else if a != nil && a.Subject != in.Subject { // users of some providers can choose their names
		return refuse(pb.Code_CODE_REFUSED, catalog.NameOfOtherDirectoryUser.With(a.Name))
	}
	if len(same) > 0 && same[0].Disabled {
		return refuse(pb.Code_CODE_REFUSED, catalog.UserDisabled.With(same[0].Name))
	}
	if a != nil {
		if a.Subject != in.Subject {
			d.signOut(a, nil)
		}
		a.Subject = in.Subject
		a.SubjectOutdated = false
		d.setGroups(a, in.Groups)
		return nil
	}
	a = &pb.Account{Name: in.Name, Stamp: in.Stamp, Directory: in.Directory, Subject: in.Subject, Groups: MappedGroups(directory, in.Groups)}
	if len(same) > 0 { // the user was renamed
		a.SecondFactor = same[0].SecondFactor
		a.WrongCodes = same[0].WrongCodes
		d.deleteAccount(same[0])
	}
	if all := d.accountsWhere(func(a *pb.Account) bool { return a.Directory != "" && !a.Disabled }); len(all) >= maxAccounts {
		d.deleteAccount(slices.MinFunc(all, compareForEviction))
	}
	d.storeAccount(c, a)
	return nil
}

// compareForEviction puts the accounts with a second factor last, because a password alone would then set up another.
func compareForEviction(a, b *pb.Account) int {
	switch {
	case a.SecondFactor == nil && b.SecondFactor != nil:
		return -1
	case a.SecondFactor != nil && b.SecondFactor == nil:
		return 1
	}
	return cmp.Compare(a.SignedInMs, b.SignedInMs)
}

// setGroups records the groups of a directory's user, and signs the user out if the new roles demand that.
func (d *Database) setGroups(a *pb.Account, groups []string) (signedOut bool) {
	before := AccountGrants(d.s, a)
	a.Groups = MappedGroups(d.s.UserDirectories[a.Directory], groups)
	if !mustSignInAgain(d.s, a, before, AccountGrants(d.s, a)) {
		return false
	}
	d.signOut(a, nil)
	return true
}

func (d *Database) accountRecheck(c *pb.Command, k *pb.AccountRecheck) *pb.Result {
	a := d.s.Accounts[k.Name]
	if a.GetDirectory() == "" || !bytes.Equal(a.Stamp, k.Stamp) {
		return refuse(pb.Code_CODE_STALE, catalog.UserChangedSinceCheck.With(k.Name))
	}
	before := AccountGrants(d.s, a)
	if d.setGroups(a, k.Groups) {
		reason := catalog.UserLeftGroup.With()
		if grantsInclude(AccountGrants(d.s, a), before) {
			reason = catalog.NewRoleNeedsSecondFactor.With()
		}
		d.event(c, a.Name, catalog.UserSignedOut.With(a.Name, cmp.Or(k.CodedReason.Text(k.Reason), reason)))
	}
	return ok()
}
