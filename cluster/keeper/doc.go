// Package keeper is the daemon noded; the other daemon, clusterd, is package cluster/node. noded keeps the
// volumes and the lease, which must not be interrupted, and stops everything that must end with the lease:
// the VMs, the services of groups, and the cluster's addresses.
//
// noded owns the node's mounts, its registrations on shared LUNs, the coordinators of the volumes that the
// node coordinates, and the lease that permits all of these. cmd/noded runs it. clusterd controls it over a
// unix socket (KeeperService), and it renews the lease with the leader's clusterd (LeaseService). It makes a
// single decision by itself: when the lease has expired, it stops all I/O, kills the node's VMs, and waits
// until a new epoch of the node has a lease.
//
// This package is the composition root of noded, and so imports every volume and LUN adapter.
//
// The steps after a lost lease have a fixed order: close every gate, so that no new write begins; SIGKILL the
// VMs and the services of groups; remove the cluster's addresses from their interfaces; end the LUN sessions;
// and only then fail the requests still pending in the mounts with EIO. A VM therefore never sees that error.
//
// Caveats: when a hung noded resumes, its lease may have expired before any of its timers has fired. Every
// single write therefore checks the lease against CLOCK_BOOTTIME.
//
// If the kernel can resend FUSE requests (Linux 6.9), the mounts and the lease survive the process: package
// holder keeps them, and csv/handover records the open files and locks. The next noded takes over only in the
// same epoch, while the lease is valid, if its key is on the LUN and a reset succeeds. Otherwise it kills the
// VMs that are still running and starts from scratch.
package keeper
