package vm

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"

	"quorate/internal/vmsetting"
	"quorate/resources"
)

// Limits of a VM.
const (
	maxDisks    = 16
	maxNetworks = 8
)

var (
	uuidShape  = regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$`)
	modelShape = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._+-]*(,[+-]?[A-Za-z0-9._-]+(=[A-Za-z0-9._-]+)?)*$`)
	typeShape  = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)
)

// ErrBadName means that a name is not allowed for a VM.
var ErrBadName = errors.New("cannot be the name of a VM")

// CheckName returns an ErrBadName if a name is not allowed for a VM.
func CheckName(name string) error {
	if err := resources.CheckLabel(name); err != nil {
		return fmt.Errorf("%q %w: %w", name, ErrBadName, err)
	}
	return nil
}

// Validate returns all errors in the settings.
func (s Settings) Validate() error {
	var faults []error
	fault := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
	if err := CheckName(s.Name); err != nil {
		faults = append(faults, err)
	}
	if !uuidShape.MatchString(s.UUID) {
		fault("uuid %q must have the form xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx in lower-case hexadecimal", s.UUID)
	}
	if !typeShape.MatchString(s.MachineType) {
		fault("machine_type %q is not a machine type of QEMU, such as %s", s.MachineType, DefaultMachineType)
	}
	for setting, value := range vmsetting.In(s) {
		faults = append(faults, setting.Check(value))
	}
	if !modelShape.MatchString(s.CPUModel) {
		fault("cpu_model %q is not a CPU model, such as %s", s.CPUModel, DefaultCPUModel)
	}
	if s.Kernel == "" && s.Initrd+s.Append != "" {
		fault("initrd and append need a kernel")
	}
	faults = append(faults, s.validateHardware()...)
	faults = append(faults, s.validateCapacity()...)
	faults = append(faults, s.validateDisks()...)
	faults = append(faults, s.validateSerials()...)
	faults = append(faults, s.validateLimits()...)
	faults = append(faults, s.validateNetworks()...)
	return errors.Join(faults...)
}

func (s Settings) validateDisks() (faults []error) {
	if len(s.Disks) > maxDisks {
		faults = append(faults, fmt.Errorf("there are %d disks; at most %d are allowed", len(s.Disks), maxDisks))
	}
	if len(s.Disks) == 0 && s.ISO == "" && s.Kernel == "" {
		faults = append(faults, errors.New("nothing to boot from: add a disk, an iso or a kernel"))
	}
	if err := checkOverlays(s.Overlays); err != nil {
		faults = append(faults, err)
	}
	seen := make(map[string]bool)
	for i, d := range s.Disks {
		if d.Path == "" || seen[d.Path] {
			faults = append(faults, fmt.Errorf("disks[%d].path %q is empty or used twice", i, d.Path))
		}
		seen[d.Path] = true
		if d.Format != "raw" && d.Format != "qcow2" {
			faults = append(faults, fmt.Errorf("disks[%d].format %q must be raw or qcow2", i, d.Format))
		}
		if d.Size <= 0 {
			faults = append(faults, fmt.Errorf("disks[%d].size %d is not a valid size in bytes", i, d.Size))
		}
	}
	for _, p := range []string{s.ISO, s.Kernel, s.Initrd, s.Append} {
		if strings.ContainsRune(p, 0) {
			faults = append(faults, fmt.Errorf("%q contains a zero byte", p))
		}
	}
	return faults
}

func (s Settings) validateNetworks() (faults []error) {
	if len(s.Networks) > maxNetworks {
		faults = append(faults, fmt.Errorf("there are %d networks; at most %d are allowed", len(s.Networks), maxNetworks))
	}
	seen := make(map[string]bool)
	for i, n := range s.Networks {
		if n.Name == "" {
			faults = append(faults, fmt.Errorf("networks[%d].name is empty", i))
		}
		mac, err := net.ParseMAC(n.MAC)
		if err != nil || len(mac) != 6 || mac[0]&1 != 0 {
			faults = append(faults, fmt.Errorf("networks[%d].mac %q is not a valid MAC address: write it as 52:54:00:12:34:56", i, n.MAC))
			continue
		}
		if seen[mac.String()] {
			faults = append(faults, fmt.Errorf("networks[%d].mac %s is used twice", i, n.MAC))
		}
		seen[mac.String()] = true
	}
	return faults
}
