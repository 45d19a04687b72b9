package servers

import (
	"os"
	"strings"
	"testing"
)

// checkFastDisks checks that the process of a VM has a ring for asynchronous I/O.
func (s *server) checkFastDisks(t *testing.T, vm string) {
	t.Helper()
	s.await(t, "grep -cF '[aio]' /proc/"+s.qemuPID(t, vm)+"/maps")
}

// queuesAndVhost checks that each queue of each NIC has vhost, also of a NIC that is added, and after a migration. The VM
// also has an I/O thread, and the vCPUs and timers of Windows.
func queuesAndVhost(t *testing.T, b *bed) {
	b.needCluster(t)
	b.createVM(t, "wide", "guest.raw", "--network br0 --cpus 2 --os windows --firmware bios --secure-boot=false --tpm=false "+
		"--card virtio --disk-bus virtio --cpu-model host")
	b.deleteAfterwards(t, "wide")
	b.s1.run(t, "echo 'io_thread: true' >>/ClusterStorage/Volume1/wide/wide.yaml")
	b.startOn(t, "wide", b.s1)
	wide := b.observe(t, "wide")
	wantVhosts := func(s *server, want string) {
		t.Helper()
		if got := s.run(t, "ls -l /proc/"+s.qemuPID(t, "wide")+"/fd | grep -c vhost-net"); got != want {
			t.Errorf("QEMU on %s has %s descriptors of vhost-net, want %s", s.name, got, want)
		}
	}
	wantVhosts(b.s1, "2")
	b.s1.run(t, "clusterctl vm nic add wide --network br0 --model virtio")
	wantVhosts(b.s1, "4")
	b.s1.run(t, "clusterctl live-migrate wide --to s2")
	wantVhosts(b.s2, "4")
	b.s2.run(t, "grep -cza '^virtio-blk-pci.iothread=' /proc/"+b.s2.qemuPID(t, "wide")+"/cmdline")
	wide.check(t, b.s1, 1)
}

// internalError runs a guest that jumps into the video memory, which KVM cannot execute.
func internalError(t *testing.T, b *bed) {
	b.needCluster(t)
	disk := make([]byte, 1<<20)
	copy(disk, "\xea\x00\x00\x00\xa0") // jmp 0xa000:0
	copy(disk[sectorSize-2:], "\x55\xaa")
	must(t, os.WriteFile(b.dir+"/share/crashing.raw", disk, 0o644))
	b.createVM(t, "crashing", "crashing.raw", "")
	b.deleteAfterwards(t, "crashing")
	b.s1.try("clusterctl vm start crashing") // it may fail before the command has seen it run
	b.s1.await(t, "clusterctl events | grep 'crashing is failed'")
	if events := b.s1.run(t, "clusterctl events"); !strings.Contains(events, "internal error") {
		t.Errorf("no event names the internal error:\n%s", events)
	}
}
