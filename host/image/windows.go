package image

import "bytes"

// GPT partition types, as they are stored.
const (
	microsoftReservedType = "\x16\xe3\xc9\xe3\x5c\x0b\xb8\x4d\x81\x7d\xf9\x2d\xf0\x02\x15\xae"
	linuxDataType         = "\xaf\x3d\xc6\x0f\x83\x84\x72\x47\x8e\x79\x3d\x69\xd8\x47\x7d\xe4"
)

// LooksLikeWindows reports whether the boot disk that starts with head has the partitions that Windows Setup makes, and none of Linux: an
// active NTFS partition with an MBR, or a Microsoft Reserved partition with a GPT.
func LooksLikeWindows(head []byte) bool {
	const ntfs, linux, protective = 0x07, 0x83, 0xee
	hasType := func(kind byte) bool { return anyMBREntry(head, func(entry []byte) bool { return entry[4] == kind }) }
	switch {
	case !hasMBR(head), hasType(linux):
		return false
	case hasType(protective):
		table := head[:min(len(head), 2*4096+128*128)] // where it usually ends, with either size of sectors
		return bytes.Contains(table, []byte(microsoftReservedType)) && !bytes.Contains(table, []byte(linuxDataType))
	}
	return anyMBREntry(head, func(entry []byte) bool { return entry[0] == activePartition && entry[4] == ntfs })
}
