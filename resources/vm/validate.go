package vm

import (
	"errors"
	"net"
	"regexp"
	"strings"

	"quorate/internal/catalog"
	"quorate/resources"
	"quorate/resources/vm/vmsetting"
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
var ErrBadName = catalog.CannotBeVMName.Err()

// CheckName returns an ErrBadName if a name is not allowed for a VM.
func CheckName(name string) error {
	if err := resources.CheckLabel(name); err != nil {
		return catalog.ValueWithCauses.Err(name, ErrBadName, err)
	}
	return nil
}

// Validate returns all errors in the settings.
func (s Settings) Validate() error {
	var faults []error
	fault := func(err error) { faults = append(faults, err) }
	if err := CheckName(s.Name); err != nil {
		faults = append(faults, err)
	}
	if !uuidShape.MatchString(s.UUID) {
		fault(catalog.UUIDInvalid.Err(s.UUID))
	}
	if !typeShape.MatchString(s.MachineType) {
		fault(catalog.MachineTypeInvalid.Err(s.MachineType, DefaultMachineType))
	}
	for setting, value := range vmsetting.In(s) {
		faults = append(faults, setting.Check(value))
	}
	if !modelShape.MatchString(s.CPUModel) {
		fault(catalog.NotACPUModel.Err(s.CPUModel, DefaultCPUModel))
	}
	if s.Kernel == "" && s.Initrd+s.Append != "" {
		fault(catalog.InitrdNeedsKernel.Err())
	}
	faults = append(faults, s.validateHardware()...)
	faults = append(faults, s.validateCapacity()...)
	faults = append(faults, s.validateDisks()...)
	faults = append(faults, s.validateSerials()...)
	faults = append(faults, s.validateSectors()...)
	faults = append(faults, s.validateLimits()...)
	faults = append(faults, s.validateNetworks()...)
	return errors.Join(faults...)
}

func (s Settings) validateDisks() (faults []error) {
	if len(s.Disks) > maxDisks {
		faults = append(faults, catalog.TooManyDisks.Err(len(s.Disks), maxDisks))
	}
	if len(s.Disks) == 0 && s.ISO == "" && s.Kernel == "" {
		faults = append(faults, catalog.NoBootDevice.Err())
	}
	if err := checkOverlays(s.Overlays); err != nil {
		faults = append(faults, err)
	}
	seen := make(map[string]bool)
	for i, d := range s.Disks {
		if d.Path == "" || seen[d.Path] {
			faults = append(faults, catalog.DiskPathInvalid.Err(i, d.Path))
		}
		seen[d.Path] = true
		if d.Format != "raw" && d.Format != "qcow2" {
			faults = append(faults, catalog.DiskFormatInvalid.Err(i, d.Format))
		}
		if d.Size <= 0 {
			faults = append(faults, catalog.DiskSizeInvalid.Err(i, d.Size))
		}
	}
	for _, p := range []string{s.ISO, s.Kernel, s.Initrd, s.Append} {
		if strings.ContainsRune(p, 0) {
			faults = append(faults, catalog.ZeroByte.Err(p))
		}
	}
	return faults
}

func (s Settings) validateNetworks() (faults []error) {
	if len(s.Networks) > maxNetworks {
		faults = append(faults, catalog.TooManyNics.Err(len(s.Networks), maxNetworks))
	}
	seen := make(map[string]bool)
	for i, n := range s.Networks {
		if n.Name == "" {
			faults = append(faults, catalog.NICWithoutNetwork.Err(i))
		}
		mac, err := net.ParseMAC(n.MAC)
		if err != nil || len(mac) != 6 || mac[0]&1 != 0 {
			faults = append(faults, catalog.MACInvalid.Err(i, n.MAC))
			continue
		}
		if seen[mac.String()] {
			faults = append(faults, catalog.MACUsedTwice.Err(i, n.MAC))
		}
		seen[mac.String()] = true
	}
	return faults
}
