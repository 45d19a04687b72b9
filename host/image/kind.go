// Package image detects the format of a disk or ISO image from its contents: which QEMU driver reads it,
// whether it needs other files, and what the user should do with a file that no VM can use.
//
// It only reads, and does not trust an image's metadata, because images may come from untrusted sources. A
// caller that converts an image must make sure that the converter cannot access any other file, whatever this
// package returns.
package image

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"regexp"

	"quorate/internal/input/edited"
)

// Kind is the type of a file, by the name that operators use.
type Kind string

// Kinds with a special meaning. All others are format names.
const (
	ISO   Kind = "iso"
	Empty Kind = "empty"
	// Raw is any unrecognized file, which is treated as a raw disk.
	Raw Kind = "raw"
	// LUKS is an encrypted file. Only its owner knows whether the host or the guest decrypts it.
	LUKS Kind = "luks"
)

// signature is the magic string that identifies a kind of file.
type signature struct {
	kind   Kind
	driver string // the QEMU driver that reads it as a disk; empty if it is not a disk
	at     int
	text   string
}

// sectorOfISO is the offset of the identifier of an ISO 9660 or UDF file system: sector 16, with 2048-byte
// sectors (ECMA-119, 8.1.1; ECMA-167, 2/8.3.1).
const sectorOfISO = 16 * 2048

// signatures lists the magic string of each kind with its offset. The driver names are from qemu-img(1),
// "Disk image file formats".
var signatures = []signature{
	{ISO, "", sectorOfISO + 1, "CD001"},
	{ISO, "", sectorOfISO + 1, "BEA01"},
	{"qcow", "qcow", 0, "QFI\xfb\x00\x00\x00\x01"}, // docs/interop/qcow2.txt of QEMU, "Header"
	{"qcow2", "qcow2", 0, "QFI\xfb"},
	{"qed", "qed", 0, "QED\x00"},    // docs/interop/qed_spec.txt of QEMU, "Header"
	{"vmdk", "vmdk", 0, "KDMV"},     // Virtual Disk Format 5.0 of VMware, "Hosted Sparse Extents"
	{"vmdk", "vmdk", 0, "COWD"},     // Virtual Disk Format 5.0, "ESX Server Sparse Extents"
	{"vhdx", "vhdx", 0, "vhdxfile"}, // [MS-VHDX], 2.2.1
	// Virtual Hard Disk Image Format Specification, "Hard Disk Footer Format"; a dynamic disk starts with a
	// copy of the footer
	{"vhd", "vpc", 0, vhdCookie},
	{"vdi", "vdi", 64, "\x7f\x10\xda\xbe"},                // VDICore.h of VirtualBox, VDI_IMAGE_SIGNATURE
	{"parallels", "parallels", 0, "WithoutFreeSpace"},     // docs/interop/parallels.txt of QEMU
	{"parallels", "parallels", 0, "WithouFreSpacExt"},     // docs/interop/parallels.txt of QEMU
	{"bochs", "bochs", 0, "Bochs Virtual HD Image"},       // "Disk image formats" of Bochs' user manual
	{"cloop", "cloop", 0, "#!/bin/sh\n#V2.0 Format\nmod"}, // block/cloop.c of QEMU

	{"gzip", "", 0, "\x1f\x8b"},              // RFC 1952, 2.3.1
	{"xz", "", 0, "\xfd7zXZ\x00"},            // The .xz File Format, 2.1.1.1
	{"zstd", "", 0, "\x28\xb5\x2f\xfd"},      // RFC 8878, 3.1.1
	{"bzip2", "", 0, "BZh"},                  // BZIP2: Format Specification, 2.2.1
	{"lz4", "", 0, "\x04\x22\x4d\x18"},       // LZ4 Frame Format Description
	{"zip", "", 0, "PK\x03\x04"},             // APPNOTE.TXT, 4.3.7
	{"7z", "", 0, "7z\xbc\xaf\x27\x1c"},      // 7zFormat.txt, "SignatureHeader"
	{"tar", "", 257, "ustar"},                // IEEE 1003.1, pax; OVA files are tar archives
	{"lzop", "", 0, "\x89LZO\x00\r\n\x1a\n"}, // lzop_magic in lzop.c; Proxmox VE compresses backups with it

	// These look like raw disks to anyone who does not know them. notDisks has the advice for each.
	{"sesparse", "", 0, "\xbe\xba\xfe\xca\x00\x00\x00\x00"}, // SESPARSE_CONST_HEADER_MAGIC in block/vmdk.c of QEMU
	{"vma", "", 0, "VMA\x00"},                               // VMA_MAGIC in vma.h of Proxmox VE
	{"wim", "", 0, "MSWIM\x00\x00\x00"},                     // "Windows Imaging File Format", WIMHEADER_V1_PACKED
	{"ewf", "", 0, "EVF\x09\r\n\xff\x00"},                   // "Expert Witness Compression Format", file header
	{"rar", "", 0, "Rar!\x1a\x07"},                          // "RAR 5.0 archive format", signature
	{"state", "", 0, "QEVM\x00\x00\x00"},                    // QEMU_VM_FILE_MAGIC in migration/savevm.h of QEMU
	{"state", "", 0, "LibvirtQemudSave"},                    // QEMU_SAVE_MAGIC of libvirt
	// .vmss and .vmsn of VMware: CPTDUMP_MAGIC_NUMBER and its variants in vmware_vmss.h of crash
	{"state", "", 0, "\xd0\xbe\xd0\xbe"},
	{"state", "", 0, "\xd2\xbe\xd2\xbe"},
	{"state", "", 0, "\xd3\xbe\xd3\xbe"},
	{"state", "", 0, "\xd1\xba\xd1\xba"},
}

const (
	vhdCookie = "conectix"
	// vhdFooter is the length of a VHD footer. Virtual PC before 2004 wrote one byte less (see the end of the
	// specification).
	vhdFooter = 512
)

// Of detects the kind of a file of the given size.
func Of(f io.ReaderAt, size int64) (Kind, error) {
	s, err := signatureOf(f, size)
	return s.kind, err
}

func signatureOf(f io.ReaderAt, size int64) (signature, error) {
	if size == 0 {
		return signature{kind: Empty}, nil
	}
	head, err := read(f, 0, sectorOfISO+8)
	if err != nil {
		return signature{}, err
	}
	for _, s := range signatures {
		if len(head) > s.at && bytes.HasPrefix(head[s.at:], []byte(s.text)) {
			return s, nil
		}
	}
	if describesVMDK(head) {
		return signature{kind: "vmdk", driver: "vmdk"}, nil
	}
	// A fixed VHD is a raw disk followed by a footer, so only its end identifies it.
	foot, err := read(f, (size-1)/vhdFooter*vhdFooter, len(vhdCookie))
	if err != nil {
		return signature{}, err
	}
	switch {
	case string(foot) == vhdCookie:
		return signature{kind: "vhd", driver: "vpc"}, nil
	case bytes.HasPrefix(foot, []byte("koly")): // UDIFResourceFile of Apple's DiskImages
		return signature{kind: "dmg", driver: "dmg"}, nil
	case bytes.HasPrefix(head, []byte("LUKS\xba\xbe")): // LUKS1 On-Disk Format Specification, "The partition header"
		return signature{kind: LUKS}, nil
	}
	return signature{kind: Raw, driver: "raw"}, nil
}

// read returns n bytes at the given offset, or fewer if the file ends earlier.
func read(f io.ReaderAt, at int64, n int) ([]byte, error) {
	b := make([]byte, n)
	n, err := f.ReadAt(b, at)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return b[:n], err
}

var vmdkTitle = regexp.MustCompile(`^(# Disk DescriptorFile|version ?= ?[1-3])$`)

// describesVMDK reports whether text is the descriptor of a VMware disk whose data is in other files (Virtual
// Disk Format 5.0, "The Header"). Comments may come first. Some programs omit the title.
func describesVMDK(text []byte) bool {
	const most = 1 << 10 // the header must be within this many bytes
	for line := range bytes.Lines(edited.Text(text[:min(len(text), most)])) {
		line = bytes.TrimSpace(line)
		if vmdkTitle.Match(line) {
			return true
		}
		if len(line) > 0 && line[0] != '#' {
			return false
		}
	}
	return false
}

// IsPartitioned reports whether a raw disk has a partition table, or a file system with a boot sector.
func IsPartitioned(f io.ReaderAt) bool {
	head, _ := read(f, 0, 1<<10) // the copy reports a read error
	return partitioned(head)
}

// partitioned reports whether a raw disk begins with a partition table (UEFI 2.10, 5.2.1 and 5.3.2).
func partitioned(head []byte) bool {
	return len(head) >= 512 && binary.LittleEndian.Uint16(head[510:]) == 0xaa55 || len(head) >= 520 && string(head[512:520]) == "EFI PART"
}
