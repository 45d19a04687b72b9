package vhdtest

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"uuid"
)

// Where a VHDX of this package has its structures.
const (
	OldHeaderAt = 64 << 10
	HeaderAt    = 128 << 10
	RegionsAt   = 192 << 10
	LogAt       = 1 * mib
	MetadataAt  = 2 * mib
	ItemsAt     = MetadataAt + 64<<10
	BATAt       = 3 * mib
)

const page = 4096

func guid(text string) []byte {
	id := uuid.MustParse(text)
	return le(binary.BigEndian.Uint32(id[:]), binary.BigEndian.Uint16(id[4:]), binary.BigEndian.Uint16(id[6:]), id[8:])
}

// Seal sets the checksum of a header, a region table or a log entry, and returns it.
func Seal(b []byte) []byte {
	clear(b[4:8])
	copy(b[4:], le(crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli))))
	return b
}

func (d *Disk) header(sequence uint64, logID []byte) []byte {
	id := guid(d.ID.String())
	return Seal(padded(le("head", int32(0), sequence, [16]byte{1}, id, logID, int16(0), int16(1), int32(mib), int64(LogAt)), page))
}

// VHDX returns the disk as a file that was closed properly.
func (d *Disk) VHDX() File {
	f, _ := d.layOut()
	return f
}

// layOut returns the file, and the offsets of its pages that may be written through the log.
func (d *Disk) layOut() (f File, tables []int64) {
	chunkSize := d.LogicalSector << 23
	ratio := chunkSize / d.BlockSize
	batSize := ((d.Size/chunkSize+1)*(ratio+1)*8/mib + 1) * mib
	f = make(File, BATAt+batSize, BATAt+batSize+int64(len(d.blocks)+2)*d.BlockSize)
	put := func(at int64, b []byte) {
		copy(f[at:], b)
		tables = append(tables, at/page*page)
	}
	copy(f, "vhdxfile")
	copy(f[OldHeaderAt:], d.header(1, make([]byte, 16)))
	copy(f[HeaderAt:], d.header(2, make([]byte, 16)))
	regions := Seal(padded(le("regi", int32(0), int64(2),
		guid("2DC27766-F623-4200-9D64-115E9BFD4A08"), int64(BATAt), int32(batSize), int32(1),
		guid("8B7CA206-4790-4B9A-B8FE-575F050F886E"), int64(MetadataAt), int32(mib), int32(1)), 64<<10))
	put(RegionsAt, regions)
	put(RegionsAt+64<<10, regions)
	put(MetadataAt, d.metadata())
	for index, state := range d.states {
		put(BATAt+8*(index+index/ratio), le(state))
	}
	bitmaps := map[int64]int64{}
	for _, index := range d.written() {
		state := int64(6)
		if d.isPartial(index) {
			chunk := index / ratio
			state = 7
			if bitmaps[chunk] == 0 {
				bitmaps[chunk] = int64(len(f))
				put(BATAt+8*(chunk*(ratio+1)+ratio), le(bitmaps[chunk]|6))
				f = append(f, make([]byte, mib)...)
			}
			for at := range d.blocks[index] {
				bit := (index*d.BlockSize + at) % chunkSize / d.LogicalSector
				put(bitmaps[chunk]+bit/8, []byte{f[bitmaps[chunk]+bit/8] | 1<<(bit%8)})
			}
		}
		put(BATAt+8*(index+index/ratio), le(int64(len(f))|state))
		f = append(f, d.payload(index)...)
	}
	tables = append(tables, BATAt, ItemsAt)
	slices.Sort(tables)
	return f, slices.Compact(tables)
}

func (d *Disk) metadata() []byte {
	var entries, items []byte
	add := func(id string, flags int64, value ...any) {
		entries = append(entries, le(guid(id), int32(ItemsAt-MetadataAt+len(items)), int32(len(le(value...))), flags)...)
		items = append(items, le(value...)...)
	}
	var hasParent int32
	if d.ParentPath != "" {
		hasParent = 2
	}
	add("CAA16737-FA36-4D43-B3B6-33F0AA44E76B", 4, int32(d.BlockSize), hasParent)
	add("2FA54224-CD1B-4876-B211-5DBED83BF4B8", 6, d.Size)
	add("8141BF1D-A96F-4709-BA47-F233A8FAAB5F", 6, int32(d.LogicalSector))
	add("CDA348C7-445D-4471-9CC9-E9885251C556", 6, int32(d.PhysicalSector))
	add("BECA12AB-B2E6-4523-93EF-C309E000C746", 6, [16]byte{2})
	if d.ParentPath != "" {
		add("A8D35F2D-B30B-454D-ABF7-D3D84834AB0C", 4, d.locator())
	}
	return append(padded(le("metadata", int16(0), int16(len(entries)/32), [20]byte{}, entries), ItemsAt-MetadataAt), items...)
}

func (d *Disk) locator() []byte {
	pathKey := "absolute_win32_path"
	if strings.HasPrefix(d.ParentPath, ".") {
		pathKey = "relative_path"
	}
	pairs := [][2]string{{"parent_linkage", "{" + d.ParentID.String() + "}"}, {pathKey, d.ParentPath}}
	table := le(guid("B04AEFB7-D19E-4A81-B789-25B8E9445913"), int16(0), int16(len(pairs)))
	var texts []byte
	for _, pair := range pairs {
		key, value := le(wide(pair[0])), le(wide(pair[1]))
		at := 20 + 12*len(pairs) + len(texts)
		table = append(table, le(int32(at), int32(at+len(key)), int16(len(key)), int16(len(value)))...)
		texts = slices.Concat(texts, key, value)
	}
	return append(table, texts...)
}

// CrashedVHDX returns the disk as after a power failure: some pages of its tables are right only in the log. The log often wraps
// around. It also has an entry before the tail and a torn one after the head, each of which would destroy the file.
func (d *Disk) CrashedVHDX(random *rand.Rand) File {
	const mostPages = 40 // which fit into the log
	f, tables := d.layOut()
	log := logWriter{file: f, id: le(random.Uint64(), uint64(1)), sequence: 1<<32 - 3, at: mib - page*(1+random.IntN(32))}
	copy(f[HeaderAt:], d.header(2, log.id))
	garbage := bytes.Repeat([]byte{0xfc}, page)
	log.tail = log.at
	log.add(change{MetadataAt, garbage})
	log.tail = log.at
	log.add()
	for _, at := range tables[:min(len(tables), mostPages)] {
		if at != BATAt && random.IntN(3) == 0 {
			continue
		}
		right := change{at, bytes.Clone(f[at:][:page])}
		if len(bytes.Trim(right.data, "\x00")) == 0 {
			right.data = nil
		}
		copy(f[at:], garbage)
		log.add(change{at, garbage})
		log.add(append(slices.Repeat([]change{{at: at}}, random.IntN(200)), right)...)
	}
	log.add(change{MetadataAt, garbage})
	f[LogAt+(log.at+mib-100)%mib]++
	return f
}

// LoggedVHDX is like CrashedVHDX with a simple log, which QEMU can replay too.
func (d *Disk) LoggedVHDX() File {
	f := d.VHDX()
	log := logWriter{file: f, id: le([16]byte{3})}
	copy(f[HeaderAt:], d.header(2, log.id))
	log.add(change{at: BATAt})
	log.add(change{BATAt, f[BATAt:][:page]}, change{ItemsAt, f[ItemsAt:][:page]})
	clear(f[BATAt:][:page])
	clear(f[ItemsAt:][:page])
	return f
}

// change writes a page, or zeros if it has no data.
type change struct {
	at   int64
	data []byte
}

type logWriter struct {
	file     File
	id       []byte
	sequence uint64
	tail, at int
}

func (l *logWriter) add(changes ...change) {
	l.sequence++
	size := int64(len(l.file))
	entry := le("loge", int64(0), int32(l.tail), l.sequence, int64(len(changes)), l.id, size, size)
	var sectors []byte
	for _, c := range changes {
		if c.data == nil {
			entry = append(entry, le("zero", int32(0), int64(page), c.at, l.sequence)...)
			continue
		}
		entry = append(entry, le("desc", c.data[page-4:], c.data[:8], c.at, l.sequence)...)
		sectors = append(sectors, le("data", uint32(l.sequence>>32), c.data[8:page-4], uint32(l.sequence))...)
	}
	entry = append(padded(entry, page), sectors...)
	copy(entry[8:], le(int32(len(entry))))
	for sector := range slices.Chunk(Seal(entry), page) {
		copy(l.file[LogAt+l.at:], sector)
		l.at = (l.at + page) % mib
	}
}
