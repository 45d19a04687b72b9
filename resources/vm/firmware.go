package vm

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"quorate/host/files/durable"
	"quorate/resources/vm/firmware"
)

// ErrNoFirmware means that this node lacks a firmware that a VM needs.
var ErrNoFirmware = firmware.ErrMissing

// variablesFile is the file in a VM's directory with the firmware variables, such as the boot order and the
// Secure Boot keys. It is a disk on the Flash bus.
const variablesFile = "firmware.fd"

// firmwareArgs returns the firmware options. The firmware code comes from this node, and must have the same
// size on all nodes; the variables are one of the VM's disks. With Secure Boot, only code in system
// management mode can write to the variables.
func (v invocation) firmwareArgs(files *passedFiles) (machine string, a []string) {
	i := v.settings.variables()
	if i < 0 {
		return v.settings.MachineType, nil
	}
	code, set := files.set("firmware", v.firmware.Mapping.Executable.Filename, unix.O_RDONLY)
	a = append(set, "-blockdev", "driver=file,node-name=firmware-file,read-only=on,filename="+code,
		"-blockdev", "driver=raw,node-name=firmware,read-only=on,file=firmware-file")
	machine = fmt.Sprintf("%s,pflash0=firmware,pflash1=%s", v.settings.MachineType, v.settings.topNode(i))
	if v.settings.SecureBoot {
		machine += ",smm=on"
		// With S3, a guest could change the firmware's data in memory (OVMF/README, "SMM support").
		a = append(a, "-global", "driver=cfi.pflash01,property=secure,value=on", "-global", "ICH9-LPC.disable_s3=1")
	}
	return machine, a
}

// variables is the number of the disk with the firmware's variables, or -1.
func (s Settings) variables() int {
	return slices.IndexFunc(s.Disks, func(d Disk) bool { return d.Bus == Flash })
}

// withVariables adds the firmware variables disk to a new VM's settings if necessary, and returns the
// template file to copy it from.
func (s Settings) withVariables() (Settings, string, error) {
	if s.Firmware != UEFI || s.variables() >= 0 {
		return s, "", nil
	}
	f, err := firmware.Find(firmware.Dirs, s.MachineType, s.SecureBoot)
	if err != nil {
		return s, "", err
	}
	info, err := os.Stat(f.Mapping.Template.Filename)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w (%w)", ErrNoFirmware, err)
	}
	if err != nil {
		return s, "", err
	}
	s.Disks = append(slices.Clone(s.Disks), Disk{Path: variablesFile, Format: "raw", Size: info.Size(), Bus: Flash, Slot: 1})
	return s, f.Mapping.Template.Filename, nil
}

// copyVariables writes the disk with the firmware's variables to a VM's new directory, durably.
func copyVariables(template, folder string) error {
	if template == "" {
		return nil
	}
	text, err := os.ReadFile(template)
	if err == nil {
		err = durable.Write(filepath.Join(folder, variablesFile), text, 0o640)
	}
	if err != nil {
		return fmt.Errorf("vm: the firmware's variables: %w", err)
	}
	return nil
}
