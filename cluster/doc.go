// Package cluster is the replicated database and the decisions that are made from it:
// Database.Apply applies one committed command, Controller.Step decides on the leader which
// commands come next, and Act returns on every node what to do there.
//
// It is pure: no clock, no I/O, no goroutine, no randomness, no logger. Time and observations come
// in as values, commands and actions go out as values. node/clusterd carries them out, and so does
// the simulator.
//
// A file's name begins with its subject: backup, checkpoint, group, health, maintenance, migration,
// network, node, placement, task, user, vm or volume. The part of Apply for a subject is in its files
// that end in _apply. The other files are the database, the controller and Act themselves.
//
// Caveats: Act reads the replica of this node, which may be outdated. Before an action starts
// something, the caller must check with a linearizable read and the lease that it is still valid.
package cluster

// Version is the version of this build, set by the linker.
var Version = "unknown"
