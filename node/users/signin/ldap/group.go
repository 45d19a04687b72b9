package ldap

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"github.com/go-ldap/ldap/v3"
)

// securityGroup is the bit of groupType that distribution groups lack. Those are not in tokenGroups.
const securityGroup = 0x80000000

// FindGroup returns the ID and the name of the group with a name, a SID or a DN.
func (c *Conn) FindGroup(text string) (id, name string, err error) {
	isGroup := "(|(objectClass=groupOfNames)(objectClass=groupOfUniqueNames)(objectClass=posixGroup)(objectClass=groupOfMembers))"
	base := c.groupBase()
	scope := ldap.ScopeWholeSubtree
	filter := equals("cn", text)
	if c.settings.ActiveDirectory {
		isGroup, filter = "(objectClass=group)", "(|"+filter+equals("sAMAccountName", text)+")"
		if sid := strings.ToUpper(text); strings.HasPrefix(sid, "S-1-") {
			filter = equals("objectSid", sid)
		}
	}
	if dn, err := ldap.ParseDN(text); err == nil && len(dn.RDNs) > 1 {
		base = text
		scope = ldap.ScopeBaseObject
		filter = ""
	}
	entries, err := c.search(base, scope, "(&"+isGroup+filter+")", "cn", "objectSid", "groupType")
	switch {
	case err != nil && !ldap.IsErrorWithCode(err, ldap.LDAPResultNoSuchObject):
		return "", "", err
	case len(entries) == 0:
		return "", "", fmt.Errorf("the directory has no group %q: give its name, its SID or its DN", text)
	case len(entries) > 1:
		return "", "", fmt.Errorf("%d groups are named %q: give the DN, such as %q", len(entries), text, entries[0].DN)
	}
	e := entries[0]
	name = e.GetEqualFoldAttributeValue("cn")
	if !c.settings.ActiveDirectory {
		return normalDN(e.DN), name, nil
	}
	if kind, err := strconv.ParseInt(e.GetEqualFoldAttributeValue("groupType"), 10, 64); err == nil && kind&securityGroup == 0 {
		return "", "", fmt.Errorf("%q is a distribution group, which cannot give rights: use a security group", name)
	}
	id, valid := sidText(e.GetEqualFoldRawAttributeValue("objectSid"))
	if !valid {
		return "", "", fmt.Errorf("the bind user cannot read objectSid of %s", e.DN)
	}
	return id, name, nil
}

// sidText converts a binary SID to the form S-1-5-21-…. A SID has a revision, the number of its
// subauthorities, a big-endian authority of 6 bytes, and little-endian subauthorities of 4 bytes.
func sidText(raw []byte) (text string, valid bool) {
	const headerSize = 8
	if len(raw) < headerSize || raw[0] != 1 || len(raw) != headerSize+4*int(raw[1]) {
		return "", false
	}
	out := fmt.Appendf(nil, "S-1-%d", binary.BigEndian.Uint64(raw)&(1<<48-1))
	for rest := raw[headerSize:]; len(rest) > 0; rest = rest[4:] {
		out = fmt.Appendf(out, "-%d", binary.LittleEndian.Uint32(rest))
	}
	return string(out), true
}
