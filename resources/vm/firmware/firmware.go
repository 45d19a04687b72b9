// Package firmware finds the UEFI firmware that is installed on this node, by the descriptions that
// distributions bring with it. It is called by resources/vm.
package firmware

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"

	"quorate/internal/bounded"
)

// Dirs have descriptions of installed firmware, one file each. If two directories have a
// file of the same name, the first one counts (docs/interop/firmware.json of QEMU).
var Dirs = []string{"/etc/qemu/firmware", "/usr/share/qemu/firmware"}

// ErrMissing means that this node lacks a firmware that a VM needs.
var ErrMissing = errors.New("this node has no such firmware: install the package ovmf, or edk2-ovmf on Red Hat Enterprise Linux")

// Description describes a firmware (docs/interop/firmware.json of QEMU, "Firmware").
type Description struct {
	Interfaces []string `json:"interface-types"`
	Mapping    struct {
		Device     string `json:"device"`
		Executable File   `json:"executable"`
		Template   File   `json:"nvram-template"`
	} `json:"mapping"`
	Targets []struct {
		Architecture string   `json:"architecture"`
		Machines     []string `json:"machines"`
	} `json:"targets"`
	Features []string `json:"features"`
}

// File is a part of a firmware.
type File struct {
	Filename string `json:"filename"`
	Format   string `json:"format"`
}

// serves reports whether the firmware is a UEFI for a machine type, with or without Secure Boot. For Secure
// Boot, the variables must already contain the keys, because otherwise any OS could boot.
func (f Description) serves(machine string, secure bool) bool {
	has := func(feature string) bool { return slices.Contains(f.Features, feature) }
	if !slices.Contains(f.Interfaces, "uefi") || f.Mapping.Device != "flash" || f.Mapping.Executable.Format != "raw" ||
		f.Mapping.Template.Format != "raw" {
		return false
	}
	if secure != (has("secure-boot") && has("enrolled-keys")) || !secure && has("requires-smm") {
		return false
	}
	for _, t := range f.Targets {
		for _, pattern := range t.Machines {
			if is, _ := path.Match(pattern, machine); is && t.Architecture == "x86_64" {
				return true
			}
		}
	}
	return false
}

// Find returns the first installed firmware, in file name order, that suits a VM.
func Find(dirs []string, machine string, secure bool) (Description, error) {
	files := map[string]string{}
	for _, dir := range slices.Backward(dirs) {
		found, _ := filepath.Glob(filepath.Join(dir, "*.json")) // its only error is a bad pattern
		for _, file := range found {
			files[filepath.Base(file)] = file
		}
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		f, err := read(files[name])
		if err == nil && f.serves(machine, secure) {
			return f, nil
		}
	}
	what := "firmware: uefi"
	if secure {
		what += " with secure_boot"
	}
	return Description{}, fmt.Errorf("%s: %w", what, ErrMissing)
}

func read(file string) (out Description, err error) {
	f, err := os.Open(file)
	if err != nil {
		return out, err
	}
	defer f.Close()
	text, err := bounded.Read(f, bounded.Settings)
	if err != nil {
		return out, err
	}
	return out, json.Unmarshal(text, &out)
}
