package vm

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"quorate/host/files/beneath"
	"quorate/host/files/durable"
	"quorate/internal/bounded"
	"quorate/resources/vm/firmware"
)

// MaxVariables limits a file of UEFI variables, in bytes. OVMF's has 528 KiB.
const MaxVariables = 16 << 20

// Variables returns the disk with the VM's UEFI variables, if it has one.
func (s Settings) Variables() (Disk, bool) {
	if i := s.variables(); i >= 0 {
		return s.Disks[i], true
	}
	return Disk{}, false
}

// WithFirmware returns the settings with another firmware, and with or without the disk for its variables.
func (s Settings) WithFirmware(name string) (Settings, error) {
	s.Firmware = name
	if name == UEFI {
		s, _, err := s.withVariables()
		return s, err
	}
	s.Firmware, s.Disks = "", slices.DeleteFunc(slices.Clone(s.Disks), func(d Disk) bool { return d.Bus == Flash })
	return s, nil
}

// templateFor reads this node's template for the UEFI variables of a VM.
func templateFor(machineType string, secureBoot bool) ([]byte, error) {
	f, err := firmware.Find(firmware.Dirs, machineType, secureBoot)
	if err != nil {
		return nil, err
	}
	return os.ReadFile(f.Mapping.Template.Filename)
}

// TemplateCertificates returns the Secure Boot certificates that a new VM gets on this node.
func TemplateCertificates() (firmware.Certificates, error) {
	template, err := templateFor(DefaultMachineType, true)
	if err != nil {
		return firmware.Certificates{}, err
	}
	return firmware.CertificatesIn(template)
}

// ReadVariables reads the file of the disk with the UEFI variables, without the overlays of checkpoints. It follows no
// link out of the VM's directory.
func ReadVariables(folder string, d Disk) ([]byte, error) {
	if d.Format != "raw" || !filepath.IsLocal(d.Path) {
		return nil, fmt.Errorf("%s is not a raw file in the VM's directory", d.Path)
	}
	f, err := beneath.Open(folder, d.Path, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return bounded.Read(f, MaxVariables)
}

// VariablesUpdate is new content for the UEFI variables of a stopped VM.
type VariablesUpdate struct {
	path      string
	old, next []byte // old is nil if the file does not exist
}

// PlanVariables returns the update that makes the UEFI variables in folder agree with the Secure Boot setting. Boot
// entries and keys stay. With certificates, the VM also gets those of this node's template.
func (s Settings) PlanVariables(folder string, certificates bool) (u VariablesUpdate, err error) {
	d, _ := s.Variables()
	template, err := templateFor(s.MachineType, s.SecureBoot)
	if err != nil {
		return u, err
	}
	u.path = filepath.Join(folder, d.Path)
	if u.old, err = ReadVariables(folder, d); errors.Is(err, fs.ErrNotExist) {
		u.next = template
		return u, nil
	} else if err != nil {
		return u, fmt.Errorf("its UEFI variables cannot be read: %w", err)
	}
	if len(u.old) != len(template) {
		err = fmt.Errorf("it has %d bytes, and this node's firmware needs %d", len(u.old), len(template))
	} else {
		u.next, err = firmware.SetSecureBoot(u.old, template, s.SecureBoot)
	}
	if err != nil {
		return u, fmt.Errorf("%s: %w. Move the file away to start with new variables, without its boot entries", u.path, err)
	}
	if certificates {
		u.next, err = withCertificates(u.next, template)
	}
	return u, err
}

// withCertificates adds the template's certificates. It fails if that changes nothing for a VM that needs newer ones.
func withCertificates(variables, template []byte) ([]byte, error) {
	variables, added, err := firmware.AddCertificates(variables, template)
	if err != nil || added > 0 {
		return variables, err
	}
	has, err := firmware.CertificatesIn(variables)
	if err == nil && len(has.Missing) > 0 {
		err = fmt.Errorf("the firmware's template on its node lacks %s too: install a newer one first "+
			"(see \"Secure Boot certificates\" in windows.md)", strings.Join(has.Missing, ", "))
	}
	return variables, err
}

// Write replaces the file atomically. undo restores what was there.
func (u VariablesUpdate) Write() (undo func() error, err error) {
	if bytes.Equal(u.old, u.next) {
		return func() error { return nil }, nil
	}
	if err := durable.Write(u.path, u.next, 0o640); err != nil {
		return nil, fmt.Errorf("vm: the firmware's variables: %w", err)
	}
	return func() error {
		if u.old == nil {
			return os.Remove(u.path)
		}
		return durable.Write(u.path, u.old, 0o640)
	}, nil
}
