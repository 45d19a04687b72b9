package image

import (
	"io"
	"strings"

	"quorate/host/image/qcow2header"
	"quorate/host/image/vhd"
)

// ParentName returns the file name, without its directory, of the disk whose changes an image holds. It returns "" if there is none, or
// if the image cannot be read.
func ParentName(f io.ReaderAt, size int64) string {
	kind, err := Of(f, size)
	head, _ := read(f, 0, 4<<10)
	if err != nil {
		return ""
	}
	var name string
	switch kind {
	case "vmdk":
		if d, _ := ReadVMDK(f, size); d != nil {
			name = d.Parent
		}
	case "qcow2":
		if h, err := qcow2header.Parse(head); err == nil {
			name, _, _ = h.Backing()
		}
	case "vhd", "vhdx":
		if file, err := vhd.Open(f, size); err == nil && file.HasParent() {
			name = file.ParentPaths[0]
		}
	}
	return name[strings.LastIndexAny(name, `/\`)+1:]
}
