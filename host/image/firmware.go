package image

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// HeadSize is the number of bytes at the start of a disk that NeedsUEFI needs. It covers the partition table,
// even with 4 KiB sectors.
const HeadSize = 64 << 10

// The layout of a master boot record, and values in its entries (UEFI 2.10, 5.2.1 and 5.2.2).
const (
	mbrCode, mbrTable, mbrEntry          = 440, 446, 16
	activePartition, systemPartitionType = 0x80, 0xef
)

// Partition type GUIDs in on-disk byte order: the EFI system partition (UEFI 2.10, table 5.7) and GRUB's BIOS
// boot partition (GRUB manual, "BIOS installation").
var (
	systemPartition = []byte("\x28\x73\x2a\xc1\x1f\xf8\xd2\x11\xba\x4b\x00\xa0\xc9\x3e\xc9\x3b")
	biosPartition   = []byte("\x48\x61\x68\x21\x49\x64\x6f\x6e\x74\x4e\x65\x65\x64\x45\x46\x49")
)

// NeedsUEFI reports whether the disk that starts with head can boot only with UEFI (UEFI 2.10, 5.3.2 and
// 5.3.3).
func NeedsUEFI(head []byte) bool {
	uefi, bios, _ := bootPartitions(head)
	if !hasMBR(head) || hasBootCode(head) {
		return uefi && !bios
	}
	// A BIOS has nothing to run, even if an installer has made a partition for GRUB.
	return uefi || anyMBREntry(head, func(entry []byte) bool { return entry[4] == systemPartitionType })
}

func hasMBR(head []byte) bool { return len(head) >= sector && partitioned(head[:sector]) }

func hasBootCode(mbr []byte) bool { return len(bytes.Trim(mbr[:mbrCode], "\x00")) > 0 }

func anyMBREntry(mbr []byte, is func(entry []byte) bool) bool {
	return slices.ContainsFunc(slices.Collect(slices.Chunk(mbr[mbrTable:sector-2], mbrEntry)), is)
}

// Bootable reports whether the disk that starts with head looks like one with an operating system. Windows writes boot code to every
// disk, but marks no partition of a data disk as active. GRUB and LILO need no such mark.
func Bootable(head []byte) bool {
	uefi, bios, marked := bootPartitions(head)
	switch {
	case uefi, bios, NeedsUEFI(head):
		return true
	case !hasMBR(head) || !hasBootCode(head):
		return false
	case marked, anyMBREntry(head, func(entry []byte) bool { return entry[0] == activePartition }):
		return true
	}
	hasPartitions := len(bytes.Trim(head[mbrTable:sector-2], "\x00")) > 0
	return !hasPartitions || bytes.Contains(head[:mbrCode], []byte("GRUB")) || bytes.Contains(head[:mbrCode], []byte("LILO"))
}

// bootPartitions reports whether a disk's GPT has partitions to boot from with UEFI and with GRUB on a BIOS. marked is set if
// one has the attribute "Legacy BIOS Bootable", by which SYSLINUX finds it.
func bootPartitions(head []byte) (uefi, bios, marked bool) {
	const attributes, legacyBootable = 48, 1 << 2
	for _, sector := range []int{512, 4096} {
		if len(head) < 2*sector || !bytes.HasPrefix(head[sector:], []byte("EFI PART")) {
			continue
		}
		header := head[sector : 2*sector]
		first, size := binary.LittleEndian.Uint64(header[72:]), int(binary.LittleEndian.Uint32(header[84:]))
		if first > uint64(len(head)/sector) || size < 128 || size > len(head) {
			return false, false, false
		}
		for at := int(first) * sector; at+size <= len(head); at += size {
			uefi = uefi || bytes.HasPrefix(head[at:], systemPartition)
			bios = bios || bytes.HasPrefix(head[at:], biosPartition)
			marked = marked || head[at+attributes]&legacyBootable != 0
		}
		return uefi, bios, marked
	}
	return false, false, false
}
