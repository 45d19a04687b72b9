package image

import (
	"bytes"
	"encoding/hex"
	"io"
	"regexp"
	"strings"
)

// VirtualBox links a snapshot to its parent only by UUIDs. Even the descriptor of a snapshot has parentCID=ffffffff (vmdkCreateDescriptor
// in its VMDK.cpp), so QEMU would read such a VMDK without an error, and with zeros in place of the parent's data.
var (
	vmdkUUID       = regexp.MustCompile(`(?m)^ddb\.uuid\.image\s*=\s*"([^"]*)"`)
	vmdkParentUUID = regexp.MustCompile(`(?m)^ddb\.uuid\.parent\s*=\s*"([^"]*)"`)
)

const onlyVirtualBoxChanges = "is a snapshot of VirtualBox, which has only the changes to its parent disk. " + MergeInVirtualBox

// VirtualBoxIDs returns the IDs by which VirtualBox knows a VDI or VMDK image and its parent. Each is "" if there is none, or if the
// image cannot be read.
func VirtualBoxIDs(f io.ReaderAt, size int64) (own, parent string) {
	switch kind, _ := Of(f, size); kind {
	case "vdi": // uuidCreate and uuidLinkage of VDIHEADER1 in VDICore.h
		if head, _ := read(f, 0, sector); len(head) == sector {
			return unlessZero(hex.EncodeToString(head[392:408])), unlessZero(hex.EncodeToString(head[424:440]))
		}
	case "vmdk":
		text, _, _ := readDescriptor(f, size)
		return findUUID(vmdkUUID, text), findUUID(vmdkParentUUID, text)
	}
	return "", ""
}

// isVirtualBoxChild reports whether a descriptor has a parent that only VirtualBox can find. A stream is an export, which is complete.
func isVirtualBoxChild(descriptor []byte) bool {
	hint := vmdkParent.FindSubmatch(descriptor)
	return findUUID(vmdkParentUUID, descriptor) != "" && (hint == nil || len(hint[1]) == 0) &&
		!bytes.Contains(descriptor, []byte(`"streamOptimized"`))
}

func findUUID(key *regexp.Regexp, descriptor []byte) string {
	if found := key.FindSubmatch(descriptor); found != nil {
		return unlessZero(strings.ToLower(string(found[1])))
	}
	return ""
}

func unlessZero(id string) string {
	if strings.Trim(id, "0- {}") == "" {
		return ""
	}
	return id
}
