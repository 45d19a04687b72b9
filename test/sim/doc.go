// Package sim simulates whole clusters in one thread, from one seed: many nodes
// with their processes, disks and clocks, the networks between them, a SAN, and an
// administrator, while everything fails that can. The same seed gives the same run,
// byte for byte. Checkers look after each step whether what must always hold does
// (docs/invariants.md); a run in which it does not is told as a story, cut to what
// is needed for it (Shrink).
//
// What runs is the product's own code: raft with consensus.Voter, Log and Routes;
// quorum with quorum/witness.Host; cluster's Database, Controller, Leases and
// Leadership; cluster/agent, which carries out what Act decides; cluster/fence.Lease,
// disk.Fence, disk.Guard and disk/journal; migration's Source, Target and Recover.
// Code that waits runs in a coroutine (engine.go) over disks, LUNs, daemons and
// machines whose operations take simulated time.
//
// Twins stand for what is outside of that code:
//
//   - voter.go, clusterd.go: what cluster/node and consensus.Replica connect, without
//     TLS, sockets and the API;
//   - noded.go: cluster/keeper, where the order matters of what happens at the loss of
//     a lease and at a release. Its coordinator of a volume reads what was written
//     before, and writes. keeper.go is its API;
//   - qemus.go, qemu.go, hypervisor.go: resources/vm and QEMU, with machines that
//     write, and migrations as QEMU was found to do them. moves.go: the connection of
//     migration/agent between the two ends. storage.go, save.go: copies of disks, and
//     files of saved states;
//   - backup.go: captures in QEMU, and a backup target that hangs or is full. replica.go: a second
//     site, which has the product's database, and the line to it;
//   - role.go: the services of groups. balance.go, power.go: the commands of updates,
//     and fence agents;
//   - addresses.go: the cluster's address on a node's interface, and ARP;
//   - lun.go: a target around disk.Memory's table of reservations, with writes that
//     land late. localdisk.go: a disk that loses what was not flushed, fails or is
//     full. net.go: the networks;
//   - share.go, sharefile.go: an NFSv4 server and its clients, below witness.Share:
//     locks that are leased, broken and reclaimed, and writes that are not committed.
//
// The rest is the world's: world.go, node.go, faults.go, admin.go, and the checkers.
// Where quorum is forced, each incarnation of the cluster is judged by itself, and
// forcecheck.go says what one may have lost of another, and when two may go on.
//
// Redirected I/O and gossip are left out. The lab and the packages' own tests have the
// first; the second only informs. A machine on a node of which only noded hangs is not
// counted as running: its disk hangs too, and no software could end it.
//
// It is used by its tests and by test/sim/run (`make sim`, `make sim-soak`).
//
// Traps: raft draws its election timeouts from crypto/rand.Reader, which a run
// replaces: one run at a time in a process. Nothing here may range over a map where
// order matters, and nothing may wait but in a coroutine.
package sim
