// Package storagelease implements the lease that a node takes from a volume while the leader does not renew its lease. It lets
// running VMs continue without a quorum, and shows the leader that a silent node is alive.
//
// Each node has a slot on each volume, with three blocks:
//
//   - The ticket. The node writes it while it has the leader's lease. The node that fences replaces it by a revocation.
//   - The heartbeat. Only the node writes it, and only while the leader's lease is late.
//   - The notice, with which the leader asks the node to shut its guests down. Safety does not depend on it.
//
// The node writes a heartbeat and then reads its ticket. If the ticket is there, it has a lease from the moment when it sent the
// heartbeat. The node that fences replaces the ticket and then reads the heartbeat. So either the first sees the revocation, or the
// second sees the heartbeat and waits for a lease. Anything else in place of the ticket gives no lease, so a late or stray write can
// only end a lease early.
//
// node/noded and the simulator call it. The package is pure: it reaches the volume and the clock through interfaces, and
// never waits by itself.
//
// Caveats: a ticket is valid only if it was durable while the leader's lease still lasted, because a revocation may follow from then
// on. Revoke must therefore be called only after that lease has expired.
package storagelease
