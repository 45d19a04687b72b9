// Package noded is the daemon noded; the other daemon, clusterd, is package node/clusterd. noded keeps the
// volumes and the leases, which must not be interrupted, and stops everything that must not outlast them.
//
// noded owns the node's mounts, its registrations on shared LUNs, the coordinators of the volumes that the
// node coordinates, and the leases that permit all of these. cmd/noded runs it. clusterd controls it over a
// unix socket (KeeperService). It renews one lease with the leader's clusterd (LeaseService), and takes one
// from each volume while that is late (storage_lease.go). By itself it decides only this (docs/develop/architecture.md):
//
//   - Without the leader's lease, it stops the services and addresses of groups (lapse.go).
//   - Without a lease from every volume too, it freezes the VMs, and their writes wait.
//   - When it learns that the node was fenced, it kills the VMs, and waits for a new epoch (losing.go).
//
// This package is the composition root of noded, and so imports every volume and LUN adapter.
//
// The steps after a fence have a fixed order: close every gate, so that no new write begins; SIGKILL the
// VMs and the services of groups; remove the cluster's addresses from their interfaces; end the LUN sessions;
// and only then fail the requests still pending in the mounts with EIO. A VM therefore never sees that error.
//
// Caveats: when a hung noded resumes, its lease may have expired before any of its timers has fired. Every
// single write therefore checks the leases against CLOCK_BOOTTIME.
//
// If the kernel can resend FUSE requests (Linux 6.9), the mounts and the leases survive the process: package
// holder keeps them, and csv/handover records the open files and locks. The next noded takes over in the same
// epoch, and retries a volume that it cannot open yet. If the node was fenced meanwhile, it kills the VMs and
// starts from scratch.
package noded
