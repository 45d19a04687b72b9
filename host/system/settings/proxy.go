package settings

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

const (
	aptDropIn = "/etc/apt/apt.conf.d/99quorate-proxy"
	dnfConf   = "/etc/dnf/dnf.conf"
)

var (
	dnfProxyLines = regexp.MustCompile(`^proxy(_username|_password)?\s*=`)
	aptSourceHost = regexp.MustCompile(`https?://(?:[^/@\s]*@)?([A-Za-z0-9.-]+)`)
)

// applyProxy configures the package manager. A server with neither apt nor dnf has nothing to configure.
func (v Server) applyProxy(s Settings) error {
	var lines []string
	if s.Proxy != "" && v.tools().Has("apt-get") {
		lines = v.aptLines(s)
	}
	aptChange, aptErr := planDropIn(v.path(aptDropIn), lines, 0o600)

	// dnf 4 has neither drop-ins nor a list of exceptions (dnf.conf(5), "proxy"), so the only entry of NoProxy that applies is *.
	edit := overlay{replaces: dnfProxyLines, section: "[main]", private: true}
	if s.Proxy != "" && v.tools().Has("dnf") && !slices.Contains(s.NoProxy, "*") {
		edit.lines = []string{"proxy=" + s.Proxy}
	}
	dnfChange, dnfErr := planChange(v.path(dnfConf), edit.apply)
	return errors.Join(aptErr, aptChange.commit(), dnfErr, dnfChange.commit())
}

// aptLines lists each exception by its host, because apt's configuration has no patterns for domains or subnets
// (apt-transport-http(1), "Proxy Configuration").
func (v Server) aptLines(s Settings) []string {
	var direct []string
	for _, host := range v.aptSourceHosts(s.NoProxy) {
		proxy, err := s.ProxyFor(&http.Request{URL: &url.URL{Scheme: "http", Host: host}})
		if err == nil && proxy == nil {
			direct = append(direct, host)
		}
	}
	var lines []string
	for _, scheme := range []string{"http", "https"} {
		lines = append(lines, fmt.Sprintf(`Acquire::%s::Proxy "%s";`, scheme, s.Proxy))
		for _, host := range direct {
			lines = append(lines, fmt.Sprintf(`Acquire::%s::Proxy::%s "DIRECT";`, scheme, host))
		}
	}
	return lines
}

// aptSourceHosts returns the hosts in apt's sources, and the entries of noProxy that can be the target of a redirect.
// It omits IPv6 addresses, because "::" separates the parts of an option's name (apt.conf(5), "Syntax").
func (v Server) aptSourceHosts(noProxy []string) []string {
	var hosts []string
	for _, entry := range noProxy {
		if hostName.MatchString(entry) {
			hosts = append(hosts, entry)
		}
	}
	paths, _ := filepath.Glob(v.path("/etc/apt/sources.list.d/*"))
	for _, path := range append(paths, v.path("/etc/apt/sources.list")) {
		// apt cannot use an unreadable file either.
		text, _ := os.ReadFile(path)
		for _, match := range aptSourceHost.FindAllSubmatch(text, -1) {
			hosts = append(hosts, string(match[1]))
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}
