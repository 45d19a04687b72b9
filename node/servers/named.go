package servers

import (
	"context"
	"strings"

	"quorate/cluster/trust"
	"quorate/node/link/peer"
)

// isSelf reports whether a --node value names this server. A matching fingerprint is not enough, because a
// clone of this server has the same one.
func (h *Handlers) isSelf(ctx context.Context, spec string) bool {
	if line, err := trust.ParseLine(spec); err == nil && line.Fingerprint != h.Self.Fingerprint() {
		return false
	}
	w := peer.LookUp(ctx, spec)
	for _, ip := range w.Ips {
		if ip.IsLoopback() { // Debian's /etc/hosts gives a server's own name 127.0.1.1
			return true
		}
	}
	addrs, err := h.server.Addresses()
	if err != nil {
		return strings.EqualFold(w.Host, h.server.Opt.Name)
	}
	return w.Is(h.server.Opt.Name, peer.HostsOf(addrs))
}
