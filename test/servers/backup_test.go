package servers

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// addTarget makes a new directory on the share the backup target until the end of the subtest, and returns it.
func (b *bed) addTarget(t *testing.T) string {
	dir := fmt.Sprintf("%s/backups-%d", sharePath, time.Now().Unix())
	b.s1.run(t, "mkdir "+dir+" && clusterctl backup target add "+dir+" --name share")
	t.Cleanup(func() { b.s1.run(t, "clusterctl backup target remove share") })
	return dir
}

func backupAndRestore(t *testing.T, b *bed) {
	app := b.needApp(t, b.s1)
	b.addTarget(t)
	b.s1.run(t, "clusterctl backup run app")
	app.awaitWrites(t)
	beforeIncrement := app.history()
	b.s1.run(t, "clusterctl backup run app && clusterctl backup list app")
	app.check(t, b.s2, 1)

	b.s2.run(t, "clusterctl backup restore app --as restored")
	b.deleteAfterwards(t, "restored")
	checkDisk(t, b.s2, "restored", beforeIncrement)
	b.s2.run(t, "clusterctl vm start restored")
	b.s2.await(t, "clusterctl vm show restored --log | grep booted")
}

// earlyStart runs a restored and an imported VM before their disks are copied, and attaches a restore point.
func earlyStart(t *testing.T, b *bed) {
	app := b.needApp(t, b.s1)
	target := b.addTarget(t)
	app.awaitWrites(t)
	before := app.history()
	b.s1.run(t, "clusterctl backup run app")
	b.s2.run(t, "clusterctl backup attach app && clusterctl backup attach app --controller usb && clusterctl live-migrate app --to s2")
	app.check(t, b.s1, 1)

	b.s1.run(t, "qemu-img convert -O vmdk "+target+"/app/*/disk0.qcow2 /var/tmp/early.vmdk")
	for name, command := range map[string]string{
		"restored": "backup restore app --as restored --bandwidth " + slowCopy,
		"imported": "vm import /var/tmp/early.vmdk --name imported --memory 128MiB --cpus 1 --disk-bus virtio --bandwidth 48KiB",
	} {
		b.s1.run(t, "clusterctl "+command+" --start --no-wait")
		b.deleteAfterwards(t, name)
		b.s1.awaitBootDuringCopy(t, name)
		b.s1.run(t, "clusterctl vm stop --hard "+name)
		checkDisk(t, b.s2, name, before)
	}
}

// slowCopy is the bandwidth at which the copy of a restore point outlasts the guest's boot.
const slowCopy = "4KiB"

// awaitBootDuringCopy checks that a guest boots from the source of its disk, and waits until it has a plain disk.
func (s *server) awaitBootDuringCopy(t *testing.T, vm string) {
	t.Helper()
	s.await(t, "clusterctl vm show "+vm+" --log | grep booted")
	s.run(t, "clusterctl task list --running | grep disk-copy | grep -w "+vm)
	s.await(t, "test \"$(ls /ClusterStorage/*/"+vm+"/checkpoints)\" = index.json")
}

// verification has a schedule back up, verify and boot a VM with an excluded disk, and then restores its other disk alone.
func verification(t *testing.T, b *bed) {
	b.needCluster(t)
	b.addTarget(t)
	b.createVM(t, "files", "guest.raw", "--network br0")
	b.deleteAfterwards(t, "files")
	b.s1.run(t, "clusterctl vm disk add files --size 16MiB --backup=false")
	b.startOn(t, "files", b.s1)
	before := b.observe(t, "files").history()
	b.s1.run(t, "clusterctl backup schedule --machines files --every 1d --verify-every 7d --verify-boot --verify-expect booted")
	t.Cleanup(func() { b.s1.run(t, "clusterctl backup schedule remove default") })
	b.s1.await(t, "clusterctl backup report | grep 'files@.* is intact and boots'")

	b.s1.run(t, "clusterctl vm stop --hard files")
	b.s1.run(t, "dd if=/dev/zero of=/ClusterStorage/Volume1/files/disk0.raw bs=1M count=2 conv=notrunc,fsync")
	b.s1.run(t, "clusterctl backup restore files --disk disk0.raw --replace --yes")
	checkDisk(t, b.s2, "files", before)
	if _, err := b.s1.try("clusterctl backup restore files --disk disk1.raw --replace --yes"); err == nil ||
		!strings.Contains(err.Error(), "was left out") {
		t.Errorf("the restore of the excluded disk returned %v, want a refusal", err)
	}
}
