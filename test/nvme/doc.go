// Package nvme tests NVMe over Fabrics against the Linux target, in a QEMU VM with a recent kernel: `make
// test-nvme`.
//
// The VM is both target and hosts, connected by TCP over its loopback. It boots twice: without native
// multipathing, each connection has its own device and represents a host; with it, two connections are the
// paths of one host.
//
// Caveats: the kernel is downloaded once from the Debian 13 backports. There is no udev, so the tests create
// the names in /dev/disk/by-id.
package nvme
