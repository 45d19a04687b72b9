package clusterd

import (
	"quorate/node/localdb"
	"quorate/node/options"
)

// Options is the configuration of a node.
type Options = options.Node

// Default ports.
const (
	DefaultAPIPort    = options.DefaultAPIPort
	DefaultKeeperPort = options.DefaultKeeperPort
	DefaultGossipPort = options.DefaultGossipPort
)

// Votes is the vote count as this node sees it.
//
// Deprecated: use replica.Votes.
type Votes = localdb.Votes

// QuorumError reports that a command was not committed because there is no quorum.
//
// Deprecated: use replica.QuorumError.
type QuorumError = localdb.QuorumError

// RefusedError is a command that the database refused.
//
// Deprecated: use replica.RefusedError.
type RefusedError = localdb.RefusedError
