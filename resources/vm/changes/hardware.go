package changes

import (
	"path/filepath"
	"time"

	"quorate/internal/catalog"
	"quorate/resources/vm"
	"quorate/resources/vm/vmsetting"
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

// apply makes Hardware a Change of its own, as it was released.
func (c Hardware) apply(s, running *vm.Settings) error { return Set{Hardware: c}.apply(s, running) }

// complete adds to the changed settings what follows from the values of the change, and the devices that it asks for.
func (c Hardware) complete(s *vm.Settings, values vmsetting.Values) (err error) {
	if c.UpgradeDevices {
		*s = s.WithNewDevices()
	}
	if c.Serials {
		*s = s.WithSerials()
	}
	if values["firmware"] != nil {
		if s.Firmware != vm.UEFI && values["secure_boot"] == nil {
			s.SecureBoot = false
		}
		if *s, err = s.WithFirmware(s.Firmware); err != nil {
			return err
		}
	}
	switch {
	case s.SecureBoot && s.Firmware != vm.UEFI:
		return catalog.SecureBootWithoutUEFI.Err(s.Name)
	case c.UpdateCertificates && !s.SecureBoot:
		return catalog.CertificatesWithoutSecureBoot.Err(s.Name)
	}
	return nil
}

// checkWhileRunning refuses what can be changed only while the VM is off.
func (c Hardware) checkWhileRunning(was, next vm.Settings) error {
	if c.changesVariables(was, next) || was.TPM != next.TPM {
		return catalog.FirmwareChangeNeedsStop.Err(next.Name)
	}
	for _, d := range settingDifferences(was, next) {
		if setting, _ := vmsetting.ByKey(d.Setting); setting.Applies == vmsetting.WhileOff {
			return catalog.SettingChangeNeedsStop.Err(d.Setting, next.Name)
		}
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
		return catalog.CheckpointsNeedFirmware.Err(ErrRefused, filepath.Base(r.folder))
	}
	steps := []func() (undo func() error, err error){func() (func() error, error) { return rewrite(r.folder, r.was, r.next) }}
	if r.next.Firmware == vm.UEFI {
		update, err := r.next.PlanVariables(r.folder, c.UpdateCertificates)
		if err != nil {
			return catalog.WithCause.Err(ErrRefused, err)
		}
		steps = append(steps, update.Write)
		if r.next.SecureBoot || !r.was.SecureBoot {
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
