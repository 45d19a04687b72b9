package settings

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"time"
)

// Probe tests the settings from this server, changes nothing, and takes at most 5 s. It fails if none of the DNS servers responds,
// or if the proxy does not accept a connection. A silent time server, and a silent DNS server among working ones, are warnings.
func Probe(ctx context.Context, s Settings) (warnings []string, err error) {
	return prober{dnsPort: "53", ntpPort: "123", phaseTimeout: 2300 * time.Millisecond}.run(ctx, s)
}

// prober has two phases: it tests the DNS servers, and then uses one of them to reach the proxy and the time servers.
type prober struct {
	dnsPort, ntpPort string
	phaseTimeout     time.Duration
}

func (p prober) run(ctx context.Context, s Settings) ([]string, error) {
	s, err := s.Canonical()
	if err != nil {
		return nil, err
	}
	resolver, warnings, err := p.checkDNS(ctx, s.DNSServers)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, &FieldError{Field: "dns-server", Err: err}
	}
	phase, cancel := context.WithTimeout(ctx, p.phaseTimeout)
	defer cancel()
	d := dialer{resolver: resolver, searchDomains: s.SearchDomains}
	var proxyErr error
	var group sync.WaitGroup
	group.Go(func() { proxyErr = checkProxy(phase, d, s.Proxy) })
	timeErrs := checkEach(s.TimeServers, func(server string) error { return d.try(phase, "udp", server, p.ntpPort, queryTime) })
	group.Wait()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	for i, err := range timeErrs {
		if err != nil {
			warning := fmt.Sprintf("time server %s does not provide the time (%v): check the name and UDP port 123", s.TimeServers[i], err)
			warnings = append(warnings, warning)
		}
	}
	if proxyErr != nil {
		return warnings, &FieldError{Field: "proxy", Err: proxyErr}
	}
	return warnings, nil
}

// checkDNS returns a resolver that uses the first working server, or the system's resolver if there are no servers.
func (p prober) checkDNS(ctx context.Context, servers []string) (*net.Resolver, []string, error) {
	if len(servers) == 0 {
		return net.DefaultResolver, nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, p.phaseTimeout)
	defer cancel()
	errs := checkEach(servers, func(server string) error { return dialer{}.try(ctx, "udp", server, p.dnsPort, queryDNS) })
	var working, warnings []string
	for i, err := range errs {
		if err == nil {
			working = append(working, servers[i])
			continue
		}
		warnings = append(warnings, fmt.Sprintf("DNS server %s does not answer queries (%v): check the address and UDP port 53", servers[i], err))
	}
	if len(working) == 0 {
		return nil, nil, errors.New(strings.Join(warnings, "; "))
	}
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(working[0], p.dnsPort))
	}
	return &net.Resolver{PreferGo: true, Dial: dial}, warnings, nil
}

func checkProxy(ctx context.Context, d dialer, proxy string) error {
	if proxy == "" {
		return nil
	}
	parsed, err := url.Parse(proxy)
	if err != nil {
		// The error of url.Parse quotes the password.
		return errors.New("the URL is not valid: use the form http://proxy.example.com:8080")
	}
	err = d.try(ctx, "tcp", parsed.Hostname(), parsed.Port(), func(net.Conn) error { return nil })
	if err != nil {
		return fmt.Errorf("%s does not accept connections (%w): check the name, the port and the firewall", parsed.Host, err)
	}
	return nil
}

// checkEach checks all items concurrently, and returns the results in the order of the items.
func checkEach(items []string, check func(string) error) []error {
	errs := make([]error, len(items))
	var group sync.WaitGroup
	for i, item := range items {
		group.Go(func() { errs[i] = check(item) })
	}
	group.Wait()
	return errs
}

// dialer connects to hosts as the server will once the settings are applied.
type dialer struct {
	resolver      *net.Resolver
	searchDomains []string
}

// try runs check on a connection to each of the host's addresses concurrently, and succeeds as soon as one check does.
func (d dialer) try(ctx context.Context, network, host, port string, check func(net.Conn) error) error {
	addresses, err := d.resolve(ctx, host)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	errs := checkEach(addresses, func(address string) error {
		conn, err := new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(address, port))
		if err != nil {
			return err
		}
		defer conn.Close()
		stop := context.AfterFunc(ctx, func() { conn.Close() })
		defer stop()
		err = check(conn)
		if err == nil {
			cancel()
		}
		return err
	})
	for _, err := range errs {
		if err == nil {
			return nil
		}
	}
	if errors.Is(errs[0], net.ErrClosed) {
		return errors.New("no response")
	}
	return errs[0]
}

// resolve tries a name with a dot before the search domains, and a short name after them (resolv.conf(5), "search").
func (d dialer) resolve(ctx context.Context, host string) ([]string, error) {
	if _, err := netip.ParseAddr(host); err == nil {
		return []string{host}, nil
	}
	var names []string
	if strings.Contains(host, ".") {
		names = append(names, host+".")
	}
	for _, domain := range d.searchDomains {
		names = append(names, host+"."+domain+".")
	}
	for _, name := range append(names, host) {
		addresses, err := d.resolver.LookupHost(ctx, name)
		if err == nil && len(addresses) > 0 {
			return addresses, nil
		}
	}
	// The resolver's error would name a server of the current resolv.conf, which may not have been queried.
	return nil, errors.New("DNS has no address for the name")
}
