package servers

import (
	"context"
	"strings"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/node/link/peer"
	"quorate/node/member"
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

// memberNamed returns the ID of the member that a --node value names, or 0.
func memberNamed(ctx context.Context, m *member.Member, spec string) (id uint64) {
	w := peer.LookUp(ctx, spec)
	m.DB.View(func(s *pb.State) {
		for _, node := range s.Nodes {
			if w.Is(node.Name, peer.HostsOf(node.Addresses)) {
				id = node.Id
			}
		}
	})
	return id
}
