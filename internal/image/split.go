package image

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/text/encoding/htmlindex"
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
	kind    string // SPARSE, FLAT or ZERO, which has no file
	offset  int64  // in sectors
}

var (
	vmdkLine = regexp.MustCompile(
		`(?m)^[ \t]*(?:RW|RDONLY|NOACCESS)[ \t]+([0-9]+)[ \t]+([A-Z]+)(?:[ \t]+"([^"\r\n]+)"(?:[ \t]+([0-9]+))?)?[ \t]*\r?$`)
	vmdkEncoding = regexp.MustCompile(`(?m)^encoding[ \t]*=[ \t]*"([^"\r\n]+)"`)
)

// Split parses the descriptor of a VMware disk whose data is in other files (Virtual Disk Format 5.0, "The
// Extent Description"). It returns nil for any other file, and for a disk that needs more than its extents.
// In that case DiskDriver reports what is missing.
func Split(f io.ReaderAt, size int64) ([]Part, error) {
	head, err := read(f, 0, 1<<10)
	if err != nil || !describesVMDK(head) || size > maxDescriptorSize {
		return nil, err
	}
	content, err := read(f, 0, int(size))
	if err != nil {
		return nil, err
	}
	if cid := vmdkChild.FindSubmatch(content); cid != nil && !strings.EqualFold(string(cid[1]), "ffffffff") {
		return nil, nil
	}
	text := string(content)
	if label := vmdkEncoding.FindStringSubmatch(text); label != nil {
		if from, err := htmlindex.Get(label[1]); err == nil {
			if text, err = from.NewDecoder().String(text); err != nil {
				return nil, err
			}
		}
	}
	var out []Part
	for _, line := range vmdkLine.FindAllStringSubmatch(text, -1) {
		p := Part{Name: line[3], kind: line[2]}
		var wrong error
		if p.sectors, err = strconv.ParseInt(line[1], 10, 48); err != nil {
			wrong = err
		}
		if p.offset, err = strconv.ParseInt(cmp.Or(line[4], "0"), 10, 48); err != nil {
			wrong = err
		}
		switch {
		case p.kind == "VMFS": // the equivalent of FLAT on ESXi's own file system
			p.kind = "FLAT"
			fallthrough
		case p.kind == "FLAT":
			p.Least = (p.offset + p.sectors) * sector
		case p.kind == "ZERO" && p.Name == "":
		case p.kind != "SPARSE":
			return nil, nil
		}
		if wrong != nil || p.Name == "" && p.kind != "ZERO" || len(out) >= MostParts {
			return nil, refuse("the disk descriptor is damaged, or has more than %d files: %q", MostParts, line[0])
		}
		out = append(out, p)
	}
	return out, nil
}

// Joined returns a descriptor for QEMU of a disk with these parts. path returns the path of a part by its
// index. Nothing else is copied from the original descriptor, because it is untrusted.
func Joined(parts []Part, path func(i int) string) string {
	text := "# Disk DescriptorFile\nversion=1\nCID=fffffffe\nparentCID=ffffffff\ncreateType=\"twoGbMaxExtentSparse\"\n\n# Extent description\n"
	for i, p := range parts {
		switch p.kind {
		case "ZERO":
			text += fmt.Sprintf("RW %d ZERO\n", p.sectors)
		case "FLAT":
			text += fmt.Sprintf("RW %d FLAT %q %d\n", p.sectors, path(i), p.offset)
		default:
			text += fmt.Sprintf("RW %d %s %q\n", p.sectors, p.kind, path(i))
		}
	}
	return text + "\n# The Disk Data Base\n#DDB\n"
}
