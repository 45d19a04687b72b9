// Package nfs tests against a real NFS server and real clients what other tests cover with fakes: which
// mounts can protect a witness, how locks are lost and kept, directories as volumes, VMs on them during
// outages, and a group with a share that moves while a client uses it.
//
// It boots Debian's cloud kernel in QEMU, because the host may lack NFS. Everything runs in that VM: the
// kernel's nfsd in the initial network namespace, and clients in others, each with its own host name and a
// link that can be cut. The group's nodes have their own nfsd, mountd and mounts. The package's test binary
// runs inside the VM; start it with `make soak SUITE=nfs`.
//
// Caveats: leases and grace periods last at least ten seconds, so these tests are slow. The kernel identifies
// a client by its host name, so the server treats two clients of the same name as one.
package nfs
