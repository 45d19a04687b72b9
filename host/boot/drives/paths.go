package drives

import (
	"cmp"
	"os"
)

// WorkingPaths counts the kernel's devices of each disk that accept commands, by the disk's identity. It reads only sysfs.
// The states are those of scsi_sysfs.c and of nvme/host/sysfs.c. The device that combines NVMe's paths has none.
func (s Server) WorkingPaths() map[string]uint32 {
	paths := map[string]uint32{}
	entries, _ := os.ReadDir(s.Root + "/sys/class/block")
	for _, entry := range entries {
		d := device{s.Root, entry.Name()}
		if state := d.text("device/state"); state == "running" || state == "live" {
			paths[cmp.Or(d.text("device/wwid"), d.text("wwid"))]++
		}
	}
	return paths
}
