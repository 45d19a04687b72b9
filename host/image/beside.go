package image

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"regexp"
	"strings"

	"quorate/host/image/qcow2header"
)

// externalDependency describes another file that an image needs: a backing file or a data file. It returns ""
// for a self-contained image. The result is only for error messages, because a crafted image can look
// different to QEMU.
func externalDependency(f io.ReaderAt, size int64, kind Kind) (string, error) {
	head, err := read(f, 0, 4<<10)
	if err != nil {
		return "", err
	}
	head = append(head, make([]byte, 4<<10-len(head))...)
	big, little := binary.BigEndian, binary.LittleEndian
	switch kind {
	case "qcow", "qcow2":
		h, err := qcow2header.Parse(head)
		if err != nil {
			return "", err
		}
		if h.HasExternalData() {
			return "an external data file", nil
		}
		return readBackingName(f, int64(h.BackingOffset), int64(h.BackingLength))
	case "qed": // docs/interop/qed_spec.txt of QEMU, "Header"
		if little.Uint64(head[16:])&1 != 0 {
			return readBackingName(f, int64(little.Uint32(head[56:])), int64(little.Uint32(head[60:])))
		}
	case "vhd": // Virtual Hard Disk Image Format Specification, "Disk Type"
		const differencing = 4
		if bytes.HasPrefix(head, []byte(vhdCookie)) && big.Uint32(head[60:]) == differencing {
			return "its parent disk (it is a differencing disk or a checkpoint)", nil
		}
	case "vdi": // VDICore.h of VirtualBox, VDIIMAGETYPE
		const undo, diff = 3, 4
		if t := little.Uint32(head[76:]); t == undo || t == diff {
			return "its parent disk", nil
		}
	case "vhdx":
		if ParentName(f, size) != "" {
			return "its parent disk (it is a differencing disk or a checkpoint)", nil
		}
	case "vmdk":
		return vmdkParts(f, head)
	}
	return "", nil
}

// checkVDIComplete rejects a VirtualBox disk that has fewer blocks than its header declares (VDICore.h,
// VDIHEADER1). QEMU would read the missing blocks as zeros.
func checkVDIComplete(f io.ReaderAt, size int64, name string) error {
	head, err := read(f, 0, 392)
	if err != nil || len(head) < 392 {
		return err // QEMU reports a truncated header itself
	}
	little := binary.LittleEndian
	data := uint64(little.Uint32(head[344:]))
	block := uint64(little.Uint32(head[376:]))
	blocks := uint64(little.Uint32(head[388:]))
	if uint64(size) < data+block*blocks { // the operands have 32 bits, so this cannot overflow
		return refuse("%s is incomplete: it has only %d bytes. Transfer it again", name, size)
	}
	return nil
}

// maxNameLength is the maximum accepted length of a file name, in bytes (PATH_MAX in limits.h).
const maxNameLength = 4096

// readBackingName reads the name of an image's backing file.
func readBackingName(f io.ReaderAt, at, size int64) (string, error) {
	if at == 0 {
		return "", nil
	}
	if at < 0 || size <= 0 || size > maxNameLength {
		return "another file", nil
	}
	name, err := read(f, at, int(size))
	return fmt.Sprintf("%q", name), err
}

var (
	// vmdkExtent matches a descriptor line that names a file (Virtual Disk Format 5.0, "The Extent
	// Description").
	vmdkExtent = regexp.MustCompile(`(?m)^(?:RW|RDONLY|NOACCESS) \d+ [A-Z]+ "([^"\n]+)"`)
	vmdkParent = regexp.MustCompile(`(?m)^parentFileNameHint\s*=\s*"([^"\n]*)"`)
	vmdkChild  = regexp.MustCompile(`(?m)^parentCID\s*=\s*([0-9a-fA-F]+)`)
)

// vmdkParts returns the other files that a VMware disk needs, according to its standalone or embedded
// descriptor.
func vmdkParts(f io.ReaderAt, head []byte) (string, error) {
	text, alone := head, false
	if bytes.HasPrefix(head, []byte("KDMV")) { // "Hosted Sparse Extents"
		const sector, most = 512, 20 << 10
		at := int64(binary.LittleEndian.Uint64(head[28:])) * sector
		alone = binary.LittleEndian.Uint64(head[12:]) != 0 // otherwise the data is in other files
		if at <= 0 {
			return "", nil
		}
		var err error
		if text, err = read(f, at, most); err != nil {
			return "", err
		}
	} else if bytes.HasPrefix(head, []byte("COWD")) {
		return "", nil
	}
	if cid := vmdkChild.FindSubmatch(text); cid != nil && !strings.EqualFold(string(cid[1]), "ffffffff") {
		if parent := vmdkParent.FindSubmatch(text); parent != nil {
			return fmt.Sprintf("%q", parent[1]), nil
		}
		return "its parent disk", nil
	}
	if alone {
		return "", nil
	}
	var names []string
	for _, extent := range vmdkExtent.FindAllSubmatch(text, 4) {
		names = append(names, fmt.Sprintf("%q", extent[1]))
	}
	if len(names) == 0 {
		return "other files", nil
	}
	return strings.Join(names, ", "), nil
}
