package image

import (
	"archive/tar"
	"bytes"
	"encoding/binary"
	"testing"
)

// hugeFile is a fake file that is all zeros except for its beginning and its end.
type hugeFile struct {
	size      int64
	head, end []byte
}

// ReadAt implements io.ReaderAt.
func (v hugeFile) ReadAt(b []byte, at int64) (int, error) {
	clear(b)
	for place, text := range map[int64][]byte{0: v.head, v.size - int64(len(v.end)): v.end} {
		if from := max(place, at); from < min(place+int64(len(text)), at+int64(len(b))) {
			copy(b[from-at:], text[from-place:])
		}
	}
	return len(b), nil
}

// TestArchiveClaimingHugeFileCount checks that no memory is allocated for the claimed files. A guest can
// write such data to its own disk.
func TestArchiveClaimingHugeFileCount(t *testing.T) {
	const size, files = 8 << 40, 1 << 37
	const name = "disk.vmdk"
	list := append([]byte("PK\x01\x02"), make([]byte, 42)...) // APPNOTE.TXT, 4.3.12
	list[28] = byte(len(name))
	list = append(list, name...)
	end := make([]byte, 56+20+22) // APPNOTE.TXT, 4.3.14 to 4.3.16
	le := binary.LittleEndian
	copy(end, "PK\x06\x06")
	le.PutUint64(end[4:], 44)
	le.PutUint64(end[24:], files)
	le.PutUint64(end[32:], files)
	le.PutUint64(end[40:], uint64(len(list)))
	le.PutUint64(end[48:], uint64(size-len(end)-len(list)))
	copy(end[56:], "PK\x06\x07")
	le.PutUint64(end[64:], uint64(size-len(end)))
	le.PutUint32(end[72:], 1)
	copy(end[76:], "PK\x05\x06\x00\x00\x00\x00\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff")
	if got := findImageMember(hugeFile{size, []byte("PK\x03\x04"), append(list, end...)}, size, "zip"); got != name {
		t.Errorf("it has %q, want %q", got, name)
	}
}

// TestMemberNameCannotInjectOption checks that a member name never becomes an option of the suggested
// command. Some tar options run other programs.
func TestMemberNameCannotInjectOption(t *testing.T) {
	for _, name := range []string{"--to-command=reboot .vmdk", "a\x1b]0;b\x07.vmdk"} {
		var b bytes.Buffer
		to := tar.NewWriter(&b)
		if err := to.WriteHeader(&tar.Header{Name: name, Size: 1, Mode: 0o600}); err != nil {
			t.Fatal(err)
		}
		if _, err := to.Write([]byte("a")); err != nil {
			t.Fatal(err)
		}
		if err := to.Close(); err != nil {
			t.Fatal(err)
		}
		if got := Unpack(bytes.NewReader(b.Bytes()), int64(b.Len()), "tar", "m.ova"); got != "tar -xOf m.ova MEMBER | clusterctl media add - "+
			"--name MEMBER" {
			t.Errorf("Unpack = %q, want a command with the placeholder MEMBER", got)
		}
	}
}
