// Package settings validates, tests and applies a server's time servers, DNS servers and proxy.
// Removing a setting restores the configuration that the server had.
package settings

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/idna"
)

const (
	maxTimeServers   = 10
	maxDNSServers    = 3 // MAXNS in resolv.conf(5), "nameserver"
	maxSearchDomains = 16
	maxNoProxy       = 100
	maxNameLength    = 253 // RFC 1035, section 2.3.4, without the length bytes
)

// Settings is the configuration that all servers share. An empty field leaves that subject to the server's own configuration.
type Settings struct {
	// TimeServers lists the names or addresses of NTP servers.
	TimeServers []string
	// DNSServers lists the addresses of name servers, in the order of preference.
	DNSServers []string
	// SearchDomains lists the suffixes that complete short names.
	SearchDomains []string
	// Proxy has the form http://[user:password@]host:port.
	Proxy string
	// NoProxy lists the destinations that bypass Proxy: a name (with its subdomains), .domain, an address, a subnet, or *.
	NoProxy []string
}

// FieldError reports an invalid value in Settings.
type FieldError struct {
	// Field is time-server, dns-server, search-domain, proxy or no-proxy.
	Field string
	// Err names the value and the remedy. It never contains a password.
	Err error
}

// Error returns the field and the reason.
func (e *FieldError) Error() string { return e.Field + ": " + e.Err.Error() }

// Unwrap returns the reason.
func (e *FieldError) Unwrap() error { return e.Err }

// Canonical validates and normalizes the settings. An error is a *FieldError.
// No value of the result contains a character that separates or quotes values in a configuration file.
func (s Settings) Canonical() (Settings, error) {
	var err error
	for _, list := range []struct {
		field     string
		values    *[]string
		limit     int
		normalize func(string) (string, bool)
		expected  string
	}{
		{"time-server", &s.TimeServers, maxTimeServers, canonicalHost, "one host name or IP address without a port, such as ntp.example.com"},
		{"dns-server", &s.DNSServers, maxDNSServers, canonicalAddress, "one server's IP address without a port, such as 192.0.2.53"},
		{"search-domain", &s.SearchDomains, maxSearchDomains, canonicalName, "one domain name, such as corp.example.com"},
		{"no-proxy", &s.NoProxy, maxNoProxy, canonicalBypass, "one name, IP address or subnet, such as *.example.com or 10.0.0.0/8"},
	} {
		*list.values, err = canonicalList(*list.values, list.limit, list.normalize, list.expected)
		if err != nil {
			return Settings{}, &FieldError{Field: list.field, Err: err}
		}
	}
	s.Proxy, err = canonicalProxy(s.Proxy)
	if err != nil {
		return Settings{}, &FieldError{Field: "proxy", Err: err}
	}
	return s, nil
}

func canonicalList(values []string, limit int, normalize func(string) (string, bool), expected string) ([]string, error) {
	var result []string
	for _, typed := range values {
		typed = strings.TrimSpace(typed)
		if typed == "" {
			continue
		}
		value, ok := normalize(typed)
		if !ok {
			return nil, fmt.Errorf("%.80q is not valid: enter %s", withoutCredentials(typed), expected)
		}
		if slices.Contains(result, value) {
			continue
		}
		if len(result) == limit {
			return nil, fmt.Errorf("%q exceeds the limit of %d entries: remove an entry", value, limit)
		}
		result = append(result, value)
	}
	return result, nil
}

// withoutCredentials hides the password of a proxy URL that was pasted into the wrong field.
func withoutCredentials(value string) string {
	if at := strings.LastIndex(value, "@"); at >= 0 {
		return "..." + value[at:]
	}
	return value
}

func canonicalHost(value string) (string, bool) {
	if address, ok := canonicalAddress(value); ok {
		return address, true
	}
	return canonicalName(value)
}

// canonicalAddress rejects a zone, because a zone is arbitrary text and names a NIC of only one server.
func canonicalAddress(value string) (string, bool) {
	if strings.HasPrefix(value, "[") && strings.HasSuffix(value, "]") {
		value = value[1 : len(value)-1]
	}
	address, err := netip.ParseAddr(value)
	if err != nil || address.Zone() != "" {
		return "", false
	}
	address = address.Unmap()
	isBroadcast := address == netip.AddrFrom4([4]byte{255, 255, 255, 255})
	return address.String(), !address.IsUnspecified() && !address.IsMulticast() && !isBroadcast
}

var (
	hostName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,62}(\.[a-z0-9][a-z0-9-]{0,62})*$`)
	// A name whose last label is a number is a mistyped address (RFC 1123, section 2.1).
	numericEnd = regexp.MustCompile(`(^|\.)[0-9]+$`)
)

func canonicalName(value string) (string, bool) {
	name, err := idna.Lookup.ToASCII(value)
	if err != nil {
		return "", false
	}
	name = strings.TrimSuffix(name, ".")
	// ToASCII encodes some input, such as invalid UTF-8, as a name that it rejects itself.
	if again, err := idna.Lookup.ToASCII(name); err != nil || again != name {
		return "", false
	}
	return name, len(name) <= maxNameLength && hostName.MatchString(name) && !numericEnd.MatchString(name)
}

func canonicalBypass(value string) (string, bool) {
	if value == "*" {
		return value, true
	}
	if subnet, err := netip.ParsePrefix(value); err == nil {
		return subnet.Masked().String(), true
	}
	if domain, ok := strings.CutPrefix(strings.TrimPrefix(value, "*"), "."); ok {
		name, ok := canonicalName(domain)
		return "." + name, ok
	}
	return canonicalHost(value)
}
