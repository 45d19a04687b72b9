package boot

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"uuid"

	"quorate/host/boot/osimage"
)

// Installation is what Install does.
type Installation struct {
	// Disks are one or two, such as /dev/sda.
	Disks []string
	// Keep is the ID of an installation on the disks, whose settings and data stay. If it is empty, all is erased.
	Keep     string
	Progress func(step string, percent int)
	// Configure changes the files in root/etc.
	Configure func(root string) error
}

// Install copies the running image to the boot disks.
func Install(ctx context.Context, in Installation) error { return System{}.install(ctx, in) }

func (s System) install(ctx context.Context, in Installation) error {
	if s.IsAppliance() {
		return errors.New("this server has booted from its disks: boot it from the ISO image")
	}
	if len(in.Disks) != 1 && (len(in.Disks) != 2 || in.Disks[0] == in.Disks[1]) {
		return fmt.Errorf("the boot disks are %q: choose one or two", in.Disks)
	}
	now, err := s.thisBoot()
	for _, path := range in.Disks {
		err = errors.Join(err, s.checkSize(path))
	}
	if err != nil {
		return err
	}
	defer s.stopArrays(ctx)
	if in.Keep == "" {
		s.target = randomHex(8)
		err = s.createArrays(ctx, in)
	} else {
		s.target = in.Keep
		err = s.reuseArrays(ctx, in)
	}
	if err != nil {
		return err
	}
	return s.whileMounted(ctx, stateDir, command{"--types=ext4", arrays[0].device()}, func() error { return s.fillDisks(ctx, in, now) })
}

func (s System) halves(a array) (partitions []string) {
	for _, d := range s.drives() {
		partitions = append(partitions, d.partitions[a.half])
	}
	return partitions
}

func (s System) createArrays(ctx context.Context, in Installation) error {
	in.Progress("Erasing the disks", 0)
	for _, path := range in.Disks {
		if _, err := s.partitionDisk(ctx, path); err != nil {
			return err
		}
	}
	in.Progress("Creating the file systems", 15)
	for _, a := range arrays {
		// The halves need not be equal at first: ext4 reads only what it has written.
		create := command{
			"mdadm", "--create", a.device(), "--run", "--force", "--level=1", "--raid-devices=" + strconv.Itoa(len(in.Disks)),
			"--metadata=1.2", "--bitmap=internal", "--homehost=quorate", "--assume-clean",
		}
		if err := s.run(ctx, append(create, s.halves(a)...), formatCommand(a)); err != nil {
			return err
		}
	}
	return nil
}

// formatCommand chooses blocks of 4 KiB, which suit every later disk.
func formatCommand(a array) command {
	return command{"mkfs.ext4", "-q", "-F", "-b", "4096", "-i", "65536", "-E", "nodiscard", a.device()}
}

// repairLogs replaces the file system of the logs if it is damaged and cannot be mounted. The server would keep them in memory for good.
func (s System) repairLogs(ctx context.Context, in Installation) error {
	logs := arrays[1]
	// The status is ignored, because it is not 0 after a successful repair either (e2fsck(8), EXIT CODE).
	_ = s.run(ctx, command{"e2fsck", "-y", logs.device()})
	wasMounted := false
	err := s.whileMounted(ctx, runDir+"/files", command{"--types=ext4", logs.device()}, func() error {
		wasMounted = true
		return nil
	})
	if wasMounted {
		return err
	}
	checkErr := s.run(ctx, command{"e2fsck", "-fn", logs.device()})
	if checkErr == nil {
		return fmt.Errorf("the file system of the logs is intact, but cannot be mounted (%w): restart, and repeat the installation", err)
	}
	if !reportsDamage(checkErr) {
		return fmt.Errorf("the file system of the logs cannot be mounted or checked (%w): restart, and repeat the installation", checkErr)
	}
	in.Progress("Replacing the destroyed file system of the logs", 78)
	return s.run(ctx, formatCommand(logs))
}

// reportsDamage tells a finding of e2fsck from a run that did not start or was killed. The status is a sum of flags (e2fsck(8), EXIT CODE).
// A file system without any valid superblock gives an operational error.
func reportsDamage(err error) bool {
	const uncorrected, operational = 4, 8
	var exit *exec.ExitError
	return errors.As(err, &exit) && slices.Contains([]int{uncorrected, operational, uncorrected + operational}, exit.ExitCode())
}

func (s System) reuseArrays(ctx context.Context, in Installation) error {
	in.Progress("Opening the earlier installation", 0)
	for _, d := range s.drives() {
		if !slices.Contains(in.Disks, d.path) {
			return fmt.Errorf("%s belongs to the earlier installation too: choose it as well, or take it out", d.path)
		}
	}
	for _, a := range arrays {
		if err := s.assemble(ctx, a); err != nil {
			return err
		}
	}
	return nil
}

// assemble leaves out a half without a superblock, as the initrd does. An interrupted AddDisk leaves one, and mdadm would stop at it.
func (s System) assemble(ctx context.Context, a array, options ...string) error {
	halves := slices.DeleteFunc(s.halves(a), func(half string) bool { return s.run(ctx, command{"mdadm", "--examine", half}) != nil })
	if len(halves) == 0 {
		return fmt.Errorf("no disk has a readable half of the mirror %s: attach the other boot disk, or install a new server", a.name)
	}
	return s.run(ctx, slices.Concat([]string{"mdadm", "--assemble", a.device(), "--run"}, options, halves))
}

func (s System) stopArrays(ctx context.Context) {
	for _, a := range arrays {
		_ = s.run(context.WithoutCancel(ctx), settle, command{"mdadm", "--stop", a.device()}) // it may not have been started
	}
}

func (s System) fillDisks(ctx context.Context, in Installation, now thisBoot) error {
	l := &ledger{Kept: slotA}
	if earlier, _, err := s.load(); err == nil {
		kept := earlier.Images[earlier.Kept]
		oldest := kept.Format
		if earlier.WayBack {
			oldest = min(oldest, earlier.Images[earlier.spare()].Format)
		}
		if now.image.Format < oldest {
			return fmt.Errorf("version %s may not read the database of version %s: use a newer ISO image", now.image.Version, kept.Version)
		}
		l.Kept = earlier.spare()
	}
	l.Images = map[role]osimage.Manifest{l.Kept: now.image}
	in.Progress("Copying and checking the image", 30)
	err := s.onEachDisk(func(d drive) error { return s.writeSlot(ctx, d.partitions[l.Kept], s.Root+runningImage, now.image) })
	if err != nil {
		return err
	}
	if err := s.commit(ctx, l, now); err != nil {
		return err
	}
	in.Progress("Writing the settings", 75)
	if err := s.configure(ctx, in); err != nil {
		return err
	}
	if in.Keep != "" {
		if err := s.repairLogs(ctx, in); err != nil {
			return err
		}
	}
	in.Progress("Installing the boot loaders", 80)
	for _, path := range in.Disks {
		if d, found := s.drive(path); found && s.diskState(d).State != Failed {
			err = s.installLoaders(ctx, d)
		} else {
			err = s.AddDisk(ctx, path)
		}
		if err != nil {
			return err
		}
	}
	s.registerWithFirmware(ctx)
	return s.resizeArrays(ctx, len(in.Disks))
}

// configure mounts /etc as the initrd does: the mirror has the files that differ from the image's.
func (s System) configure(ctx context.Context, in Installation) error {
	const root = runDir + "/target"
	if err := errors.Join(os.MkdirAll(s.Root+stateDir+"/etc", 0o755), os.MkdirAll(s.Root+stateDir+"/work", 0o700)); err != nil {
		return err
	}
	options := fmt.Sprintf("--options=lowerdir=%s/etc,upperdir=%[2]s/etc,workdir=%[2]s/work,xino=off", imageRoot, stateDir)
	return s.whileMounted(ctx, root+"/etc", command{"--types=overlay", options, "overlay"}, func() error {
		host := uuid.New().String()
		identity := map[string]string{
			"/etc/machine-id":                randomHex(16),
			"/etc/iscsi/initiatorname.iscsi": "InitiatorName=iqn.1993-08.org.debian:01:" + randomHex(6),
			"/etc/nvme/hostid":               host,
			"/etc/nvme/hostnqn":              "nqn.2014-08.org.nvmexpress:uuid:" + host, // NVMe Base 2.0, 4.5
		}
		for path, text := range identity {
			if s.readText(root+path) != "" {
				continue
			}
			if err := s.createFile(root+path, text+"\n"); err != nil {
				return err
			}
		}
		return in.Configure(s.Root + root)
	})
}

// Inspect lets read see an earlier installation, and writes nothing to its disks. root/etc has only the files that were changed.
func Inspect(ctx context.Context, installation string, read func(root string) error) error {
	s, state := System{target: installation}, arrays[0]
	if err := s.assemble(ctx, state, "--readonly"); err != nil {
		return err
	}
	defer s.stopArrays(ctx)
	withoutReplay := command{"--types=ext4", "--options=ro,noload", state.device()}
	return s.whileMounted(ctx, stateDir, withoutReplay, func() error { return read(stateDir) })
}

func randomHex(bytes int) string {
	random := make([]byte, bytes)
	_, _ = rand.Read(random) // it never fails
	return hex.EncodeToString(random)
}
