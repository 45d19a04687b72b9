package survey

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"quorate/cluster/api/apipb"
)

const (
	// MaxHosts limits the names of one request.
	MaxHosts = 64
	// hostsAtOnce limits the names that are resolved at the same time.
	hostsAtOnce = 8
	// resolveTimeout limits the lookup of one name. It matches the default per-server timeout of
	// resolv.conf(5).
	resolveTimeout = 5 * time.Second
)

// lookup resolves a name as programs of this server do: /etc/hosts, then DNS.
var lookup = func(ctx context.Context, host string) ([]netip.Addr, error) {
	return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
}

// Resolve finds the addresses of names, as other programs on this server would.
func Resolve(ctx context.Context, hosts []string) []*apipb.ResolvedHost {
	out := make([]*apipb.ResolvedHost, len(hosts))
	turns := make(chan struct{}, hostsAtOnce)
	var wg sync.WaitGroup
	for i, host := range hosts {
		turns <- struct{}{}
		wg.Go(func() {
			defer func() { <-turns }()
			out[i] = resolve(ctx, host)
		})
	}
	wg.Wait()
	return out
}

func resolve(ctx context.Context, host string) *apipb.ResolvedHost {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	r := &apipb.ResolvedHost{Host: host}
	found, err := lookup(ctx, host)
	if err != nil {
		r.Error = err.Error()
		if dns := (*net.DNSError)(nil); errors.As(err, &dns) { // without the name and the server, which the error repeats
			r.Error = dns.Err
		}
		return r
	}
	for _, a := range found {
		if text := a.Unmap().String(); !slices.Contains(r.Addresses, text) {
			r.Addresses = append(r.Addresses, text)
		}
	}
	return r
}
