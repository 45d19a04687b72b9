package image

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

func split(t *testing.T, text string) ([]Part, error) {
	t.Helper()
	d, err := ReadVMDK(strings.NewReader(text), int64(len(text)))
	if d == nil {
		return nil, err
	}
	return d.Parts, err
}

func TestDescriptorThatNotepadHasSaved(t *testing.T) {
	for _, saved := range []encoding.Encoding{unicode.UTF8BOM, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)} {
		text, err := saved.NewEncoder().String("# Disk DescriptorFile\r\nencoding=\"windows-1251\"\r\nRW 8 FLAT \"Диск.vmdk\" 0\r\n")
		if err != nil {
			t.Fatal(err)
		}
		if parts, err := split(t, text); err != nil || len(parts) != 1 || parts[0].Name != "Диск.vmdk" {
			t.Errorf("ReadVMDK of a descriptor in %v = %+v, %v; want the part Диск.vmdk", saved, parts, err)
		}
	}
}

// TestSplitDiskDescriptor checks that descriptors written by ESXi and Workstation are parsed.
func TestSplitDiskDescriptor(t *testing.T) {
	text, err := charmap.Windows1251.NewEncoder().String("# Disk DescriptorFile\r\nversion=1\r\nencoding=\"windows-1251\"\r\n" +
		"parentCID=ffffffff\r\ncreateType=\"vmfs\"\r\n\r\n" +
		"RW 4194304 VMFS \"Диск 1-flat.vmdk\"\r\nRW 100 SPARSE \"a-s002.vmdk\"\r\nRW 8 FLAT \"b.vmdk\" 16\r\nRW 7 ZERO\r\n")
	if err != nil {
		t.Fatal(err)
	}
	got, err := split(t, text)
	want := []Part{{Name: "Диск 1-flat.vmdk", Least: 2 << 30}, {Name: "a-s002.vmdk"}, {Name: "b.vmdk", Least: 24 * 512}, {}}
	if d := cmp.Diff(want, got, cmpopts.IgnoreUnexported(Part{})); err != nil || d != "" {
		t.Errorf("ReadVMDK returned error %v and diff (-want +got):\n%s", err, d)
	}
	joined := Joined(got, func(i int) string { return fmt.Sprint("/part", i) }, "")
	if !strings.Contains(joined, "RW 4194304 FLAT \"/part0\" 0\nRW 100 SPARSE \"/part1\"\nRW 8 FLAT \"/part2\" 16\n"+
		"RW 7 FLAT \"/part3\" 0\n") ||
		strings.Contains(joined, "Диск") {
		t.Errorf("Joined = %q, want the four extents with their new paths only", joined)
	}
	if parts, err := split(t, "RW 1 FLAT \"a\""); len(parts) != 0 || err != nil {
		t.Errorf("ReadVMDK of a raw disk = %v, %v, want no parts", parts, err)
	}
	for line, want := range map[string]string{
		"parentCID=12345678": "does not name its parent", `RW 1 VMFSRDM "a"`: "raw device mapping", `RW 1 VSANSPARSE "a"`: "VSANSPARSE",
		`RW 1 FLAT a`: "damaged", `encryption.keySafe = "x"`: "encrypted", `encoding="klingon"`: `"klingon" is not known`,
	} {
		_, err := split(t, "# Disk DescriptorFile\n"+line)
		wantError(t, line, err, want)
	}
	many := "# Disk DescriptorFile\n" + strings.Repeat("RW 1 SPARSE \"a\"\n", MostParts+1)
	if _, err := split(t, many); err == nil || !strings.Contains(err.Error(), "more than 1024 files") {
		t.Errorf("ReadVMDK with too many parts = %v, want an error that names the limit", err)
	}
	if _, err := split(t, "# Disk DescriptorFile\nRW 99999999999999999999 SPARSE \"a\"\n"); err == nil {
		t.Error("ReadVMDK accepted a size that overflows")
	}
}

// TestJoinedRoundTrips checks that the descriptor for QEMU describes the same disk as the original.
func TestJoinedRoundTrips(t *testing.T) {
	const seed = 22
	r := rand.New(rand.NewPCG(seed, seed))
	for range 200 {
		var want []Part
		for i := range 1 + r.IntN(20) {
			p := Part{Name: fmt.Sprint("/part", i), sectors: r.Int64N(1 << 40), kind: []string{"SPARSE", "FLAT", "SESPARSE"}[r.IntN(3)]}
			if p.kind == "FLAT" {
				p.offset = r.Int64N(1 << 40)
				p.Least = (p.sectors + p.offset) * sector
			}
			want = append(want, p)
		}
		got, err := split(t, Joined(want, func(i int) string { return want[i].Name }, "/parent"))
		if d := cmp.Diff(want, got, cmp.AllowUnexported(Part{})); err != nil || d != "" {
			t.Fatalf("ReadVMDK(Joined) returned error %v and diff (-want +got):\n%s", err, d)
		}
	}
}

// FuzzSplit checks that ReadVMDK never panics, and that no part has a name that QEMU would misinterpret.
func FuzzSplit(f *testing.F) {
	f.Add([]byte("# Disk DescriptorFile\nencoding=\"UTF-8\"\nRW 1 FLAT \"a\" 0\nRW 1 ZERO\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		parts, err := split(t, string(text))
		if err != nil || len(parts) == 0 {
			return
		}
		joined := Joined(parts, func(int) string { return "/part" }, "")
		if again, err := split(t, joined); err != nil || len(again) != len(parts) {
			t.Errorf("%q was joined to %q, which splits into %d parts with error %v, want %d parts", text, joined, len(again), err, len(parts))
		}
	})
}
