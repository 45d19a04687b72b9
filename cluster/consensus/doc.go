// Package consensus replicates the database across nodes: it drives raft (go.etcd.io/raft), stores its log in
// a journal, and transports its messages.
//
// Core is one voter, driven by its caller: it has no clock, no goroutine, and no randomness except raft's
// election timeouts. Replica adds a loop and a clock. Transport carries messages between nodes over every
// network that they share. The witness is an ordinary Core with its log on a LUN.
//
// It is called by node/clusterd. It does not interpret commands (Machine does), and does not decide which
// nodes are dead.
//
// Caveats: persist, send, apply, advance, in that order. A failed write stops the voter, because the state of
// the disk is unknown. Being the leader authorizes nothing; only a fresh commit does.
package consensus
