package changes

import (
	"cmp"
	"fmt"
	"path/filepath"
	"time"

	"quorate/internal/choice"
	"quorate/internal/shell"
	"quorate/resources/vm"
)

// Hardware is the part of a Set that changes the virtual hardware, and when the guest is frozen. Nil fields are left
// unchanged.
type Hardware struct {
	Firmware, Clock, MachineType, Freeze *string
	SecureBoot, TPM                      *bool
	FreezeEvery                          *time.Duration
	// UpgradeDevices adds the devices of a new VM.
	UpgradeDevices bool
	// Serials gives each disk a serial number that has none.
	Serials bool
	// UpdateCertificates adds the Secure Boot certificates of this node's template.
	UpdateCertificates bool
}

func (c Hardware) apply(s, running *vm.Settings) (err error) {
	was := *s
	set(&s.MachineType, c.MachineType)
	set(&s.SecureBoot, c.SecureBoot)
	set(&s.TPM, c.TPM)
	set(&s.FreezeEvery, c.FreezeEvery)
	if c.UpgradeDevices {
		*s = s.WithNewDevices()
	}
	if c.Serials {
		*s = s.WithSerials()
	}
	if err := cmp.Or(setWord(&s.Clock, "clock", c.Clock, vm.Clocks), setWord(&s.Freeze, "freeze", c.Freeze, vm.FreezeModes)); err != nil {
		return err
	}
	if c.Firmware != nil {
		name, err := choice.Of(*c.Firmware, vm.Firmwares)
		if err != nil {
			return fmt.Errorf("firmware %w", err)
		}
		if name == vm.BIOS && c.SecureBoot == nil {
			s.SecureBoot = false
		}
		if *s, err = s.WithFirmware(name); err != nil {
			return err
		}
	}
	switch {
	case s.SecureBoot && s.Firmware != vm.UEFI:
		return fmt.Errorf("it needs UEFI for Secure Boot: use `clusterctl vm set %s --firmware uefi --secure-boot`", shell.Quote(s.Name))
	case c.UpdateCertificates && !s.SecureBoot:
		return fmt.Errorf("it has no Secure Boot, and so no certificates: switch it on with `clusterctl vm set %s --secure-boot`",
			shell.Quote(s.Name))
	case running != nil && (c.changesVariables(was, *s) || was.TPM != s.TPM):
		return fmt.Errorf("its firmware, Secure Boot, certificates and TPM can be changed only while it is off: "+
			"stop it first with `clusterctl vm stop %s`", shell.Quote(s.Name))
	}
	return nil
}

// setWord sets a field to one of several words. The first word is the default, which is stored as an empty value.
func setWord(field *string, key string, value *string, words []string) error {
	if value == nil {
		return nil
	}
	word, err := choice.Of(*value, words)
	if err != nil {
		return fmt.Errorf("%s %w", key, err)
	}
	if *field = word; word == words[0] {
		*field = ""
	}
	return nil
}

// changesVariables reports whether the change adds, removes or modifies the UEFI variables.
func (c Hardware) changesVariables(was, next vm.Settings) bool {
	return (was.Firmware == vm.UEFI) != (next.Firmware == vm.UEFI) || was.SecureBoot != next.SecureBoot || c.UpdateCertificates
}

// writeWithVariables writes the settings and the UEFI variables that go with them. The order ensures that a crash
// never leaves settings that promise Secure Boot beside variables that do not enforce it. After a change to the BIOS the
// file stays, so that the way back restores the boot entries.
func (r *run) writeWithVariables(c Hardware) error {
	if overlays, err := vm.OverlaysIn(r.folder); err != nil {
		return err
	} else if len(overlays) > 0 {
		return fmt.Errorf("%w: it has checkpoints, which include its UEFI variables or lack them: "+
			"delete them first with `clusterctl checkpoint delete %s --all`", ErrRefused, shell.Quote(filepath.Base(r.folder)))
	}
	steps := []func() (undo func() error, err error){func() (func() error, error) { return rewrite(r.folder, r.was, r.next) }}
	if r.next.Firmware == vm.UEFI {
		update, err := r.next.PlanVariables(r.folder, c.UpdateCertificates)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrRefused, err)
		}
		if steps = append(steps, update.Write); r.next.SecureBoot || !r.was.SecureBoot {
			steps[0], steps[1] = steps[1], steps[0]
		}
	}
	for _, step := range steps {
		undo, err := step()
		if err != nil {
			return err
		}
		r.undo = append(r.undo, undo)
	}
	return nil
}
