package changes

import (
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"quorate/resources/vm"
)

// Reverted returns the settings that a VM has after a revert to a checkpoint with the settings in text. They are the current ones if the
// checkpoint has none that can be read.
//
// What is not the guest's hardware stays: the VM's identity, notes and tags, the paths of its files, which may have moved, and the machine
// type, which the nodes may no longer have.
func Reverted(folder string, now vm.Settings, text []byte) vm.Settings {
	if text == nil {
		return now
	}
	_, then, err := vm.Amend(folder, text, func(*yaml.Node) {})
	if err != nil || len(then.Disks) != len(now.Disks) {
		return now
	}
	if !strings.EqualFold(then.UUID, now.UUID) { // the VM is a copy, and the checkpoint has the MAC addresses of the original
		then.Networks = now.Networks
	}
	then.UUID, then.GenerationID, then.MachineType = now.UUID, now.GenerationID, now.MachineType
	then.Description, then.Tags, then.Template = now.Description, now.Tags, now.Template
	then.ISO, then.Drivers, then.Kernel, then.Initrd = now.ISO, now.Drivers, now.Kernel, now.Initrd
	disks := slices.Clone(now.Disks)
	for i := range disks {
		disks[i].Bus, disks[i].Slot = then.Disks[i].Bus, then.Disks[i].Slot
	}
	then.Disks = disks
	if then.Validate() != nil {
		return now
	}
	return then
}

// Revert writes the settings of Reverted to a VM's file. A file that cannot be read is left for the start to report.
func Revert(folder string, text []byte) error {
	now, err := vm.Load(folder)
	if err != nil {
		return nil //nolint:nilerr // the disks are reverted anyway
	}
	if then := Reverted(folder, now, text); !reflect.DeepEqual(now, then) {
		_, err = rewriteBy(writeEvenIfFull, folder, now, then)
	}
	return err
}
