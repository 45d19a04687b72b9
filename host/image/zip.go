package image

import (
	"bytes"
	"encoding/binary"
	"io"
)

// zipMembers calls yield with the name and size of each file in an archive, until yield returns true
// (APPNOTE.TXT, 4.3.12 to 4.3.16). archive/zip is unsafe for untrusted archives: it allocates memory for as
// many files as the archive claims to have.
func zipMembers(f io.ReaderAt, size int64, yield func(name string, size int64) bool) {
	const (
		footer, locator, entry = 22, 20, 46
		longestComment         = 64 << 10
		most                   = 1 << 20 // maximum bytes read from the central directory
		wide                   = 1<<32 - 1
	)
	little := binary.LittleEndian
	from := max(0, size-longestComment-footer-locator)
	tail, err := read(f, from, int(size-from))
	at := bytes.LastIndex(tail, []byte("PK\x05\x06"))
	if err != nil || at < 0 || len(tail) < at+footer {
		return
	}
	list := int64(little.Uint32(tail[at+16:]))
	if before := at - locator; list == wide && before >= 0 && bytes.HasPrefix(tail[before:], []byte("PK\x06\x07")) {
		end, err := read(f, max(0, int64(little.Uint64(tail[before+8:]))), 56)
		if err != nil || len(end) < 56 || !bytes.HasPrefix(end, []byte("PK\x06\x06")) {
			return
		}
		list = max(0, int64(little.Uint64(end[48:])))
	}
	entries, err := read(f, list, most)
	for err == nil && len(entries) >= entry && bytes.HasPrefix(entries, []byte("PK\x01\x02")) {
		name := int(little.Uint16(entries[28:]))
		all := entry + name + int(little.Uint16(entries[30:])) + int(little.Uint16(entries[32:]))
		if all > len(entries) || yield(string(entries[entry:entry+name]), int64(little.Uint32(entries[24:]))) {
			return
		}
		entries = entries[all:]
	}
}
