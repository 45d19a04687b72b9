package scenarios

import (
	"context"
	_ "embed" // the guest
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"quorate/test/lab/minivm"
	"quorate/test/stage"
)

// windowsScenarios check what Windows guests rely on, with other guests.
func windowsScenarios() []scenario {
	return []scenario{{
		name: "generation-id", story: "a guest reads the same generation ID after a migration, a save and a failover, and a new one whenever " +
			"its state is set back or copied", nodes: 2, fresh: true,
		play: followGeneration,
	}, {
		name: "hardware-upgrade", story: "a Windows VM of an earlier version keeps its hardware while it runs, and gets new devices, another " +
			"machine type and Secure Boot by commands", nodes: 2, fresh: true,
		play: upgradeHardware,
	}, {
		name: "freeze", story: "backups, replicas and checkpoints freeze a guest with QEMU's agent only as its settings and the commands say",
		nodes: 2, fresh: true,
		play: freezeByChoice,
	}}
}

//go:embed testdata/generation.bin
var generationGuest []byte

const (
	dc           = "dc"
	noGeneration = "00000000000000000000000000000000"
)

// hostDir returns a directory that all nodes see, and a function that removes it.
func hostDir(s *stage.Stage) (string, func()) {
	dir, err := os.MkdirTemp("/var/tmp", "windows-")
	s.Check(err)
	return dir, func() { _ = os.RemoveAll(dir) }
}

// writeGenerationGuest writes a disk with the guest into dir.
func writeGenerationGuest(s *stage.Stage, dir string) string {
	image := filepath.Join(dir, "guest.raw")
	s.Check(errors.Join(os.WriteFile(image, generationGuest, 0o644), os.Truncate(image, 4<<20)))
	return image
}

func createWithVolume(s *stage.Stage, more ...string) {
	s.Create(more...)
	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add")
}

// replicateTo replicates the VM dc from one site to another.
func replicateTo(a, b *stage.Stage) {
	enrolment := strings.TrimSpace(b.Must("s1", "replica", "peer", "enroll", "--address", b.AddressesAcross()))
	a.Must("s1", "replica", "peer", "add", enrolment, "--address", a.AddressesAcross())
	a.Must("s1", "replica", "enable", dc, "--to", siteB, "--every", "1h")
	a.Must("s1", "replica", "sync", dc)
}

func mustSh(s *stage.Stage, script string) {
	if out, code := s.Sh("s1", "set -e; cd /ClusterStorage/"+volume+"; "+script); code != 0 {
		s.Fatalf("%s: exit status %d: %s", script, code, out)
	}
}

// sighting is a line of the guest.
type sighting struct{ boot, generation string }

var sightingLine = regexp.MustCompile(`G ([0-9a-f]{8}) ([0-9a-f]{32})\n`)

// readGeneration returns a line that the guest of a VM has begun after the call.
func readGeneration(s *stage.Stage, machine string) (seen sighting) {
	before := -1
	s.AfterBoot("the guest of "+machine+" reports its generation ID", func() error {
		out, errs, code := s.Ctl("s1", "vm", "show", machine, "--log", "--log-bytes", "1048576")
		if code != 0 {
			return errors.New(errs)
		}
		lines := sightingLine.FindAllStringSubmatch(out, -1)
		if before < 0 || before > len(lines) {
			before = len(lines)
		}
		if len(lines) < before+2 {
			return fmt.Errorf("it has printed %d lines, and had %d before", len(lines), before)
		}
		seen = sighting{lines[len(lines)-1][1], lines[len(lines)-1][2]}
		return nil
	})
	return seen
}

// generations holds all generation IDs that guests have reported, and the latest line of the guest of dc.
type generations struct {
	known []string
	last  sighting
}

// Whether the guest is expected to have booted.
const (
	withBoot    = true
	withoutBoot = false
)

func (g *generations) expectSame(s *stage.Stage, after string, boots bool) {
	now := readGeneration(s, dc)
	if now.generation != g.last.generation || (now.boot != g.last.boot) != boots {
		s.Fatalf("after %s the guest reports %v; want the generation ID of %v, and a boot = %v", after, now, g.last, boots)
	}
	g.last = now
	s.Tell("after %s the generation ID is the same", after)
}

func (g *generations) expectNew(s *stage.Stage, machine, after string, boots bool) {
	now := readGeneration(s, machine)
	if now.generation == noGeneration || slices.Contains(g.known, now.generation) || (now.boot != g.last.boot) != boots {
		s.Fatalf("after %s the guest reports %v; want a generation ID that is none of %v, and a boot = %v", after, now, g.known, boots)
	}
	g.known = append(g.known, now.generation)
	if machine == dc {
		g.last = now
	}
	s.Tell("after %s the generation ID is new: %s", after, now.generation)
}

// expectNewCopy starts a VM that was made from dc, and stops it again.
func (g *generations) expectNewCopy(s *stage.Stage, machine, after string) {
	s.Must("s1", "vm", "start", machine)
	g.expectNew(s, machine, after, withBoot)
	s.Must("s1", "vm", "stop", machine, "--hard")
}

func followGeneration(a *stage.Stage) {
	dir, remove := hostDir(a)
	defer remove()
	image, g := writeGenerationGuest(a, dir), &generations{}
	b, _ := a.Beside(1)
	createWithVolume(a)
	a.Must("s1", "vm", "create", dc, "--image", image, "--memory", "32MiB")
	a.Must("s1", "vm", "add", dc)
	a.Must("s1", "vm", "start", dc)
	g.expectNew(a, dc, "the creation", withBoot)

	g.throughMoves(a)
	g.throughReverts(a)
	g.throughCopies(a, dir, image)
	createWithVolume(b, "--name", siteB)
	g.throughSites(a, b)
}

func (g *generations) throughMoves(s *stage.Stage) {
	s.Must("s1", "live-migrate", dc, "--to", "s2")
	g.expectSame(s, "a live migration", withoutBoot)
	s.Must("s1", "vm", "save", dc)
	s.Must("s1", "vm", "start", dc)
	g.expectSame(s, "a save", withoutBoot)
	s.Kill("s2")
	s.Eventually("the VM runs on s1", func() error {
		if s.ProcessesOf("s1", dc) == 0 {
			return errors.New("it has no process there")
		}
		return nil
	})
	g.expectSame(s, "a failover", withBoot)
	s.Start("s2")
	s.Eventually("the cluster is healthy", func() error {
		st, err := s.StatusOf("s2")
		if err == nil && !s.Mounted("s2", "/ClusterStorage/"+volume) {
			err = errors.New("s2 has not mounted the volume")
		}
		return errors.Join(err, st.Well())
	})
}

func (g *generations) throughReverts(s *stage.Stage) {
	s.Must("s1", "checkpoint", "create", dc, "--memory")
	g.expectSame(s, "a checkpoint", withoutBoot)
	for _, which := range []string{"a revert with memory", "a second revert to the same checkpoint"} {
		s.Must("s1", "checkpoint", "revert", dc, "--yes")
		g.expectNew(s, dc, which, withoutBoot)
	}
	s.Must("s1", "live-migrate", dc, "--to", "s2")
	g.expectSame(s, "a migration of the reverted VM", withoutBoot)
	s.Must("s1", "vm", "stop", dc)
	s.Must("s1", "vm", "start", dc)
	g.expectSame(s, "a restart of the reverted VM", withBoot)
	s.Must("s1", "checkpoint", "revert", dc, "--yes", "--without-memory")
	g.expectNew(s, dc, "a revert without memory", withBoot)
}

func (g *generations) throughCopies(s *stage.Stage, dir, image string) {
	s.Must("s1", "vm", "clone", dc, "past", "--from-checkpoint", "checkpoint-1")
	s.Must("s1", "vm", "add", "past")
	g.expectNewCopy(s, "past", "a clone of a checkpoint")
	s.Must("s1", "checkpoint", "delete", dc, "--all")
	target := filepath.Join(dir, "nas")
	s.Check(os.Mkdir(target, 0o700))
	s.Must("s1", "backup", "target", "add", target)
	s.Must("s1", "backup", "run", dc)
	g.expectSame(s, "a backup", withoutBoot)
	s.Must("s1", "vm", "stop", dc)

	s.Must("s1", "vm", "clone", dc, "clone")
	s.Must("s1", "vm", "add", "clone")
	g.expectNewCopy(s, "clone", "a clone")
	mustSh(s, "cp -a dc copy; mv copy/dc.yaml copy/copy.yaml")
	s.Must("s1", "vm", "add", "copy", "--new-identity")
	g.expectNewCopy(s, "copy", "vm add --new-identity")
	for _, name := range []string{"imported", "imported-again"} {
		s.Must("s1", "vm", "import", image, "--name", name, "--memory", "32MiB", "--cpus", "1")
		_, _, _ = s.Ctl("s1", "vm", "add", name) // the start fails if this was needed and has failed
		g.expectNewCopy(s, name, "an import")
	}
	s.Must("s1", "backup", "restore", dc, "--as", "restored")
	g.expectNewCopy(s, "restored", "a restore under another name")

	var restore struct{ Trash string }
	s.Check(json.Unmarshal([]byte(s.Must("s1", "backup", "restore", dc, "--replace", "--yes", "-o", "json")), &restore))
	g.expectNewCopy(s, dc, "a restore")
	s.Must("s1", "trash", "restore", restore.Trash, "--replace", "--yes")
	s.Must("s1", "vm", "start", dc)
	g.expectNew(s, dc, "undoing the restore", withBoot)
}

func (g *generations) throughSites(a, b *stage.Stage) {
	replicateTo(a, b)
	b.Must("s1", "replica", "test", dc)
	g.expectNew(b, dc+"-test", "a test failover", withBoot)
	b.Must("s1", "vm", "stop", dc+"-test", "--hard")
	b.Must("s1", "replica", "failover", dc, "--yes")
	g.expectSame(b, "a planned failover to the second site", withBoot)
	b.Must("s1", "replica", "sync", dc)
	a.Must("s1", "replica", "failover", dc, "--yes", "--force")
	g.expectNew(a, dc, "a forced failover", withBoot)
}

func expectOutput(s *stage.Stage, want string, args ...string) {
	s.Eventually(fmt.Sprintf("%v prints %q", args, want), func() error {
		if out, errs, _ := s.Ctl("s1", args...); !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			return errors.New(out + errs)
		}
		return nil
	})
}

func upgradeHardware(s *stage.Stage) {
	dir, remove := hostDir(s)
	defer remove()
	createWithVolume(s)
	s.Must("s1", "vm", "create", dc, "--image", writeGenerationGuest(s, dir), "--memory", "32MiB", "--os", "windows", "--firmware", "bios",
		"--tpm=false", "--network", "br0")
	mustSh(s, `sed -i '/^generation_id:/d; /^tablet:/d; s/^machine_type:.*/machine_type: pc-q35-7.0/' dc/dc.yaml`)
	s.Must("s1", "vm", "add", dc)
	s.Must("s1", "vm", "start", dc)
	g := &generations{last: sighting{generation: noGeneration}}
	g.expectSame(s, "a start without the device", withBoot)
	expectOutput(s, "clusterctl vm set dc --upgrade-devices", "status")
	s.Must("s1", "checkpoint", "create", dc, "--memory")

	refusedWith(s, "vm stop dc", "vm", "set", dc, "--firmware", "uefi")
	refusedWith(s, "the latest that all have is pc-q35-", "vm", "set", dc, "--machine-type", "pc-q35-99.0")
	expectOutput(s, "instead of pc-q35-7.0", "vm", "set", dc, "--upgrade-devices", "--machine-type", "latest", "--clock", "utc")
	expectOutput(s, "Its settings have them already", "status")
	s.Must("s1", "live-migrate", dc, "--to", "s2")
	s.Must("s1", "vm", "save", dc)
	refusedWith(s, "is saved", "vm", "set", dc, "--tpm")
	s.Must("s1", "vm", "start", dc)
	s.Must("s1", "checkpoint", "revert", dc, "--yes")
	g.expectSame(s, "a migration, a save and a revert with the former hardware", withoutBoot)
	// The revert has brought back the checkpoint's settings, which have no tablet.
	expectOutput(s, "clusterctl vm set dc --upgrade-devices", "status")
	s.Must("s1", "vm", "set", dc, "--upgrade-devices", "--clock", "utc")
	s.Must("s1", "vm", "stop", dc)
	s.Must("s1", "vm", "start", dc)
	g.expectNew(s, dc, "the next start", withBoot)
	s.Eventually("status has no more advice", func() error {
		if out := s.Must("s1", "status"); strings.Contains(out, "Windows VM") {
			return errors.New(out)
		}
		return nil
	})

	s.Must("s1", "vm", "stop", dc)
	refusedWith(s, "checkpoint delete", "vm", "set", dc, "--firmware", "uefi")
	s.Must("s1", "checkpoint", "delete", dc, "--all")
	s.Must("s1", "vm", "set", dc, "--firmware", "uefi", "--secure-boot", "--tpm", "--memory", "256MiB")
	expectOutput(s, "Microsoft Windows Production PCA 2011", "vm", "show", dc)
	s.Must("s1", "vm", "start", dc)
	s.Must("s1", "checkpoint", "create", dc)
	expectOutput(s, "Microsoft Windows Production PCA 2011", "vm", "show", dc) // through the overlays that QEMU has open
	s.Tell("%s", s.Must("s1", "vm", "show", dc))
}

// createAgentGuest creates the VM dc with Linux, a mounted file system and QEMU's guest agent.
func createAgentGuest(s *stage.Stage, dir string) {
	cache, err := os.UserCacheDir()
	s.Check(err)
	k, err := minivm.FetchUsual(context.Background(), filepath.Join(cache, "quorate"))
	s.Check(err)
	agent, err := exec.LookPath("qemu-ga")
	if err != nil {
		s.Skip("qemu-ga is not here; install Debian's qemu-guest-agent")
	}
	var files minivm.Files
	s.Check(files.Put("bin/qemu-ga", agent))
	initrd, image := filepath.Join(dir, "initrd"), filepath.Join(dir, "files.raw")
	s.Check(k.Write(initrd, minivm.Initrd{
		Modules: []string{"virtio_pci", "virtio_blk", "virtio_console", "crc32c_generic", "ext4"}, Files: files.All,
		Script: `until [ -b /dev/vda -a -c /dev/vport*p1 ]; do sleep 0.1; done
mkdir /state; mount -t ext4 /dev/vda /mnt
/bin/qemu-ga -t /state -f /state/pid -p /dev/vport*p1 &
until ls -l /proc/$!/fd | grep -q vport; do sleep 0.1; done
while date > /mnt/now; do echo "the guest writes"; sleep 0.3; done`,
	}))
	s.Check(exec.Command("mkfs.ext4", "-q", image, "16M").Run())
	s.Must("s1", "vm", "create", dc, "--image", image, "--memory", "256MiB")
	mustSh(s, fmt.Sprintf(`printf 'kernel: %s\ninitrd: %s\nappend: %s\n' >> dc/dc.yaml`, k.Image, initrd, minivm.BootParameters))
	s.Must("s1", "vm", "add", dc)
}

func freezeByChoice(a *stage.Stage) {
	dir, remove := hostDir(a)
	defer remove()
	b, _ := a.Beside(1)
	createWithVolume(a)
	createAgentGuest(a, dir)
	a.Must("s1", "vm", "start", dc)
	createWithVolume(b, "--name", siteB)
	a.Check(os.Mkdir(filepath.Join(dir, "nas"), 0o700))
	a.Must("s1", "backup", "target", "add", filepath.Join(dir, "nas"))
	expectOutput(a, "the guest writes", "vm", "show", dc, "--log")

	type point struct {
		Consistency string
		AtMS        int64 `json:"at_ms"`
	}
	points := func(s *stage.Stage, list ...string) (all []point) {
		s.Check(json.Unmarshal([]byte(s.Must("s1", append(list, dc, "-o", "json")...)), &all))
		slices.SortFunc(all, func(x, y point) int { return int(x.AtMS - y.AtMS) })
		return all
	}
	replicateTo(a, b)
	a.Must("s1", "replica", "sync", dc)
	all := points(b, "replica", "points")
	for i, p := range all {
		const hour = 3600_000
		if first := i == 0 || p.AtMS/hour != all[i-1].AtMS/hour; len(all) < 2 || (p.Consistency == "frozen") != first {
			a.Fatalf("the replica's restore points are %+v; want several, and only the first of each hour frozen", all)
		}
	}
	for _, c := range []struct{ mode, backup, replica string }{
		{"auto", "frozen", ""}, {"never", "crash", "crash"}, {"always", "frozen", "frozen"},
	} {
		a.Must("s1", "vm", "set", dc, "--freeze", c.mode)
		a.Must("s1", "backup", "run", dc)
		a.Must("s1", "replica", "sync", dc)
		backups, replicas := points(a, "backup", "list"), points(b, "replica", "points")
		if backups[len(backups)-1].Consistency != c.backup || c.replica != "" && replicas[len(replicas)-1].Consistency != c.replica {
			a.Fatalf("with --freeze %s the backups are %+v, and the replica has %+v; want the last ones %+v", c.mode, backups, replicas, c)
		}
	}

	refusedWith(a, "leave out --freeze or --memory", "checkpoint", "create", dc, "--freeze", "--memory")
	for _, c := range []struct{ name, mode, flag string }{{"frozen", "auto", "--freeze"}, {"default", "auto", ""}, {"plain", "never", ""}} {
		name := c.name
		a.Must("s1", "vm", "set", dc, "--freeze", c.mode)
		a.Must("s1", append([]string{"checkpoint", "create", dc, "--name", name}, strings.Fields(c.flag)...)...)
		a.Must("s1", "vm", "clone", dc, name, "--from-checkpoint", name)
		out, _ := a.Sh("s1", "dumpe2fs -h /ClusterStorage/"+volume+"/"+name+"/disk0.raw")
		if !strings.Contains(out, "has_journal") || strings.Contains(out, "needs_recovery") != (name == "plain") {
			a.Fatalf("the file system in the checkpoint %s needs a recovery only if it was not frozen, but has:\n%s", name, out)
		}
	}
	expectOutput(a, "ready, frozen", "checkpoint", "list", dc)
	writes := func() int { return strings.Count(a.Must("s1", "vm", "show", dc, "--log"), "the guest writes") }
	before := writes()
	a.Eventually("the guest is thawed", func() error {
		if writes() < before+2 {
			return errors.New("it does not write")
		}
		return nil
	})
}
