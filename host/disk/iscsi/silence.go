//go:build cgo

package iscsi

import (
	"time"

	"golang.org/x/sys/unix"
)

// unacknowledgedLimit is the number of TCP retransmissions after which a portal is considered unreachable. Linux
// retransmits after 200 ms at the earliest and doubles that each time (TCP_RTO_MIN, tcp_retransmit_timer), so the
// third one is sent after 1.4 s.
const unacknowledgedLimit = 3

// unreachable reports whether the portal has acknowledged nothing for at least d although data was sent to it
// repeatedly. That tells a cut cable from a slow target, which still acknowledges segments and window probes.
// TCP_USER_TIMEOUT cannot do this: it also ends a connection whose peer keeps its window closed (tcp(7)).
func (l *link) unreachable(d time.Duration) (is bool) {
	_ = l.raw.Control(func(fd uintptr) { // an error means that the socket was closed
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		// A segment that could not be sent at all, as without a route, is counted as a probe (tcp_send_probe0).
		is = err == nil && max(info.Retransmits, info.Probes) >= unacknowledgedLimit &&
			time.Duration(info.Last_ack_recv)*time.Millisecond >= d
	})
	return is
}
