// Package boot manages the boot disks of the appliance: it installs an image, tries another, and replaces a disk.
//
// Each disk can boot alone. It has the boot loaders, GRUB's variables, two slots for images, and halves of two mirrors (layout.go).
// The file boot.json on a mirror says what all disks should have (ledger.go). Every change writes that file first and the disks second,
// and every boot completes what a power cut has interrupted. The initrd, in packaging/iso/files, copies the image into memory.
package boot

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"quorate/host/boot/osimage"
	"quorate/host/files/durable"
	"quorate/host/system/tool"
)

// SpoolDir is for update files. It is not on the file system of the database.
const SpoolDir = "/var/lib/quorate/images"

// What the initrd leaves. systemd does not unmount what is below /run/initramfs.
const (
	runDir       = "/run/initramfs/quorate"
	runningImage = runDir + "/memory/image"
	imageRoot    = runDir + "/root"
	stateDir     = runDir + "/state"
	ledgerFile   = stateDir + "/boot.json"
	// damagedList names the slots in which the running image was damaged.
	damagedList = runDir + "/damaged"
	// A line in deadlinePipe ends the process that resets a server in trial.
	deadlinePipe = runDir + "/deadline"
)

// System is the server on which this process runs.
type System struct {
	// Root precedes all paths, in tests.
	Root string

	// target is the installation on which the installer works.
	target string
	// beforeWrite lets tests cut the power.
	beforeWrite func()
}

func (s System) readText(path string) string {
	text, _ := os.ReadFile(s.Root + path)
	return strings.TrimSpace(string(text))
}

// KernelArguments returns the words of the kernel's command line, or nil if it cannot be read.
func (s System) KernelArguments() []string {
	proc, err := procfs.NewFS(s.Root + "/proc")
	if err != nil {
		return nil
	}
	words, _ := proc.CmdLine()
	return words
}

// argument returns the value of quorate.NAME on the kernel's command line.
func (s System) argument(name string) string {
	for _, word := range s.KernelArguments() {
		if value, found := strings.CutPrefix(word, "quorate."+name+"="); found {
			return value
		}
	}
	return ""
}

func (s System) installation() string {
	if s.target != "" {
		return s.target
	}
	return s.argument("installation")
}

// IsAppliance reports whether the server was installed from the ISO image.
func (s System) IsAppliance() bool { return s.installation() != "" }

// Keys returns the key of the image's builder, and those that root has added.
func (s System) Keys() (keys []ed25519.PublicKey, err error) {
	added, err := filepath.Glob(s.Root + "/etc/quorate/image-keys/*.pem")
	if err != nil {
		return nil, err
	}
	for _, path := range append(added, s.Root+"/usr/lib/quorate/image-key.pem") {
		key, err := osimage.ReadPublicKey(path)
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

func (s System) thisBoot() (thisBoot, error) {
	image, err := describe(s.Root + runningImage)
	return thisBoot{
		id: s.readText("/proc/sys/kernel/random/boot_id"), image: image, isTrial: s.argument("trial") != "",
		isChosen: s.argument("chosen") != "",
	}, err
}

func (s System) load() (*ledger, thisBoot, error) {
	if !s.IsAppliance() {
		return nil, thisBoot{}, errors.New("this server was not installed from Quorate's ISO image")
	}
	data, err := os.ReadFile(s.Root + ledgerFile)
	if err != nil {
		return nil, thisBoot{}, err
	}
	var l ledger
	if json.Unmarshal(data, &l) != nil || l.Images[l.Kept].ID == "" {
		return nil, thisBoot{}, fmt.Errorf("%s is damaged: install this server again, and keep its identity", ledgerFile)
	}
	now, err := s.thisBoot()
	return &l, now, err
}

func (s System) save(l *ledger) error {
	data, err := json.MarshalIndent(l, "", "\t")
	if err != nil || string(data) == s.readText(ledgerFile) {
		return err
	}
	s.announceWrite()
	return durable.Write(s.Root+ledgerFile, data, 0o600)
}

func (s System) announceWrite() {
	if s.beforeWrite != nil {
		s.beforeWrite()
	}
}

// change runs a step that excludes all others, also those of other processes.
func (s System) change(step func(*ledger, thisBoot) error) error {
	if s.IsAppliance() {
		lock, err := os.Open(s.Root + runDir)
		if err != nil {
			return err
		}
		defer lock.Close()
		if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
			return err
		}
	}
	l, now, err := s.load()
	if err != nil {
		return err
	}
	return step(l, now)
}

// command is a program of the image, and its arguments.
type command []string

// run stops at the first command that fails.
func (s System) run(ctx context.Context, commands ...command) error {
	for _, c := range commands {
		if _, err := (tool.Finder{Root: s.Root}).Run(ctx, c[0], c[1:]...); err != nil {
			return err
		}
	}
	return nil
}
