// Package servers tests the package on two emulated Debian 13 servers with systemd and KVM
// (`make soak SUITE=servers`). It has only tests.
//
// QEMU's TCG emulates AMD-V, so the servers load kvm_amd and run VMs under KVM, on a computer that has
// no KVM itself. The servers and two iSCSI targets are in a network namespace without a way out. The
// addresses are those of docs/start/first-hour.md, and the network configuration is that of docs/start/install.md:
// s1 uses systemd-networkd, and s2 uses ifupdown. The parts from first-run on begin with one address on each
// server instead, and set everything up in Chromium.
//
// TestAppliance (`make soak SUITE=appliance`) installs the same servers from the ISO image. That image differs from a user's only by the
// kernel arguments of the slow clock, and by the timing profile wan. Pictures of the servers' screens are beside the logs.
//
// Each part of TestServers sets up what it needs, so it can run alone (RUN=name). With KEEP=1 the servers
// stay up afterwards, and the next run continues on them with the current package. The logs, the serial
// consoles and an SSH key are in the directory that the test prints.
//
// Caveats:
//   - An emulated server is too slow for every timing profile. So its clocks run four times slower than
//     real time (see slowdown). Emulated devices, such as the watchdog, keep real time.
//   - The servers lose their leases if other programs keep the CPUs busy.
//   - Linux needs minutes to boot as a nested guest, so the VMs run testdata/guest instead.
//   - QEMU 10.0 can crash when a nested guest uses OVMF with SMM, so all VMs have a BIOS.
package servers
