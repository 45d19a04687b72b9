package image

import (
	"bytes"
	"encoding/binary"
)

// HeadSize is the number of bytes at the start of a disk that NeedsUEFI needs. It covers the partition table,
// even with 4 KiB sectors.
const HeadSize = 64 << 10

// Partition type GUIDs in on-disk byte order: the EFI system partition (UEFI 2.10, table 5.7) and GRUB's BIOS
// boot partition (GRUB manual, "BIOS installation").
var (
	systemPartition = []byte("\x28\x73\x2a\xc1\x1f\xf8\xd2\x11\xba\x4b\x00\xa0\xc9\x3e\xc9\x3b")
	biosPartition   = []byte("\x48\x61\x68\x21\x49\x64\x6f\x6e\x74\x4e\x65\x65\x64\x45\x46\x49")
)

// NeedsUEFI reports whether the disk that starts with head can boot only with UEFI (UEFI 2.10, 5.3.2 and
// 5.3.3).
func NeedsUEFI(head []byte) bool {
	for _, sector := range []int{512, 4096} {
		if len(head) < 2*sector || !bytes.HasPrefix(head[sector:], []byte("EFI PART")) {
			continue
		}
		header := head[sector : 2*sector]
		first, size := binary.LittleEndian.Uint64(header[72:]), int(binary.LittleEndian.Uint32(header[84:]))
		if first > uint64(len(head)/sector) || size < 128 || size > len(head) {
			return false
		}
		var uefi, bios bool
		for at := int(first) * sector; at+size <= len(head); at += size {
			uefi = uefi || bytes.HasPrefix(head[at:], systemPartition)
			bios = bios || bytes.HasPrefix(head[at:], biosPartition)
		}
		return uefi && !bios
	}
	return false
}
