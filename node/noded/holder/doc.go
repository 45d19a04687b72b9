// Package holder keeps a node's mounts open while no noded serves them, so that noded can be killed,
// restarted and upgraded while VMs run.
//
// The holder owns the kernel's ends of the mounts (/dev/fuse, passed over a unix socket), the state that the
// next noded needs, and the expiry times of the node's leases. `noded hold` runs it; noded starts that process
// and leaves it running. Package noded is its only client. When the leader's lease has expired and
// noded is absent or hung, it stops the node's services, and it freezes the VMs when their leases have
// expired too, as noded would have done. A node without noded is thus harmless, as the other nodes assume.
// It kills the VMs only if a directory volume shows that the node was fenced, to free their locks there.
//
// The holder does nothing else: it writes to no disk, and never changes the state that it stores.
//
// Caveats: a new noded takes over from the previous version's holder before it replaces that process, so the
// protocol between them may only be extended. If the holder dies too, the mounts are gone: VMs see errors,
// and the next noded kills them. noded kills a hung holder, starts a new one and gives it the mounts.
package holder
