package qga

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"unicode"
)

// Limits of a Description.
const (
	maxHostName  = 253 // characters, as in DNS (RFC 1035 section 2.3.4)
	maxSystem    = 100 // characters
	maxAddresses = 8
)

// Description is what a guest says about itself. It is bounded, and has only printable characters.
type Description struct {
	HostName, System string
	// Addresses are the guest's IP addresses without loopback and link-local ones. Those of the VM's own NICs come before those
	// of containers, and IPv4 before IPv6.
	Addresses []string
}

// guestInterface is GuestNetworkInterface in QEMU's qga/qapi-schema.json.
type guestInterface struct {
	MAC       string `json:"hardware-address"`
	Addresses []struct {
		IP string `json:"ip-address"`
	} `json:"ip-addresses"`
}

// Describe asks the agent about its guest. macs are the VM's MAC addresses, in lower case. A part that the agent has disabled, or
// whose response is too long, stays empty. answered is false if the agent did not respond in time, or refused everything, as it
// does while the guest is frozen.
func (c *Client) Describe(ctx context.Context, macs []string) (d Description, answered bool) {
	var host struct {
		Name string `json:"host-name"`
	}
	var system struct {
		Pretty string `json:"pretty-name"`
		Name   string `json:"name"`
	}
	var interfaces []guestInterface
	for _, query := range []struct {
		command string
		into    any
	}{{"guest-get-host-name", &host}, {"guest-get-osinfo", &system}, {"guest-network-get-interfaces", &interfaces}} {
		err := c.execute(ctx, query.command, map[string]any{}, query.into)
		var refused *Error
		if err != nil && !errors.As(err, &refused) && !errors.Is(err, bufio.ErrTooLong) {
			return Description{}, false
		}
		answered = answered || err == nil
	}
	return Description{
		HostName: printable(host.Name, maxHostName), System: printable(cmp.Or(system.Pretty, system.Name), maxSystem),
		Addresses: usefulAddresses(interfaces, macs),
	}, answered
}

// printable returns at most limit characters of a text, without those that a terminal or a log would interpret.
func printable(text string, limit int) string {
	kept := []rune(strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, text))
	return strings.TrimSpace(string(kept[:min(len(kept), limit)]))
}

func usefulAddresses(interfaces []guestInterface, macs []string) (out []string) {
	var ranked [4][]netip.Addr
	for _, nic := range interfaces {
		for _, a := range nic.Addresses {
			ip, err := netip.ParseAddr(a.IP)
			if ip = ip.WithZone("").Unmap(); err != nil || !ip.IsGlobalUnicast() {
				continue
			}
			rank := 0
			if !slices.Contains(macs, strings.ToLower(nic.MAC)) {
				rank += 2
			}
			if ip.Is6() {
				rank++
			}
			ranked[rank] = append(ranked[rank], ip)
		}
	}
	for _, ip := range slices.Concat(ranked[:]...) {
		if len(out) < maxAddresses && !slices.Contains(out, ip.String()) {
			out = append(out, ip.String())
		}
	}
	return out
}
