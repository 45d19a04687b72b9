// Package name registers the names of groups in a DNS server, with dynamic updates (RFC 2136) that
// are signed (TSIG, RFC 8945).
//
// clusterd calls it when a group with a name starts, is checked and stops. It keeps no state: a
// registration stays in the server until it is removed. A failed node does not remove its
// registrations, and need not: the name points to the group's address, which moves with the group.
package name

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// ttl is how long resolvers may cache a record, in seconds.
const ttl = 60

// fudge is the allowed difference to the server's clock (RFC 8945 section 5.2.3), in seconds.
const fudge = 300

// Name is a name in a zone of a server.
type Name struct {
	Host, Zone string
	Addresses  []netip.Addr
	// Server is the address of the zone's primary server, with or without a port.
	Server string
	// Key has the format of nsupdate, [ALGORITHM:]NAME:SECRET. If it is empty, updates are not signed.
	Key string
}

// zone is the configured zone, or the name without its first label.
func (n Name) zone() string {
	if n.Zone != "" {
		return dns.Fqdn(n.Zone)
	}
	_, rest, _ := strings.Cut(n.Host, ".")
	return dns.Fqdn(rest)
}

// Start registers the name with exactly these addresses.
func (n Name) Start(ctx context.Context) error {
	m := n.cleared()
	for _, a := range n.Addresses {
		m.Insert([]dns.RR{n.record(a)})
	}
	return n.update(ctx, m)
}

// Stop removes the registration.
func (n Name) Stop(ctx context.Context) error { return n.update(ctx, n.cleared()) }

// Force does nothing: the name is left pointing to an unused address.
func (n Name) Force(context.Context) error { return nil }

// Check queries the server. If the server does not respond, the name is considered registered.
func (n Name) Check(ctx context.Context, _ bool) (bool, error) {
	var have []netip.Addr
	for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA} {
		q := new(dns.Msg)
		q.SetQuestion(dns.Fqdn(n.Host), kind)
		q.RecursionDesired = false
		r, err := n.exchange(ctx, q)
		if err != nil || r.Rcode != dns.RcodeSuccess && r.Rcode != dns.RcodeNameError {
			return true, nil //nolint:nilerr // see above
		}
		for _, rr := range r.Answer {
			switch rr := rr.(type) {
			case *dns.A:
				a, _ := netip.AddrFromSlice(rr.A)
				have = append(have, a.Unmap())
			case *dns.AAAA:
				a, _ := netip.AddrFromSlice(rr.AAAA)
				have = append(have, a)
			}
		}
	}
	for _, a := range n.Addresses {
		if !slices.Contains(have, a) {
			return false, nil
		}
	}
	return true, nil
}

// cleared is an update that removes all addresses of the name.
func (n Name) cleared() *dns.Msg {
	m := new(dns.Msg)
	m.SetUpdate(n.zone())
	head := func(kind uint16) dns.RR {
		return &dns.ANY{Hdr: dns.RR_Header{Name: dns.Fqdn(n.Host), Rrtype: kind, Class: dns.ClassANY}}
	}
	m.RemoveRRset([]dns.RR{head(dns.TypeA), head(dns.TypeAAAA)})
	return m
}

func (n Name) record(a netip.Addr) dns.RR {
	h := dns.RR_Header{Name: dns.Fqdn(n.Host), Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: ttl}
	if a.Is4() {
		return &dns.A{Hdr: h, A: a.AsSlice()}
	}
	h.Rrtype = dns.TypeAAAA
	return &dns.AAAA{Hdr: h, AAAA: a.AsSlice()}
}

// update sends an update, and returns why the server refuses it.
func (n Name) update(ctx context.Context, m *dns.Msg) error {
	r, err := n.exchange(ctx, m)
	if err != nil {
		return fmt.Errorf("the DNS server %s does not accept the update of %s: %w", n.Server, n.Host, err)
	}
	if r.Rcode != dns.RcodeSuccess {
		return fmt.Errorf("the DNS server %s refuses the update of %s in the zone %s: %s", n.Server, n.Host, n.zone(), dns.RcodeToString[r.Rcode])
	}
	return nil
}

func (n Name) exchange(ctx context.Context, m *dns.Msg) (*dns.Msg, error) {
	algorithm, key, secret, err := ParseKey(n.Key)
	if err != nil {
		return nil, err
	}
	c := &dns.Client{Net: "tcp"}
	if key != "" {
		c.TsigSecret = map[string]string{key: secret}
		m.SetTsig(key, algorithm, fudge, time.Now().Unix())
	}
	server := n.Server
	if _, _, err := net.SplitHostPort(server); err != nil {
		server = net.JoinHostPort(server, "53")
	}
	r, _, err := c.ExchangeContext(ctx, m, server)
	return r, err
}

// ParseKey reads a key in the format of nsupdate. An empty one means no key.
func ParseKey(text string) (algorithm, name, secret string, err error) {
	if text == "" {
		return "", "", "", nil
	}
	parts := strings.Split(text, ":")
	if len(parts) == 2 {
		parts = append([]string{"hmac-sha256"}, parts...)
	}
	if len(parts) != 3 || slices.Contains(parts, "") {
		return "", "", "", errors.New("the key must have the form [ALGORITHM:]NAME:SECRET, as created by tsig-keygen")
	}
	return dns.Fqdn(strings.ToLower(parts[0])), dns.Fqdn(strings.ToLower(parts[1])), parts[2], nil
}
