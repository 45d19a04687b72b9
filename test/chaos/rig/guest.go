package rig

import (
	"bytes"
	_ "embed" // the guest
	"encoding/binary"
	"fmt"
	"os"
	"regexp"
	"strconv"
)

// The guest's disk has blocks of 64 KiB: the boot sector, a ring of records with one in each block, and
// ballast, which makes copies take time. A block of ballast begins with its number.
const (
	blockSize = 64 << 10
	ringSlots = 64
	// blocksField is the offset in the boot sector of the disk's 16-bit block count.
	blocksField = 508
)

//go:embed guest.bin
var bootSector []byte

// WriteGuest writes a raw disk with the guest, and with that many bytes of ballast. The guest appends six
// records a second to its ring, costs almost no CPU, and obeys the power button. It checks the ring and the
// ballast when it boots, and its newest record before each write.
func WriteGuest(path string, ballast int64) error {
	blocks := 1 + ringSlots + ballast/blockSize
	if ballast < 0 || blocks >= 1<<16 {
		return fmt.Errorf("%d bytes of ballast: the guest's disk must be smaller than 4 GiB", ballast)
	}
	image := make([]byte, blocks*blockSize)
	copy(image, bootSector)
	binary.LittleEndian.PutUint16(image[blocksField:], uint16(blocks))
	for block := int64(1 + ringSlots); block < blocks; block++ {
		copy(image[block*blockSize:], bytes.Repeat(binary.LittleEndian.AppendUint32(nil, uint32(block)), blockSize/4))
	}
	return os.WriteFile(path, image, 0o644)
}

// Record identifies a write of the guest, and so a state of its disk. The zero value is a new disk.
type Record struct {
	// Number counts the writes. Nonce is random, and distinguishes the histories after a revert.
	Number, Nonce uint32
}

func (r Record) String() string { return fmt.Sprintf("%d/%08x", r.Number, r.Nonce) }

// Kind is the type of a line that the guest prints.
type Kind byte

// The kinds of lines.
const (
	Booted  Kind = 'B' // the record is the newest on the disk
	Written Kind = 'W' // the disk has acknowledged the record
	Corrupt Kind = 'X' // the guest read a different record than it expected
	IOError Kind = 'E'
)

// Report is a line on the guest's serial console. The guest prints each one twice.
type Report struct {
	Kind           Kind
	Record, Parent Record
}

var reportLine = regexp.MustCompile(`([BWXE]) ([0-9a-f]{8}) ([0-9a-f]{8}) ([0-9a-f]{8})\n`)

// ParseReports returns the complete reports in a console log, and ignores all other text.
func ParseReports(text []byte) []Report {
	var reports []Report
	for _, m := range reportLine.FindAllSubmatch(text, -1) {
		field := func(i int) uint32 {
			n, _ := strconv.ParseUint(string(m[i]), 16, 32) // the pattern allows nothing else
			return uint32(n)
		}
		number := field(2)
		reports = append(reports, Report{Kind(m[1][0]), Record{number, field(3)}, Record{max(number, 1) - 1, field(4)}})
	}
	return reports
}

// writeDomain writes a libvirt definition of the guest with a virtio disk. The guest never flushes, so its
// writes are durable only on virtio: QEMU turns the write cache off for a driver that does not negotiate
// flushes, such as SeaBIOS's (virtio_blk_set_status in QEMU). Importing a bare image would put the disk on
// SATA, with a write cache.
func writeDomain(path, image string) error {
	const domain = `<domain type="kvm">
  <name>guest</name>
  <memory unit="MiB">32</memory>
  <vcpu>1</vcpu>
  <devices>
    <disk type="file" device="disk"><driver type="raw"/><source file="%s"/><target dev="vda" bus="virtio"/></disk>
    <interface type="bridge"><source bridge="br0"/><model type="virtio"/></interface>
  </devices>
</domain>
`
	return os.WriteFile(path, fmt.Appendf(nil, domain, image), 0o644)
}
