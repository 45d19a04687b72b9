package drives

import (
	"os"
	"strings"
)

// Medium is a file system on a CD or a USB stick.
type Medium struct {
	// Path is the device with the file system, and Disk the whole device.
	Path, Disk string
	// Format is libblkid's type, such as vfat.
	Format string
	// Insertion changes when a medium is inserted again (Linux, Documentation/ABI/stable/sysfs-block, diskseq).
	Insertion string
}

// Media lists the file systems on removable media, and never a LUN's. It opens no device.
func (s Server) Media() (media []Medium) {
	entries, _ := os.ReadDir(s.Root + "/sys/class/block")
	for _, entry := range entries {
		whole := device{s.Root, entry.Name()}
		if !diskName.MatchString(whole.name) && !strings.HasPrefix(whole.name, "sr") {
			continue
		}
		if d := whole.describe(); !d.Removable || d.SAN || d.Size == 0 {
			continue
		}
		for _, part := range append(whole.partitions(), whole) {
			if format := part.property("ID_FS_TYPE"); format != "" {
				media = append(media, Medium{part.path(), whole.path(), format, whole.text("diskseq")})
			}
		}
	}
	return media
}
