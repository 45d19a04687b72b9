package iscsi

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

var (
	portalGroup  = regexp.MustCompile(`,[0-9]+$`)
	prefixLength = regexp.MustCompile(`/[0-9]{1,3}$`)
)

// ReadPortal parses a portal in the usual notations: with or without iscsi://, a port, a prefix
// length or a portal group, and brackets around an IPv6 address.
func ReadPortal(text string) (string, error) {
	bad := func(why string) (string, error) {
		return "", fmt.Errorf("%.100q is not a portal of a SAN: %s; write it as in 192.168.0.1:%s or [2001:db8::1]:%s",
			text, why, DefaultPort, DefaultPort)
	}
	portal := strings.TrimSpace(text)
	if scheme, rest, is := strings.Cut(portal, "://"); is {
		if !strings.EqualFold(scheme, "iscsi") {
			return bad("it begins with " + scheme + "://")
		}
		portal = strings.TrimSuffix(rest, "/")
	}
	portal = prefixLength.ReplaceAllString(portalGroup.ReplaceAllString(portal, ""), "")
	host, port := strings.TrimSuffix(portal, ":"), DefaultPort
	if ip, err := netip.ParseAddr(host); err == nil {
		if ip.Is6() && strings.HasSuffix(host, ":"+DefaultPort) {
			return bad("its last part could be either the port or part of the address")
		}
		if strings.ContainsFunc(ip.Zone(), notOfHost) || strings.Contains(ip.Zone(), "/") {
			return bad("what follows % is not the name of an interface")
		}
		return net.JoinHostPort(ip.Unmap().String(), port), nil
	}
	if h, p, err := net.SplitHostPort(host); err == nil {
		host, port = h, p
	} else {
		host = strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")
	}
	host = prefixLength.ReplaceAllString(host, "") // as in 192.168.0.1/24:3260
	n, err := strconv.ParseUint(port, 10, 16)
	switch {
	case strings.Contains(host, "/"):
		return bad("a portal has no path")
	case host == "" || strings.ContainsFunc(host, notOfHost):
		return bad("it has no host")
	case err != nil || n == 0:
		return bad(fmt.Sprintf("%.20q is not a port", port))
	case strings.Contains(host, ":"):
		if _, err := netip.ParseAddr(host); err != nil {
			return bad("it is not an IPv6 address")
		}
	}
	return net.JoinHostPort(host, port), nil
}

func notOfHost(r rune) bool {
	return unicode.IsSpace(r) || unicode.IsControl(r) || strings.ContainsRune(`,;@"'[]`, r)
}

// ReadName converts the name of an initiator or a target to the form that is sent. Names are
// compared in lower case (RFC 3722), but some targets compare them byte by byte: so a name with a
// correct prefix stays as its administrator wrote it.
func ReadName(text string) (string, error) {
	name := strings.TrimSpace(text)
	if !hasTypePrefix(name) && hasTypePrefix(strings.ToLower(name)) {
		name = strings.ToLower(name)
	}
	if !validName(name) {
		return "", fmt.Errorf("%.250q must begin with iqn., eui. or naa. and have at most 223 bytes", text)
	}
	return name, nil
}

// SameName reports whether two names refer to the same initiator or target.
func SameName(a, b string) bool { return strings.EqualFold(a, b) }

// hasTypePrefix reports whether a name begins with iqn., eui. or naa.
func hasTypePrefix(s string) bool {
	return strings.HasPrefix(s, "iqn.") || strings.HasPrefix(s, "eui.") || strings.HasPrefix(s, "naa.")
}
