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
	uefi, bios := bootPartitions(head)
	return uefi && !bios
}

// Bootable reports whether the disk that starts with head looks like one with an operating system. Windows writes boot code to every
// disk, but marks no partition of a data disk as active. GRUB and LILO need no such mark.
func Bootable(head []byte) bool {
	const code, table, entry, active = 440, 446, 16, 0x80 // UEFI 2.10, 5.2.1
	if uefi, bios := bootPartitions(head); uefi || bios {
		return true
	}
	if len(head) < 512 || !partitioned(head[:512]) || len(bytes.Trim(head[:code], "\x00")) == 0 {
		return false
	}
	for at := table; at < 510; at += entry {
		if head[at] == active {
			return true
		}
	}
	hasPartitions := len(bytes.Trim(head[table:510], "\x00")) > 0
	return !hasPartitions || bytes.Contains(head[:code], []byte("GRUB")) || bytes.Contains(head[:code], []byte("LILO"))
}

// bootPartitions reports whether a disk's GPT has partitions to boot from with UEFI and with a BIOS.
func bootPartitions(head []byte) (uefi, bios bool) {
	for _, sector := range []int{512, 4096} {
		if len(head) < 2*sector || !bytes.HasPrefix(head[sector:], []byte("EFI PART")) {
			continue
		}
		header := head[sector : 2*sector]
		first, size := binary.LittleEndian.Uint64(header[72:]), int(binary.LittleEndian.Uint32(header[84:]))
		if first > uint64(len(head)/sector) || size < 128 || size > len(head) {
			return false, false
		}
		for at := int(first) * sector; at+size <= len(head); at += size {
			uefi = uefi || bytes.HasPrefix(head[at:], systemPartition)
			bios = bios || bytes.HasPrefix(head[at:], biosPartition)
		}
		return uefi, bios
	}
	return false, false
}
