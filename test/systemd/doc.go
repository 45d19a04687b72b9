// Package systemd tests against a real systemd what other tests cover with a fake: units as resources of
// groups, which start only with a permit and stop with the node's lease, whichever process hangs. It also
// runs the daemons from the package's units.
//
// It boots Debian's cloud kernel in QEMU with systemd as process 1. systemd must never be started on a host
// with another init, because it cleans up what it does not own. The package's test binary runs in the VM as a
// unit; start it with `make soak SUITE=systemd`.
//
// Caveats: the VM is emulated, and many times slower than the host. Nothing is installed; the packages are
// downloaded and unpacked into a cache.
package systemd
