package vm

import (
	"bytes"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestRecordOfALaterVersionIsRead checks that a downgraded clusterd finds the VMs that a later version
// started, and ignores unknown settings.
func TestRecordOfALaterVersionIsRead(t *testing.T) {
	want := record{Settings: spec("sql01").settings(), Folder: "/v/sql01", Taps: []string{"q1"}}
	p := paths(t.TempDir())
	if err := want.save(p); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(p.record())
	if err != nil {
		t.Fatal(err)
	}
	text = append(bytes.Replace(text, []byte("settings:\n"), []byte("settings:\n    of_a_later_version: true\n"), 1), "later_too: 1\n"...)
	if err := os.WriteFile(p.record(), text, 0o600); err != nil {
		t.Fatal(err)
	}
	if !bytes.Contains(text, []byte("of_a_later_version")) {
		t.Fatalf("the test failed to add an unknown field to the record:\n%s", text)
	}
	got, err := loadRecord(p)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("loaded record (-want +got):\n%s", d)
	}
}
