package vm

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"uuid"

	"go.yaml.in/yaml/v4"

	"quorate/host/files/durable"
	"quorate/resources/vm/hostfile"
)

// The VM Generation ID tells a guest that its state was set back or copied. A domain controller then takes a new
// invocation ID instead of reusing update sequence numbers. QEMU writes the value of its command line into the guest's
// memory at a boot and after it has loaded a state, and notifies the guest (docs/specs/vmgenid.rst, and vmgenid_post_load
// in hw/acpi/vmgenid.c). So the value only has to change in the settings, before the VM runs again.

// renewGeneration gives settings a new generation ID, if they have one.
func renewGeneration(fields *yaml.Node) {
	for i := 0; i+1 < len(fields.Content); i += 2 {
		if value := fields.Content[i+1]; fields.Content[i].Value == "generation_id" && value.Value != "" && value.ShortTag() != "!!null" {
			value.SetString(uuid.New().String())
		}
	}
}

// RenewGeneration durably gives the VM in folder a new generation ID, if it has one. It must be called before a VM
// whose disks were set back runs again.
func RenewGeneration(folder string) error {
	text, err := ReadSettings(folder)
	if err == nil {
		err = renewGenerationIn(SettingsPath(folder), folder, text)
	}
	if err != nil {
		return fmt.Errorf("vm: renew the generation ID in %s: %w", SettingsPath(folder), err)
	}
	return nil
}

// renewGenerationIn is RenewGeneration for the settings file at path, which has this text and belongs in folder.
func renewGenerationIn(path, folder string, text []byte) error {
	text, s, err := Amend(folder, text, renewGeneration)
	if err != nil || s.GenerationID == "" {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	// A full volume must not keep the VM from starting. One block is a single write to the disk.
	if err = durable.WriteLike(path, text, info); durable.IsFull(err) && info.Size() <= durable.Block && durable.Overwrite(path, text) == nil {
		return nil
	}
	return err
}

// generationFor returns the generation ID with which a VM resumes from the state at path, in which it has the ID saved.
// That is the one in its settings, which a revert has renewed. A VM without the device cannot get it here.
func generationFor(ctx context.Context, folder, path, saved string) (string, error) {
	if saved == "" {
		return "", nil
	}
	now, err := hostfile.Patiently(ctx, func() (Settings, error) { return Load(folder) }, func(Settings) {})
	switch {
	case filepath.Dir(path) != filepath.Join(folder, CheckpointFolder):
		return cmp.Or(now.GenerationID, saved), nil // a saved VM resumes even if its settings cannot be read
	case err == nil && (now.GenerationID == "" || now.GenerationID == saved): // the settings were edited by hand
		return uuid.New().String(), nil
	}
	return now.GenerationID, err
}
