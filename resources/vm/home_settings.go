package vm

import (
	"fmt"
	"os"
	"path/filepath"

	"quorate/host/files/durable"
)

// CopySettings copies the VM's settings file to the new directory again. The settings may be changed while the disks are being copied.
func (h *Home) CopySettings() error {
	from := SettingsPath(h.from)
	info, err := os.Stat(from)
	if err != nil {
		return fmt.Errorf("vm: copy the settings of %s: %w", h.settings.Name, err)
	}
	text, err := ReadSettings(h.from)
	if err != nil {
		return fmt.Errorf("vm: copy the settings of %s: %w", h.settings.Name, err)
	}
	return durable.WriteLike(filepath.Join(h.to, filepath.Base(from)), text, info)
}
