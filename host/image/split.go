package image

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"quorate/internal/input/charset"
)

// Limits of a disk that VMware has split into files.
const (
	// maxDescriptorSize is the maximum size of a descriptor, in bytes.
	maxDescriptorSize = 1 << 20
	// MostParts is the maximum number of files of a disk: 2 TB in files of 2 GB, as VMware splits it.
	MostParts = 1024
	// sector is the unit of the sizes in a descriptor, in bytes.
	sector = 512
)

// Part is one extent file of a split disk.
type Part struct {
	// Name is the file's name, relative to the descriptor.
	Name string
	// Least is the minimum size of the file in bytes. It is 0 if the file's own header determines the size.
	Least   int64
	sectors int64
	kind    string // as in a descriptor; ZERO has no file
	offset  int64  // in sectors
}

var (
	vmdkLine = regexp.MustCompile(
		`^(?:RW|RDONLY|NOACCESS)[ \t]+([0-9]+)[ \t]+([A-Z]+)(?:[ \t]+"([^"]+)"(?:[ \t]+([0-9]+))?)?[ \t]*(?:#.*)?$`)
	vmdkAccess   = regexp.MustCompile(`^(?:RW|RDONLY|NOACCESS)[ \t]`)
	vmdkEncoding = regexp.MustCompile(`(?m)^encoding[ \t]*=[ \t]*"([^"\r\n]+)"`)
)

// noParent is the parentCID of a disk that is not a snapshot.
const noParent = "ffffffff"

// VMDK is what the descriptor of a VMware disk says (Virtual Disk Format 5.0, "The Descriptor File").
type VMDK struct {
	// Parts have the disk's data.
	Parts []Part
	// Embedded is set if the descriptor is within the only part, which then has no name.
	Embedded bool
	// ID changes with the disk's contents. A snapshot has the path of its parent on the former host, and the ID that the parent had.
	ID, Parent, ParentID string
}

// ReadVMDK reads the descriptor of a VMware disk. It returns nil for any other file.
func ReadVMDK(f io.ReaderAt, size int64) (*VMDK, error) {
	content, sectors, err := readDescriptor(f, size)
	if err != nil || content == nil {
		return nil, err
	}
	if isVirtualBoxChild(content) {
		return nil, refuse("the disk %s", onlyVirtualBoxChanges)
	}
	d := &VMDK{Embedded: sectors > 0}
	for line := range strings.Lines(string(content)) {
		line = strings.TrimSpace(line)
		if vmdkAccess.MatchString(line) && !d.Embedded {
			p, err := parsePart(line)
			d.Parts = append(d.Parts, p)
			if err != nil {
				return nil, err
			} else if len(d.Parts) > MostParts {
				return nil, refuse("the disk has more than %d files", MostParts)
			}
			continue
		}
		key, value, _ := strings.Cut(line, "=")
		value = strings.Trim(value, " \t\"")
		switch strings.ToLower(strings.TrimSpace(key)) {
		case "cid":
			d.ID = strings.ToLower(value)
		case "parentcid":
			d.ParentID = strings.ToLower(value)
		case "parentfilenamehint":
			d.Parent = value
		case "encryption.keysafe", "encryption.data":
			return nil, refuse("the disk is encrypted: remove the encryption in VMware first")
		}
	}
	if d.ParentID == "" || d.ParentID == noParent {
		d.Parent, d.ParentID = "", ""
	} else if d.Parent == "" {
		return nil, refuse("the disk is a snapshot, but does not name its parent: delete the VM's snapshots in VMware first")
	}
	if d.Embedded {
		d.Parts = []Part{{sectors: sectors, kind: "SPARSE"}}
	}
	return d, nil
}

// readDescriptor returns a descriptor in UTF-8, or nil. sectors is the size of the disk if the descriptor is embedded in its data
// ("Hosted Sparse Extents").
func readDescriptor(f io.ReaderAt, size int64) (text []byte, sectors int64, err error) {
	head, err := read(f, 0, 1<<10)
	at := int64(0)
	little := binary.LittleEndian
	switch {
	case err != nil:
		return nil, 0, err
	case len(head) >= sector && bytes.HasPrefix(head, []byte("KDMV")):
		const most = 1 << 48
		sectors, at = int64(min(little.Uint64(head[12:]), most)), int64(min(little.Uint64(head[28:]), most))*sector
		size = min(int64(min(little.Uint64(head[36:]), most))*sector, maxDescriptorSize)
		if at == 0 {
			return nil, 0, nil
		}
	case !describesVMDK(head) || size > maxDescriptorSize:
		return nil, 0, nil
	}
	if text, err = read(f, at, int(size)); err != nil {
		return nil, 0, err
	}
	if text, err = charset.Decode(text, vmdkEncoding); err != nil {
		return nil, 0, refuse("the disk descriptor cannot be read: %v", err)
	}
	if text, _, _ = bytes.Cut(text, []byte{0}); len(text) == 0 {
		return nil, 0, nil
	}
	return text, sectors, nil
}

// parsePart reads a line of "The Extent Description". A line that is skipped would shift the rest of the disk.
func parsePart(text string) (Part, error) {
	damaged := refuse("the disk descriptor is damaged: %.100q", text)
	line := vmdkLine.FindStringSubmatch(text)
	if line == nil {
		return Part{}, damaged
	}
	sectors, badSize := strconv.ParseInt(line[1], 10, 48)
	offset, badOffset := strconv.ParseInt(cmp.Or(line[4], "0"), 10, 48)
	p := Part{Name: line[3], kind: line[2], sectors: sectors, offset: offset}
	if badSize != nil || badOffset != nil || (p.Name == "") != (p.kind == "ZERO") {
		return p, damaged
	}
	switch p.kind {
	case "FLAT", "VMFS": // the latter is the same on ESXi's own file system
		p.kind, p.Least = "FLAT", (p.offset+p.sectors)*sector
	case "ZERO", "SPARSE", "VMFSSPARSE", "SESPARSE":
	case "VMFSRDM", "VMFSRAW", "VMFSPASSTHROUGHRDM":
		return p, refuse("the disk is a LUN of the former host (raw device mapping): copy it to a virtual disk there, with `vmkfstools -i`")
	default:
		return p, refuse("the disk has data of the type %.20s, which QEMU cannot read: export the VM as an OVA file, and import that", p.kind)
	}
	return p, nil
}

// IsParentOf reports whether the disk is in the state in which a snapshot was taken of it.
func (d *VMDK) IsParentOf(snapshot *VMDK) bool {
	return snapshot.ParentID != "" && strings.TrimLeft(d.ID, "0") == strings.TrimLeft(snapshot.ParentID, "0")
}

// Joined returns a descriptor for QEMU of a disk with these parts. path returns the path of a part by its index, and that of a file
// of zeros for a part without one. parent is the path of another such descriptor, or empty. Nothing else is copied from the original
// descriptor, because it is untrusted.
func Joined(parts []Part, path func(i int) string, parent string) string {
	const id = "fffffffe"
	var text strings.Builder
	text.WriteString("# Disk DescriptorFile\nversion=1\nCID=" + id + "\n")
	if parent == "" {
		text.WriteString("parentCID=" + noParent + "\n")
	} else {
		fmt.Fprintf(&text, "parentCID=%s\nparentFileNameHint=%q\n", id, parent)
	}
	text.WriteString("createType=\"twoGbMaxExtentSparse\"\n\n# Extent description\n")
	for i, p := range parts {
		// QEMU skips a line of the type ZERO (vmdk_parse_extents in block/vmdk.c), which would shift the rest of the disk.
		if p.kind == "FLAT" || p.kind == "ZERO" {
			fmt.Fprintf(&text, "RW %d FLAT %q %d\n", p.sectors, path(i), p.offset)
		} else {
			fmt.Fprintf(&text, "RW %d %s %q\n", p.sectors, p.kind, path(i))
		}
	}
	return text.String() + "\n# The Disk Data Base\n#DDB\n"
}
