// Package guest builds the VM that the lab runs in the cluster: a raw disk image with Debian's cloud kernel,
// busybox and a counter. It boots in a few seconds even without KVM, and verifies its earlier writes.
//
// The counter writes a number to the disk every 20 ms and prints it on the console once the write is durable.
// So every number on the console was acknowledged: ParseConsole returns those numbers, Verify reads the disk,
// and Lost compares the two.
//
// If the VM has the port for it, the guest also emulates QEMU's guest agent.
//
// The lab, the end-to-end tests, the demo and the benchmarks use this package; the product does not. It
// installs nothing: it downloads Debian packages with apt-get and unpacks them next to the image.
//
// The image has a master boot record, a FAT partition at 1 MiB with syslinux, kernel and initrd, and at 64
// MiB the counter's region of 4096 slots of 4 KiB. Number n is stored in slot n modulo 4096, so the region
// holds the latest 4096 numbers, and a lost write appears as an older number in its slot.
//
// Caveats: the kernel and its modules must come from one package. A kill can truncate a console line.
package guest
