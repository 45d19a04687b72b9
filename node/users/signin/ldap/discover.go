package ldap

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"
)

// activeDirectoryCapability is in the supportedCapabilities of a domain controller, also of Samba's.
const activeDirectoryCapability = "1.2.840.113556.1.4.800"

// Discover completes the settings of the connection with what the server reports: its kind, its base DN, and
// the names of its domain.
func (c *Conn) Discover() error {
	s := c.settings
	root, err := c.read("", "supportedCapabilities", "defaultNamingContext", "namingContexts", "configurationNamingContext")
	if err != nil {
		return err
	}
	s.ActiveDirectory = slices.Contains(root.GetEqualFoldAttributeValues("supportedCapabilities"), activeDirectoryCapability)
	domain := root.GetEqualFoldAttributeValue("defaultNamingContext")
	if contexts := root.GetEqualFoldAttributeValues("namingContexts"); domain == "" && len(contexts) == 1 {
		domain = contexts[0]
	}
	if s.Base == "" {
		s.Base = domain
	}
	if s.Base == "" {
		return errors.New("the server has no default base DN: name one with --base")
	}
	if _, err := c.read(s.Base, "objectClass"); err != nil {
		return fmt.Errorf("%w: check --base", err)
	}
	if !s.ActiveDirectory {
		if s.UserAttribute == "" {
			s.UserAttribute = "uid"
		}
		s.Domains = withDomains(s.Domains, dnsNameOf(s.Base))
		return nil
	}
	if s.UserAttribute != "" {
		return errors.New("the users of Active Directory sign in with their logon names: leave out --user-attribute")
	}
	partitions, err := c.search("CN=Partitions,"+root.GetEqualFoldAttributeValue("configurationNamingContext"), ldap.ScopeSingleLevel,
		"(nCName="+ldap.EscapeFilter(domain)+")", "nETBIOSName")
	for _, p := range partitions {
		s.Domains = withDomains(s.Domains, p.GetEqualFoldAttributeValue("nETBIOSName"), dnsNameOf(domain))
	}
	return err
}

func withDomains(domains []string, more ...string) []string {
	for _, name := range more {
		if name != "" && !slices.ContainsFunc(domains, func(old string) bool { return strings.EqualFold(old, name) }) {
			domains = append(domains, name)
		}
	}
	return domains
}

// dnsNameOf joins the dc components of a DN.
func dnsNameOf(dn string) string {
	var labels []string
	parsed, err := ldap.ParseDN(dn)
	if err != nil {
		return ""
	}
	for _, rdn := range parsed.RDNs {
		for _, a := range rdn.Attributes {
			if strings.EqualFold(a.Type, "dc") {
				labels = append(labels, a.Value)
			}
		}
	}
	return strings.Join(labels, ".")
}

// groupBase returns where groups are searched: in the whole domain, also if the base DN limits the users to a
// part of it.
func (c *Conn) groupBase() string {
	root, err := c.read("", "namingContexts")
	base, parseErr := ldap.ParseDN(c.settings.Base)
	if err != nil || parseErr != nil {
		return c.settings.Base
	}
	for _, text := range root.GetEqualFoldAttributeValues("namingContexts") {
		if context, err := ldap.ParseDN(text); err == nil && context.AncestorOfFold(base) {
			return text
		}
	}
	return c.settings.Base
}
