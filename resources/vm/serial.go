package vm

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v4"

	"quorate/internal/catalog"
)

// serialShape has the 20 characters that SATA and virtio allow (ide_identify in hw/ide/core.c of QEMU, and VIRTIO_BLK_ID_BYTES), of
// those that udev keeps in the names in /dev/disk/by-id.
var serialShape = regexp.MustCompile(`^[A-Za-z0-9._-]{1,20}$`)

// WithSerials returns the settings with a serial number for each disk that lacks one.
func (s Settings) WithSerials() Settings {
	s.Disks = slices.Clone(s.Disks)
	for i, d := range s.Disks {
		if d.Serial == "" && d.bus() != Flash {
			s.Disks[i].Serial = s.newSerial(d.Path)
		}
	}
	return s
}

// SerialForNew returns the serial number of a disk that is added at path: wanted, unless that is empty or taken. It is empty if the VM's
// other disks have none, because older nodes and sites may have to read its settings.
func (s Settings) SerialForNew(path, wanted string) string {
	switch {
	case !slices.ContainsFunc(s.Disks, func(d Disk) bool { return d.Serial != "" }):
		return ""
	case wanted != "" && !s.hasSerial(wanted):
		return wanted
	}
	return s.newSerial(path)
}

func (s Settings) hasSerial(serial string) bool {
	return slices.ContainsFunc(s.Disks, func(d Disk) bool { return d.Serial == serial })
}

// newSerial derives an unused serial number from the VM's UUID and the name of the file. So a file that is removed and added again,
// as from the trash, has the same one.
func (s Settings) newSerial(path string) string {
	for attempt := 0; ; attempt++ {
		sum := sha256.Sum256(fmt.Appendf(nil, "%s %s %d", s.UUID, filepath.Base(path), attempt))
		if serial := fmt.Sprintf("QR%X", sum[:9]); !s.hasSerial(serial) {
			return serial
		}
	}
}

// renewSerials replaces the serial numbers in the settings of a clone, which already have its UUID. Guests that form a cluster of their
// own must not report the same disks.
func renewSerials(fields *yaml.Node) error {
	disks := valueOf(fields, "disks")
	if disks == nil {
		return nil
	}
	var clone Settings
	id := valueOf(fields, "uuid")
	if id == nil { // a merge key supplies that of the source
		return catalog.SettingsWithAnchors.Err()
	}
	if err := id.Decode(&clone.UUID); err != nil {
		return err
	}
	for _, disk := range disks.Content {
		serial, path := valueOf(disk, "serial"), valueOf(disk, "path")
		if serial != nil && path != nil {
			serial.SetString(clone.newSerial(path.Value))
			clone.Disks = append(clone.Disks, Disk{Serial: serial.Value})
		}
	}
	return nil
}

// valueOf returns the value of a key in a mapping, or nil.
func valueOf(mapping *yaml.Node, key string) *yaml.Node {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return mapping.Content[i+1]
		}
	}
	return nil
}

func (s Settings) validateSerials() (faults []error) {
	seen := map[string]bool{}
	for i, d := range s.Disks {
		switch {
		case d.Serial == "":
		case !serialShape.MatchString(d.Serial):
			faults = append(faults, fmt.Errorf("disks[%d].serial %q must have up to 20 letters, digits, dots, dashes or underscores", i, d.Serial))
		case seen[d.Serial]:
			faults = append(faults, fmt.Errorf("disks[%d].serial %s is used twice: change or remove one", i, d.Serial))
		}
		seen[d.Serial] = true
	}
	return faults
}
