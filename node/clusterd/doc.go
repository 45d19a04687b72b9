// Package clusterd is the daemon clusterd; the daemon noded is package node/noded. It wires the adapters of
// one node together, and is the only package that sees all of them.
//
// An unjoined node listens only for enrolment. A member runs its replica of the database, hosts the witness
// when it is its turn, runs the Controller while it is the leader, and executes the actions that Act derives
// from its replica. No workload depends on clusterd: volumes and the lease belong to noded and VMs to QEMU,
// so clusterd may restart at any time.
//
// It is used by cmd/clusterd and by tests. New validates the options, Start starts the node, and Stop shuts
// it down gracefully. The package handles no signals and has no global state.
//
// Caveats: the local replica may be stale. Code that starts a VM must commit the start first.
package clusterd
