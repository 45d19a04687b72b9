package image

import (
	"archive/tar"
	"errors"
	"io"
	"strings"
)

// Member is a file in an uncompressed archive, such as an OVA file.
type Member struct {
	Name string
	// Offset and Size locate the file in the archive, in bytes.
	Offset, Size int64
}

// Members lists the files in a tar archive.
func Members(f io.ReaderAt, size int64) ([]Member, error) {
	const most = 1000 // an appliance has only a descriptor, checksums and disks
	from := io.NewSectionReader(f, 0, size)
	var out []Member
	for t := tar.NewReader(from); ; {
		h, err := t.Next()
		if errors.Is(err, io.EOF) {
			return out, nil
		}
		if err != nil {
			return nil, refuse("the archive is damaged or incomplete: transfer it again (%v)", err)
		}
		isSparse := h.Typeflag == tar.TypeGNUSparse
		for key := range h.PAXRecords {
			isSparse = isSparse || strings.HasPrefix(key, "GNU.sparse.")
		}
		if isSparse {
			return nil, refuse("the archive stores %q as a sparse file: unpack it with `tar -xf`, and import the .ovf file in it", h.Name)
		}
		if h.Typeflag != tar.TypeReg {
			continue
		}
		// The tar reader has consumed exactly the header blocks, so this is the offset of the data.
		at, err := from.Seek(0, io.SeekCurrent)
		if err != nil {
			return nil, err
		}
		if at+h.Size > size {
			return nil, refuse("the archive is incomplete: %q has %d bytes, but the archive ends earlier. Transfer it again", h.Name, h.Size)
		}
		if out = append(out, Member{h.Name, at, h.Size}); len(out) > most {
			return nil, refuse("the archive has more than %d files", most)
		}
	}
}
