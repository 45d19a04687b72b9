package nut

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
)

const defaultPort = "3493"

// validName matches the names of UPSes and hosts. None of its characters needs quotes in a command.
var validName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9._-]{0,252}$`)

// Address names a UPS at a server.
type Address struct{ name, server string }

// String returns NAME@HOST:PORT.
func (a Address) String() string { return a.name + "@" + a.server }

// ParseAddress reads NAME@HOST[:PORT], the notation of NUT's own clients.
func ParseAddress(text string) (Address, error) {
	name, server, found := strings.Cut(strings.TrimSpace(text), "@")
	host, port, err := net.SplitHostPort(server)
	if err != nil {
		host, port, err = net.SplitHostPort(server + ":" + defaultPort)
	}
	ip, _ := netip.ParseAddr(host)
	isHost := validName.MatchString(host) || ip.IsValid() && ip.Zone() == ""
	if !found || err != nil || !isHost || !validName.MatchString(name) {
		return Address{}, fmt.Errorf("%.80q is not the address of a UPS: write NAME@HOST, as in ups@nas or ups@[2001:db8::9]:3493", text)
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number == 0 {
		return Address{}, fmt.Errorf("%.80q is not a port: give a number from 1 to 65535, or leave it out for %s", port, defaultPort)
	}
	return Address{name, net.JoinHostPort(strings.ToLower(host), strconv.FormatUint(number, 10))}, nil
}
