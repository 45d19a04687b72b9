// Package sim is a deterministic, single-threaded simulation of whole clusters: nodes with their processes,
// disks and clocks, the networks between them, a SAN, and administrators, all under injected faults. The same
// seed gives the same run, byte for byte. After each step, checkers verify the invariants
// (docs/develop/invariants.md). A failing run is reduced to the faults that it needs (Shrink) and printed as an event
// log, the story.
//
// The simulation runs the product's own code: raft with consensus.Voter, Log and Routes; quorum with
// quorum/witness.Host; cluster's Database, Controller, Leases and Leadership; node/agent, which executes
// the decisions of Act; node/noded/lease.Lease and storagelease, disk.Fence, disk.Guard and host/disk/journal; and
// migration's Source, Target and Recover. Blocking code runs in coroutines (engine.go) on top of disks, LUNs, daemons and VMs
// whose operations take simulated time.
//
// Fakes replace everything else:
//
//   - voter.go, clusterd.go: the wiring of node/clusterd and consensus.Replica, without TLS, sockets and the
//     API.
//   - noded.go: node/noded, with the order of steps at a lease loss and at a release. Its volume
//     coordinator reads its predecessor's metadata and writes its own. keeper.go is its API, and lapse.go
//     what it does without a lease from the leader.
//   - qemus.go, qemu.go, hypervisor.go: resources/vm and QEMU, with VMs that write, and migrations that
//     follow QEMU's observed behavior. moves.go: the control connection of migration/agent. storage.go,
//     save.go: disk copies and saved-state files.
//   - backup.go: captures in QEMU, and a backup target that can hang or fill up. replica.go: a second site
//     with the product's database, and the link to it.
//   - role.go: the services of groups. balance.go, power.go: update commands and fence agents.
//   - networks.go: the configuration of a server's networks, and a switch that does not carry every plan.
//   - addresses.go: the cluster's address on a node's interface, and ARP.
//   - lun.go: a SCSI target around disk.Memory's reservation table, with delayed writes. localdisk.go: a disk
//     that loses unflushed data, fails or fills up. net.go: the networks.
//   - share.go, sharefile.go: an NFSv4 server and its clients below witness.Share, with locks that are
//     leased, broken and reclaimed, and uncommitted writes.
//
// The remaining files are the simulated world (world.go, node.go, faults.go, admin.go) and the checkers. When
// quorum is forced, each incarnation of the cluster is checked separately; forcecheck.go defines what a new
// incarnation may lose, and when two may coexist.
//
// Redirected I/O is not simulated, because the lab and unit tests cover it. Gossip is not simulated, because
// it is only informational. A VM on a node whose noded hangs is not considered running: its disk hangs too,
// and no software could stop it.
//
// The package is used by its tests and by test/sim/run (`make sim`, `make soak SUITE=sim`).
//
// Caveats: raft draws its election timeouts from crypto/rand.Reader, which a run replaces, so a process can
// do only one run at a time. Code here must not range over a map where order matters, and must block only in
// a coroutine.
package sim
