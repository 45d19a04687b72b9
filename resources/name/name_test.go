package name

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// secret is the TSIG key's secret.
const secret = "c2VjcmV0LW9mLXRoZS10ZXN0cw=="

// zone is a server with one zone, which takes signed updates (RFC 2136 section 3.4).
type zone struct {
	mu   sync.Mutex
	have []dns.RR
}

func (z *zone) ServeDNS(w dns.ResponseWriter, q *dns.Msg) {
	z.mu.Lock()
	defer z.mu.Unlock()
	m := new(dns.Msg)
	m.SetReply(q)
	switch signed := q.IsTsig() != nil && w.TsigStatus() == nil; {
	case q.Opcode == dns.OpcodeUpdate && !signed:
		m.Rcode = dns.RcodeRefused
	case q.Opcode == dns.OpcodeUpdate && q.Question[0].Name != "example.com.":
		m.Rcode = dns.RcodeNotZone
	case q.Opcode == dns.OpcodeUpdate:
		for _, rr := range q.Ns {
			h := rr.Header()
			if h.Class == dns.ClassANY {
				z.have = slices.DeleteFunc(z.have, func(o dns.RR) bool { return o.Header().Name == h.Name && o.Header().Rrtype == h.Rrtype })
				continue
			}
			z.have = append(z.have, rr)
		}
	default:
		for _, rr := range z.have {
			if rr.Header().Name == q.Question[0].Name && rr.Header().Rrtype == q.Question[0].Qtype {
				m.Answer = append(m.Answer, rr)
			}
		}
	}
	if t := q.IsTsig(); t != nil {
		m.SetTsig(t.Hdr.Name, t.Algorithm, fudge, time.Now().Unix())
	}
	_ = w.WriteMsg(m)
}

func serve(t *testing.T) (*zone, string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	z := &zone{}
	// By default the server refuses updates before the handler sees them.
	accept := func(dns.Header) dns.MsgAcceptAction { return dns.MsgAccept }
	s := &dns.Server{Listener: l, Handler: z, TsigSecret: map[string]string{"cluster.": secret}, MsgAcceptFunc: accept}
	go func() { _ = s.ActivateAndServe() }()
	t.Cleanup(func() { _ = s.Shutdown() })
	return z, l.Addr().String()
}

func TestNameIsRegisteredAndTakenBack(t *testing.T) {
	z, server := serve(t)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	n := Name{
		Host: "shop.example.com", Server: server, Key: "cluster:" + secret,
		Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.5"), netip.MustParseAddr("2001:db8::5")},
	}
	is := func(want bool) {
		t.Helper()
		if got, err := n.Check(ctx, true); got != want || err != nil {
			t.Fatalf("Check = %v, %v; want %v, nil", got, err, want)
		}
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	is(false)
	must(n.Start(ctx))
	is(true)
	n.Addresses = n.Addresses[1:]
	must(n.Start(ctx))
	z.mu.Lock()
	if len(z.have) != 1 {
		t.Errorf("records after Start with one address = %v, want 1", z.have)
	}
	z.mu.Unlock()
	must(n.Stop(ctx))
	is(false)
}

func TestServerThatRefusesIsQuoted(t *testing.T) {
	_, server := serve(t)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	for _, c := range []struct{ host, key, says string }{
		{"shop.example.com", "", "refuses the update of shop.example.com in the zone example.com.: REFUSED"},
		{"shop.example.org", "cluster:" + secret, "in the zone example.org.: NOTZONE"},
		{"shop.example.com", "cluster", "must have the form [ALGORITHM:]NAME:SECRET"},
	} {
		err := Name{Host: c.host, Server: server, Key: c.key, Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.5")}}.Start(ctx)
		if err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("Start for %s = %v, want an error with %q", c.host, err, c.says)
		}
	}
	away := Name{Host: "shop.example.com", Server: "127.0.0.1:1"}
	if there, err := away.Check(ctx, true); !there || err != nil {
		t.Errorf("Check with an unresponsive server = %v, %v; want true, nil", there, err)
	}
}
