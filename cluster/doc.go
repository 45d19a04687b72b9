// Package cluster is the replicated database and the decisions that are made from it:
// Database.Apply applies one committed command, Controller.Step decides on the leader which
// commands come next, and Act returns on every node what to do there.
//
// It is pure: no clock, no I/O, no goroutine, no randomness, no logger. Time and observations come
// in as values, commands and actions go out as values. cluster/node carries them out, and so does
// the simulator.
//
// Caveats: Act reads the replica of this node, which may be outdated. Before an action starts
// something, the caller must check with a linearizable read and the lease that it is still valid.
package cluster

// Version is the version of this build, set by the linker.
var Version = "unknown"
