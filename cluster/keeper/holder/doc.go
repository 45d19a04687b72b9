// Package holder keeps a node's mounts open while no noded serves them, so that noded can be killed,
// restarted and upgraded while VMs run.
//
// The holder owns the kernel's ends of the mounts (/dev/fuse, passed over a unix socket), the state that the
// next noded needs, and the expiry time of the node's lease. `noded hold` runs it; noded starts that process
// and leaves it running. Package keeper is its only client. It makes a single decision: when the lease has
// expired and noded is absent or hung, it kills the node's VMs, as noded would have done, and closes the
// mounts. A node without noded is thus harmless once its lease has expired, as the other nodes assume.
//
// The holder does nothing else: it reads nothing from the network, writes to no disk, and never changes the
// state that it stores.
//
// Caveats: a new noded takes over from the previous version's holder before it replaces that process, so the
// protocol between them may only be extended. If the holder dies too, the mounts are gone: VMs see errors,
// and the next noded kills them. noded kills a hung holder, starts a new one and gives it the mounts.
package holder
