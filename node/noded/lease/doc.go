// Package lease implements the lease, which bounds for how long an unresponsive node may still run VMs and write.
//
// From the leader's responses it calculates the instant by which the node must have stopped. node/noded
// calls it on every node. The lease is pure: it receives times as durations on a monotonic clock that keeps
// counting during suspend (CLOCK_BOOTTIME). Package storagelease renews such a lease through a volume.
//
// Caveats: a lease runs from the time when the request was sent, not from the response. It is further
// shortened by the age that the leader reports: the time between its last contact with a majority and its
// response.
package lease
