package trust

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
)

// Members are the nodes of a cluster, as one node knows them.
type Members struct {
	// Keys has the KeyHash of each member, or an empty one if the member has not reported it.
	Keys map[uint64][]byte `json:"keys,omitempty"`
	// Next is the number that the next node gets. Numbers are never reused: a lower number without
	// a member belongs to a node that was removed.
	Next uint64 `json:"next,omitempty"`
}

// ErrRemoved means that a node was removed from the cluster.
var ErrRemoved = errors.New("it was removed from the cluster")

// ErrUnknown means that a node is not a known member.
var ErrUnknown = errors.New("it is not known on this node")

// Admits rejects a node with a valid certificate that is no longer a member, or whose key differs from the
// member's, because anyone with the CA key could sign such a certificate. An unknown node is admitted,
// because the list may be stale; see Known.
func (m Members) Admits(node uint64, key []byte) error {
	want, member := m.Keys[node]
	switch {
	case !member && node < m.Next:
		return fmt.Errorf("node %d: %w", node, ErrRemoved)
	case len(want) > 0 && !bytes.Equal(want, key):
		return fmt.Errorf("the certificate claims to be node %d, but has another key than that node", node)
	}
	return nil
}

// Known rejects a node that is not a known member. It is for callers with the complete member list; without
// it, the CA key alone would admit a node with an unused ID.
func (m Members) Known(node uint64) error {
	if _, member := m.Keys[node]; !member && m.Next > 0 {
		return fmt.Errorf("node %d: %w", node, ErrUnknown)
	}
	return nil
}

// Equal reports whether both have the same content.
func (m Members) Equal(n Members) bool {
	return m.Next == n.Next && maps.EqualFunc(m.Keys, n.Keys, bytes.Equal)
}
