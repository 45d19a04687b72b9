package ldap

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// ErrNoUser means that no user has a name or an ID.
var ErrNoUser = errors.New("the directory has no such user")

// ErrAmbiguous means that several entries have a name.
var ErrAmbiguous = errors.New("several entries have the name")

// User is an entry of a person.
type User struct {
	Name string // the logon name, without a domain
	DN   string
	// Subject is the permanent ID: the SID in Active Directory, and else the entryUUID or the DN.
	Subject string
	// Disabled is also set for an account that has expired. It is not set for one that is locked after wrong
	// passwords, because a stranger can cause that.
	Disabled bool
	// ExpiryUnknown means that Active Directory has not sent accountExpires, as a global catalog does not.
	ExpiryUnknown bool

	entry *ldap.Entry
}

const personInActiveDirectory = "(objectCategory=person)(objectClass=user)"

func equals(attribute, value string) string {
	return "(" + attribute + "=" + ldap.EscapeFilter(value) + ")"
}

// FindUser returns the user with a logon name. principal is the whole text if the user has typed NAME@DOMAIN,
// and takes precedence. Either may be empty.
func (c *Conn) FindUser(name, principal string) (*User, error) {
	principalAttribute, nameAttribute := c.settings.UserAttribute, c.settings.UserAttribute
	if c.settings.ActiveDirectory {
		principalAttribute, nameAttribute = "userPrincipalName", "sAMAccountName"
	}
	if principal != "" {
		if u, err := c.findOne(equals(principalAttribute, principal)); !errors.Is(err, ErrNoUser) {
			return u, err
		}
	}
	if name == "" {
		return nil, ErrNoUser
	}
	return c.findOne(equals(nameAttribute, name))
}

// FindAgain returns the user who had a logon name and a subject when the user signed in.
func (c *Conn) FindAgain(name, subject string) (*User, error) {
	if c.settings.ActiveDirectory {
		return c.findOne(equals("objectSid", subject))
	}
	u, err := c.FindUser(name, "")
	if err == nil && u.Subject != subject {
		return nil, ErrNoUser
	}
	return u, err
}

func (c *Conn) findOne(filter string) (*User, error) {
	attributes := []string{c.settings.UserAttribute, "uid", "entryUUID", "gidNumber", "pwdAccountLockedTime", "nsAccountLock", "shadowExpire"}
	if c.settings.ActiveDirectory {
		filter = "(&" + personInActiveDirectory + filter + ")"
		attributes = []string{"sAMAccountName", "objectSid", "userAccountControl", "accountExpires"}
	}
	entries, err := c.search(c.settings.Base, ldap.ScopeWholeSubtree, filter, attributes...)
	if err != nil {
		return nil, err
	}
	if len(entries) == 0 {
		return nil, ErrNoUser
	}
	if len(entries) > 1 {
		return nil, fmt.Errorf("%w, such as %q and %q: choose a --base that contains only one of them",
			ErrAmbiguous, entries[0].DN, entries[1].DN)
	}
	e := entries[0]
	if c.settings.ActiveDirectory {
		return activeDirectoryUser(e, time.Now())
	}
	value := e.GetEqualFoldAttributeValue
	u := &User{Name: value(c.settings.UserAttribute), DN: e.DN, Subject: cmp.Or(value("entryUUID"), normalDN(e.DN)), entry: e}
	if u.Name == "" {
		return nil, fmt.Errorf("the bind user cannot read %s of %s", c.settings.UserAttribute, e.DN)
	}
	lastDay, err := strconv.ParseInt(value("shadowExpire"), 10, 64)
	expired := err == nil && lastDay > 0 && time.Now().Unix()/secondsPerDay >= lastDay
	u.Disabled = expired || value("pwdAccountLockedTime") == lockedByAdministrator || strings.EqualFold(value("nsAccountLock"), "true")
	return u, nil
}

const (
	secondsPerDay = 24 * 60 * 60
	// lockedByAdministrator is the pwdAccountLockedTime of a permanent lock (slapo-ppolicy(5)).
	lockedByAdministrator = "000001010000Z"
	// accountDisabled is the bit of userAccountControl that disables an account.
	accountDisabled = 0x2
	// accountExpires counts units of 100 ns since 1601. It is 0 or the largest number if the account never expires.
	ticksPerSecond   = 10_000_000
	secondsUntil1970 = 11_644_473_600
)

func activeDirectoryUser(e *ldap.Entry, now time.Time) (*User, error) {
	sid, valid := sidText(e.GetEqualFoldRawAttributeValue("objectSid"))
	control, err := strconv.ParseInt(e.GetEqualFoldAttributeValue("userAccountControl"), 10, 64)
	if !valid || err != nil {
		return nil, fmt.Errorf("the bind user cannot read objectSid and userAccountControl of %s: allow it to read the users' properties", e.DN)
	}
	expires, expiryErr := strconv.ParseInt(e.GetEqualFoldAttributeValue("accountExpires"), 10, 64)
	expired := expires > 0 && expires/ticksPerSecond-secondsUntil1970 <= now.Unix()
	return &User{
		Name: e.GetEqualFoldAttributeValue("sAMAccountName"), DN: e.DN, Subject: sid, Disabled: control&accountDisabled != 0 || expired,
		ExpiryUnknown: expiryErr != nil,
	}, nil
}

// normalDN returns the spelling of a DN that is used for comparisons.
func normalDN(dn string) string {
	if parsed, err := ldap.ParseDN(dn); err == nil {
		dn = parsed.String()
	}
	return strings.ToLower(dn)
}

// GroupsOf returns the IDs of all groups of a user, including the primary group and nested groups.
func (c *Conn) GroupsOf(u *User) (ids []string, err error) {
	if !c.settings.ActiveDirectory {
		return c.groupsByMembers(u)
	}
	// The server computes tokenGroups transitively, and only in a search of one entry (Active Directory
	// Schema, "Token-Groups attribute").
	e, err := c.read(u.DN, "tokenGroups")
	if err != nil {
		return nil, err
	}
	for _, raw := range e.GetEqualFoldRawAttributeValues("tokenGroups") {
		if sid, valid := sidText(raw); valid {
			ids = append(ids, sid)
		}
	}
	if len(ids) == 0 { // every user has a primary group
		return nil, fmt.Errorf("the bind user cannot read tokenGroups of %s: allow it to, and check that a global catalog is reachable", u.DN)
	}
	slices.Sort(ids)
	return ids, nil
}

// GroupNames maps the SIDs of groups to their names. It leaves out the groups of other domains, and is empty for a directory without SIDs.
func (c *Conn) GroupNames(ids []string) (map[string]string, error) {
	const perSearch = 100
	names := map[string]string{}
	if !c.settings.ActiveDirectory {
		return names, nil
	}
	for some := range slices.Chunk(ids, perSearch) {
		var filter strings.Builder
		for _, id := range some {
			filter.WriteString(equals("objectSid", id))
		}
		entries, err := c.search(c.groupBase(), ldap.ScopeWholeSubtree, "(|"+filter.String()+")", "cn", "objectSid")
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if id, valid := sidText(e.GetEqualFoldRawAttributeValue("objectSid")); valid {
				names[id] = e.GetEqualFoldAttributeValue("cn")
			}
		}
	}
	return names, nil
}

// groupsByMembers searches for the groups that name a user, then for those that name these groups, and so on.
func (c *Conn) groupsByMembers(u *User) (ids []string, err error) {
	hasMember := func(dn string) string { return equals("member", dn) + equals("uniqueMember", dn) }
	base, filter := c.groupBase(), hasMember(u.DN)
	if uid := u.entry.GetEqualFoldAttributeValue("uid"); uid != "" {
		filter += equals("memberUid", uid)
	}
	if gid := u.entry.GetEqualFoldAttributeValue("gidNumber"); gid != "" {
		filter += "(&(objectClass=posixGroup)" + equals("gidNumber", gid) + ")"
	}
	for filter != "" {
		entries, err := c.search(base, ldap.ScopeWholeSubtree, "(|"+filter+")", "cn")
		if err != nil {
			return nil, err
		}
		filter = ""
		for _, e := range entries {
			if id := normalDN(e.DN); !slices.Contains(ids, id) { // groups may contain each other
				ids, filter = append(ids, id), filter+hasMember(e.DN)
			}
		}
		if len(ids) > maxEntries {
			return nil, fmt.Errorf("%s is in more than %d groups", u.DN, maxEntries)
		}
	}
	slices.Sort(ids)
	return ids, nil
}
