// Package trio runs a three-node cluster in one test process. Each node is a real node/clusterd with its own
// state, addresses and ports, and with the product's consensus, API, TLS and agent. Tests need neither root
// nor a lab, and take seconds.
//
// Everything outside clusterd is faked:
//
//   - noded is a nodedtest.Noded, which requests its lease from the real nodes.
//   - The SAN is a directory that all nodes share, with the cluster's only volume.
//   - VMs are in-memory fakes (machine.go). They start, run and stop, but cannot be migrated or saved.
//
// The test fails if a VM runs on two nodes that both have a lease.
//
// The package is for tests that need several nodes but no network or disk faults. test/sim simulates those,
// and test/scenarios injects them in a lab.
package trio
