package image

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"regexp"
	"strings"

	"quorate/internal/qcow2header"
)

// beside names what else an image needs: a file that it is based on, or that has its data. Empty: it
// is whole. It is for the message alone: an image can say one thing here and another to who reads it.
func beside(f io.ReaderAt, kind Kind) (string, error) {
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
			return "a file with its data", nil
		}
		return basedOn(f, int64(h.BackingOffset), int64(h.BackingLength))
	case "qed": // docs/interop/qed_spec.txt of QEMU, "Header"
		if little.Uint64(head[16:])&1 != 0 {
			return basedOn(f, int64(little.Uint32(head[56:])), int64(little.Uint32(head[60:])))
		}
	case "vhd": // Virtual Hard Disk Image Format Specification, "Disk Type"
		const differencing = 4
		if bytes.HasPrefix(head, []byte(vhdCookie)) && big.Uint32(head[60:]) == differencing {
			return "the disk on which its changes are based", nil
		}
	case "vdi": // VDICore.h of VirtualBox, VDIIMAGETYPE
		const undo, diff = 3, 4
		if t := little.Uint32(head[76:]); t == undo || t == diff {
			return "the disk on which its changes are based", nil
		}
	case "vhdx":
		return vhdxParent(f)
	case "vmdk":
		return vmdkParts(f, head)
	}
	return "", nil
}

// vdiWhole refuses a disk of VirtualBox's that has fewer blocks than it says (VDICore.h, VDIHEADER1): QEMU
// would take the others for zeros.
func vdiWhole(f io.ReaderAt, size int64, name string) error {
	head, err := read(f, 0, 392)
	if err != nil || len(head) < 392 {
		return err // QEMU says that it is too short
	}
	little := binary.LittleEndian
	data, block, blocks := uint64(little.Uint32(head[344:])), uint64(little.Uint32(head[376:])), uint64(little.Uint32(head[388:]))
	if uint64(size) < data+block*blocks { // each has 32 bits, and so this does not overflow
		return refuse("%s is incomplete: it has only %d bytes. Transfer it again", name, size)
	}
	return nil
}

// longest is the longest name of a file that is believed, in bytes (PATH_MAX of limits.h).
const longest = 4096

// basedOn reads the name of a file that an image is based on.
func basedOn(f io.ReaderAt, at, size int64) (string, error) {
	if at == 0 {
		return "", nil
	}
	if at < 0 || size <= 0 || size > longest {
		return "another file", nil
	}
	name, err := read(f, at, int(size))
	return fmt.Sprintf("%q", name), err
}

// vhdxParent looks for the bit HasParent of a disk's parameters ([MS-VHDX], 2.2.3, 2.6.1 and 2.6.2.1).
func vhdxParent(f io.ReaderAt) (string, error) {
	const (
		regions  = 192 << 10
		entry    = 32
		metadata = "\x06\xa2\x7c\x8b\x90\x47\x9a\x4b\xb8\xfe\x57\x5f\x05\x0f\x88\x6e"
		params   = "\x37\x67\xa1\xca\x36\xfa\x43\x4d\xb3\xb6\x33\xf0\xaa\x44\xe7\x6b"
	)
	little := binary.LittleEndian
	table, err := read(f, regions, 64<<10)
	if err != nil {
		return "", err
	}
	found := bytes.Index(table, []byte(metadata))
	if found < 0 || len(table) < found+entry {
		return "", nil // it is damaged: who converts it says so
	}
	at := int64(little.Uint64(table[found+16:]))
	if at < 0 {
		return "", nil
	}
	items, err := read(f, at, 64<<10)
	found = bytes.Index(items, []byte(params))
	if err != nil || found < 0 || len(items) < found+entry {
		return "", err
	}
	value, err := read(f, at+int64(little.Uint32(items[found+16:])), 8)
	if err == nil && len(value) == 8 && value[4]&2 != 0 {
		return "the disk on which its changes are based (it is a checkpoint)", nil
	}
	return "", err
}

var (
	// vmdkExtent is a line of a description that names a file (Virtual Disk Format 5.0, "The Extent
	// Description").
	vmdkExtent = regexp.MustCompile(`(?m)^(?:RW|RDONLY|NOACCESS) \d+ [A-Z]+ "([^"\n]+)"`)
	vmdkParent = regexp.MustCompile(`(?m)^parentFileNameHint\s*=\s*"([^"\n]*)"`)
	vmdkChild  = regexp.MustCompile(`(?m)^parentCID\s*=\s*([0-9a-fA-F]+)`)
)

// vmdkParts reads the description of a disk of VMware's: the file itself, or a part of it.
func vmdkParts(f io.ReaderAt, head []byte) (string, error) {
	text, alone := head, false
	if bytes.HasPrefix(head, []byte("KDMV")) { // "Hosted Sparse Extents"
		const sector, most = 512, 20 << 10
		at := int64(binary.LittleEndian.Uint64(head[28:])) * sector
		alone = binary.LittleEndian.Uint64(head[12:]) != 0 // else its data lies elsewhere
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
		return "the disk on which its changes are based", nil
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
