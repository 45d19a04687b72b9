package image

import (
	"encoding/binary"
	"testing"
)

// gpt returns the start of a disk with partitions of these types (UEFI 2.10, 5.3.2 and 5.3.3).
func gpt(sector int, types ...[]byte) []byte {
	disk := with(sector, "EFI PART", HeadSize)
	binary.LittleEndian.PutUint64(disk[sector+72:], 2)
	binary.LittleEndian.PutUint32(disk[sector+84:], 128)
	for i, t := range types {
		copy(disk[2*sector+i*128:], t)
	}
	return disk
}

// withMBR gives a disk a master boot record with this code, and with one partition of this type.
func withMBR(disk []byte, code string, partition byte) []byte {
	copy(disk, code)
	copy(disk[510:], "\x55\xaa")
	disk[mbrTable+4] = partition
	return disk
}

func TestBootableDisks(t *testing.T) {
	marked := gpt(512, []byte("any type"))
	marked[1024+48] = 4
	for i, c := range []struct {
		disk []byte
		want bool
	}{
		{withMBR(marked, "SYSLINUX", 0xee), true},
		{withMBR(gpt(512, []byte("any type")), "Windows", 0xee), false},
		{withMBR(make([]byte, 512), "", 0xef), true},
		{withMBR(make([]byte, 512), "GRUB", 0x83), true},
		{withMBR(make([]byte, 512), "Windows", 7), false},
	} {
		if got := Bootable(c.disk); got != c.want {
			t.Errorf("Bootable(disk %d) = %v, want %v", i, got, c.want)
		}
	}
}

// TestFirmwareByPartitions checks NeedsUEFI. A disk with both an EFI and a BIOS boot partition does not need
// UEFI.
func TestFirmwareByPartitions(t *testing.T) {
	data := []byte("\xaf\x3d\xc6\x0f\x83\x84\x72\x47\x8e\x79\x3d\x69\xd8\x47\x7d\xe4") // Linux
	for i, c := range []struct {
		disk []byte
		want bool
	}{
		{gpt(512, systemPartition, data), true},
		{gpt(4096, data, systemPartition), true},
		{gpt(512, biosPartition, systemPartition, data), false},
		{withMBR(gpt(512, biosPartition, systemPartition), "GRUB", 0xee), false},
		{withMBR(gpt(512, biosPartition, systemPartition), "", 0xee), true},
		{withMBR(make([]byte, 512), "", 0xef), true},
		{withMBR(make([]byte, 512), "GRUB", 0xef), false},
		{gpt(512, data), false},
		{with(510, "\x55\xaa", HeadSize), false},
		{gpt(512, systemPartition)[:600], false},
	} {
		if got := NeedsUEFI(c.disk); got != c.want {
			t.Errorf("NeedsUEFI(disk %d) = %v, want %v", i, got, c.want)
		}
	}
}

// FuzzNeedsUEFI checks that no partition table causes a panic.
func FuzzNeedsUEFI(f *testing.F) {
	f.Add(with(512, "EFI PART", 64<<10))
	f.Add(with(4096, "EFI PART", 64<<10))
	f.Fuzz(func(_ *testing.T, head []byte) { NeedsUEFI(head); Bootable(head) })
}
