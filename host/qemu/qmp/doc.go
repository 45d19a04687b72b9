// Package qmp implements the QEMU Machine Protocol (docs/interop/qmp-spec.txt of QEMU) over a Unix socket:
// the wire protocol (greeting, capabilities, replies matched by ID), event subscriptions, and the typed
// commands that Quorate uses.
//
// Its callers are resources/vm, which owns the QEMU processes, and migration/agent, which migrates VMs. It
// never starts, kills or health-checks QEMU.
//
// Caveats: QEMU serves one client per monitor socket; a second client can connect, but gets no greeting until
// the first disconnects. A hung QEMU accepts connections and commands without responding, so every call has a
// deadline. A command that timed out may still be executed.
package qmp
