package image

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
)

// TestMemberOffsets checks the offsets of members, including those after long names, which have extra
// headers.
func TestMemberOffsets(t *testing.T) {
	for _, format := range []tar.Format{tar.FormatPAX, tar.FormatGNU} {
		var b bytes.Buffer
		to := tar.NewWriter(&b)
		names := []string{"m.ovf", strings.Repeat("Ж", 120) + ".vmdk", "empty", "m.mf"}
		for i, name := range names {
			text := []byte(strings.Repeat(fmt.Sprint(i), i*700))
			if name == "empty" {
				text = nil
			}
			if err := to.WriteHeader(&tar.Header{Name: name, Size: int64(len(text)), Mode: 0o600, Format: format}); err != nil {
				t.Fatal(err)
			}
			if _, err := to.Write(text); err != nil {
				t.Fatal(err)
			}
		}
		if err := errors.Join(to.WriteHeader(&tar.Header{Typeflag: tar.TypeSymlink, Name: "link", Linkname: "/etc/shadow"}),
			to.Close()); err != nil {
			t.Fatal(err)
		}
		got, err := Members(bytes.NewReader(b.Bytes()), int64(b.Len()))
		if err != nil || len(got) != len(names) {
			t.Fatalf("Members = %v, %v, want %d members", got, err, len(names))
		}
		for i, m := range got {
			text := string(b.Bytes()[m.Offset : m.Offset+m.Size])
			if m.Name != names[i] || strings.Trim(text, fmt.Sprint(i)) != "" || names[i] != "empty" && len(text) != i*700 {
				t.Errorf("member %+v contains %.20q, want the name and contents of %s", m, text, names[i])
			}
		}
		cut := int64(b.Len()) - 4000
		if _, err := Members(bytes.NewReader(b.Bytes()[:cut]), cut); !errors.Is(err, ErrUnfit) {
			t.Errorf("Members of a truncated archive = %v, want ErrUnfit", err)
		}
	}
}

// FuzzMembers checks that Members never panics and never returns a range outside the archive.
func FuzzMembers(f *testing.F) {
	f.Add(with(257, "ustar\x0000", 1024))
	f.Fuzz(func(t *testing.T, data []byte) {
		all, _ := Members(bytes.NewReader(data), int64(len(data)))
		for _, m := range all {
			if m.Offset < 0 || m.Size < 0 || m.Offset+m.Size > int64(len(data)) {
				t.Errorf("member %+v is outside the archive of %d bytes", m, len(data))
			}
		}
	})
}
