package sites

import (
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
)

// A forced failover waits until the peer has been silent for long enough. The database has the beginning of a silence by the clock of
// some leader, which may be far behind, so each node also measures how long it has known of that silence.

// silenceKey identifies one silence of a peer to one node.
type silenceKey struct {
	node    uint64
	pairing string
}

type silenceSeen struct {
	recordedMs int64
	at         time.Time // monotonic
}

// silences maps a silenceKey to a silenceSeen. Watch and the handlers share it.
var silences sync.Map

// withProvenSilence notes a peer's silence, and returns a copy of the peer in which it began no earlier than this node can vouch for.
func withProvenSilence(node uint64, peer *pb.Peer, now time.Time) *pb.Peer {
	key := silenceKey{node, peer.Id}
	if peer.Silent == "" {
		silences.Delete(key)
		return peer
	}
	stored, _ := silences.Load(key)
	seen, known := stored.(silenceSeen)
	if !known || seen.recordedMs != peer.SilentMs {
		seen = silenceSeen{peer.SilentMs, now}
		silences.Store(key, seen)
	}
	proven := proto.CloneOf(peer)
	proven.SilentMs = now.UnixMilli() - now.Sub(seen.at).Milliseconds()
	return proven
}
