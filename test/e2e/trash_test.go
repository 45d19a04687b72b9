package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"quorate/test/kit/skip"
	"quorate/test/stage"
)

// smallVolume is a cluster of one node whose only volume has less than 200 MiB.
type smallVolume struct {
	*stage.Stage
	t *testing.T
}

const smallRoot = "/ClusterStorage/Volume1/"

// bootSector prints "tick" to the serial port at each timer interrupt. It boots at once, and needs almost no CPU.
const bootSector = `truncate -s 8M /guest.raw
printf '\061\300\216\330\373\364\276\040\174\254\204\300\164\366\272\370\003\356\353\365' | dd of=/guest.raw conv=notrunc status=none
printf 'tick\r\n' | dd of=/guest.raw bs=1 seek=32 conv=notrunc status=none
printf '\125\252' | dd of=/guest.raw bs=1 seek=510 conv=notrunc status=none`

func (v smallVolume) ctl(line string) string {
	v.t.Helper()
	return v.Must("s1", strings.Fields(line)...)
}

func (v smallVolume) sh(line string) string {
	v.t.Helper()
	out, code := v.Sh("s1", "cd "+smallRoot+" && set -e\n"+line)
	if code != 0 {
		v.t.Fatalf("%s: exit status %d\n%s", line, code, out)
	}
	return strings.TrimSpace(out)
}

// refused runs a command that must be rejected with a message that contains the given words.
func (v smallVolume) refused(line string, words ...string) {
	v.t.Helper()
	out, errs, code := v.Ctl("s1", strings.Fields(line)...)
	if code == 0 || slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(out+errs, w) }) {
		v.t.Fatalf("%s: exit status %d, want a refusal with %q\n%s%s", line, code, words, out, errs)
	}
}

func (v smallVolume) awaitOutput(line, word string) {
	v.t.Helper()
	v.Eventually(line+" shows "+word, func() error {
		if out, errs, _ := v.Ctl("s1", strings.Fields(line)...); !strings.Contains(out, word) {
			return errors.New(out + errs)
		}
		return nil
	})
}

func (v smallVolume) machine(name string) {
	v.ctl("vm create " + name + " --image /guest.raw --memory 32MiB")
	v.ctl("vm add " + name)
}

func (v smallVolume) pid(name string) string {
	return v.sh("cat /run/quorate/machines/" + name + "/qemu.pid")
}

// trashed returns the VM names of the trash entries, oldest first.
func (v smallVolume) trashed() (machines []string) {
	var entries []struct{ Machine string }
	v.Check(json.Unmarshal([]byte(v.ctl("trash list -o json")), &entries))
	for _, e := range entries {
		machines = append(machines, e.Machine)
	}
	return machines
}

// clear removes all VMs and files. It also works with versions that have no trash.
func (v smallVolume) clear() {
	v.sh(
		`for m in $(clusterctl vm list -o json | jq -r '.[].name'); do clusterctl vm stop $m --hard; clusterctl vm remove $m --discard-state; done
rm -rf ./* .media/*; clusterctl trash empty --yes || true`)
}

// TestNothingIsDestroyedUnchecked covers the cases that need a real QEMU or a full volume.
func TestNothingIsDestroyedUnchecked(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	s := stage.Raise(t, 1)
	s.Create("--quorum", "node-majority")
	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add", "Cluster Disk 3")
	smallVolume{s, t}.sh(bootSector + "\nclusterctl backup target add " + t.TempDir())
	for _, c := range []struct {
		name string
		play func(smallVolume)
	}{
		{"revert without the ISO image", revertWithoutISO},
		{"revert on a full volume", revertOnFullVolume},
		{"revert of a copy", revertOfCopy},
		{"copied settings", copiedSettings},
		{"log of a namesake", logOfNamesake},
		{"restore", restoreIsChecked},
		{"trash gives way", trashGivesWay},
		{"deleted directory", deletedDirectory}, // last, because it adds a volume
	} {
		t.Run(c.name, func(t *testing.T) {
			v := smallVolume{s.In(t), t}
			v.clear()
			c.play(v)
		})
	}
}

func revertWithoutISO(v smallVolume) {
	v.machine("m")
	v.sh("truncate -s 1M tools.iso; clusterctl vm insert m " + smallRoot + "tools.iso")
	v.ctl("vm start m")
	v.ctl("checkpoint create m --name before --memory")
	v.ctl("vm eject m --force")
	pid := v.pid("m")
	v.sh("mv tools.iso away.iso")
	v.refused("checkpoint revert m before --yes", "tools.iso", "--without-memory")
	v.sh("mv away.iso tools.iso; echo damage | dd of=$(ls m/checkpoints/*.state) bs=1 seek=9000 conv=notrunc")
	v.refused("checkpoint revert m before --yes", "damaged")
	if now := v.pid("m"); now != pid {
		v.t.Fatalf("after the refusals the VM has the process %s, want %s", now, pid)
	}
	if out := v.ctl("checkpoint revert m before --without-memory --yes"); !strings.Contains(out, "is online") {
		v.t.Fatalf("revert --without-memory printed %q, want the VM online", out)
	}
	if out := v.ctl("trash restore m --yes"); !strings.Contains(out, "To undo this") {
		v.t.Fatalf("trash restore of the state before the revert printed %q, want an undo hint", out)
	}
	v.ctl("checkpoint delete m --all")
	if left := v.trashed(); len(left) > 0 {
		v.t.Errorf("trash after deleting all checkpoints = %v, want empty", left)
	}
}

func revertOnFullVolume(v smallVolume) {
	v.machine("m")
	v.ctl("vm start m")
	v.ctl("checkpoint create m")
	pid := v.pid("m")
	v.sh("fallocate -l 300M filler || true")
	v.refused("checkpoint revert m --yes", "is full", "Nothing was changed")
	if now := v.pid("m"); now != pid {
		v.t.Fatalf("after the refusal the VM has the process %s, want %s", now, pid)
	}
}

func revertOfCopy(v smallVolume) {
	v.machine("m")
	v.ctl("vm start m")
	v.ctl("checkpoint create m --memory")
	v.sh("cp -a m copy; mv copy/m.yaml copy/copy.yaml; clusterctl vm add copy --new-identity; clusterctl vm start copy")
	v.refused("checkpoint revert copy --yes", "UUID", "which m has")
}

func copiedSettings(v smallVolume) {
	v.machine("m")
	v.machine("twin")
	v.ctl("vm start m")
	v.sh("cp m/m.yaml twin/twin.yaml")
	v.refused("vm start twin", "UUID", "with which m runs")
	v.ctl("vm stop twin --hard")
	v.ctl("vm stop m --hard")
	v.ctl("vm start twin")
}

func logOfNamesake(v smallVolume) {
	v.machine("m")
	v.ctl("vm start m")
	v.awaitOutput("vm show m --log", "tick")
	v.ctl("vm stop m --hard")
	v.ctl("vm set m --name renamed")
	v.machine("m")
	if out := v.ctl("vm show m --log"); strings.Contains(out, "tick") {
		v.t.Errorf("a VM that never ran shows the console of an earlier VM of the same name")
	}
	if out := v.ctl("vm show renamed --log"); !strings.Contains(out, "tick") {
		v.t.Errorf("a renamed VM has lost its console: %s", out)
	}
	if out := v.ctl("events --group renamed"); strings.Count(out, "m is highly available") != 1 {
		v.t.Errorf("the events of a renamed VM must include its own addition, and none of another VM of the same name:\n%s", out)
	}
}

// deletedDirectory also follows "Deleted files" in docs/howto/recovery.md, on a directory volume: one on a LUN keeps the disk.
func deletedDirectory(v smallVolume) {
	v.machine("kept")
	v.ctl("vm start kept")
	v.sh("if rm kept/disk0.raw; then exit 1; fi")

	const dir = "/ClusterStorage/Volume2/m"
	v.ctl("csv add --local --path " + v.t.TempDir())
	v.ctl("vm create m --image /guest.raw --memory 32MiB --volume Volume2 --start")
	v.sh("rm -r " + dir)
	v.awaitOutput("events --level error", "m runs with files that were deleted")
	v.awaitOutput("status", "Do not stop the VM")
	v.sh(fmt.Sprintf(`mkdir %[2]s; fd=$(ls -l /proc/%[1]s/fd | awk '/m\/disk0.raw/ { print $9; exit }')
cp --sparse=always /proc/%[1]s/fd/$fd %[2]s/disk0.raw
sed -n '/^settings:/,/^[a-z]/s/^    //p' /run/quorate/machines/m/machine.yaml > %[2]s/m.yaml`, v.pid("m"), dir))
	v.awaitOutput("status", "replaced: "+dir+"/disk0.raw") // the VM still writes to the deleted file
	v.ctl("vm stop m --hard")
	v.ctl("vm start m")
	v.sh("cmp /guest.raw " + dir + "/disk0.raw")
	v.Eventually("the warning clears", func() error {
		if out, _, _ := v.Ctl("s1", "status"); strings.Contains(out, "deleted") {
			return errors.New(out)
		}
		return nil
	})
}

func restoreIsChecked(v smallVolume) {
	v.machine("db")
	v.sh("clusterctl vm disk add db --size 40MiB; dd if=/dev/urandom of=db/disk1.raw bs=1M count=40 conv=notrunc; clusterctl backup run db")
	v.sh("clusterctl vm disk add db --size 1MiB; echo later | dd of=db/disk2.raw conv=notrunc")
	v.sh("echo newer | dd of=db/disk1.raw conv=notrunc")
	v.sh("fallocate -l $(( $(stat -f -c '%a * %S' .) - 20000000 )) filler")
	v.refused("backup restore db --replace --yes", "41 MiB of data", "nothing was changed")
	v.sh("rm filler; while [ $(( $(stat -f -c '%a * %S' .) )) -lt 100000000 ]; do sleep 0.01; done")
	v.ctl("backup restore db --replace --yes")
	v.sh("grep -q later db/disk2.raw; if grep -q newer db/disk1.raw; then exit 1; fi")
	v.sh("clusterctl trash restore db --yes; grep -q later db/disk2.raw; grep -q newer db/disk1.raw")
}

// trashGivesWay deletes VMs to free space, and uses that space immediately.
func trashGivesWay(v smallVolume) {
	for _, name := range []string{"old", "mid", "new"} {
		v.machine(name)
		v.sh("fallocate -l 40M " + name + "/data")
	}
	v.sh("for m in old mid new; do clusterctl vm delete $m --yes; done")
	if got := v.trashed(); !slices.Equal(got, []string{"old", "mid", "new"}) {
		v.t.Fatalf("the trash has %v, want the three VMs", got)
	}
	since := v.sh("clusterctl events -o json | jq .id | tail -1")
	v.sh("fallocate -l 80M more")
	v.awaitOutput("events --level warning", "the deleted VM old is deleted permanently from its trash")
	if got := v.trashed(); !slices.Contains(got, "new") {
		v.t.Errorf("the trash has %v, want the newest VM to stay", got)
	}
	if out := v.ctl("events --after " + since); strings.Contains(out, "full") {
		v.t.Errorf("the trash has caused a warning about space:\n%s", out)
	}
	upload := v.t.TempDir() + "/big.raw"
	v.sh("rm more; yes | head -c 140M > " + upload)
	v.refused("media add "+upload, "reserved for VMs and the trash")
	if got := v.trashed(); !slices.Contains(got, "new") {
		v.t.Errorf("the trash has %v after a refused upload, want the newest VM to stay", got)
	}
	v.ctl("trash empty --yes")
	v.ctl("media add " + upload)
}
