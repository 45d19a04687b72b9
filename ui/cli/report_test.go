package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestReportIsOnePage(t *testing.T) {
	f := newFake(t)
	path := filepath.Join(t.TempDir(), "validation.html")
	r := f.run(t, "validate", "--report", path)
	if r.status != 6 || !strings.Contains(r.err, "The report is in "+path) {
		t.Fatalf("validate --report = %+v, want status 6 and the report's path", r)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	page := string(b)
	for _, c := range checks {
		for _, text := range []string{c.Category, c.Name, c.Result, c.Text, c.Advice} {
			if !strings.Contains(page, text) {
				t.Errorf("the report lacks %q", text)
			}
		}
	}
	if !strings.Contains(page, "LABV0002 &lt;1 TiB&gt;") {
		t.Error("the report does not escape the LUN's name")
	}
	if m := regexp.MustCompile(`(src|href)=|url\(|@import|<script`).FindString(page); m != "" {
		t.Errorf("the report contains %q, want no scripts or external resources", m)
	}
	golden(t, "report", page)
}

func TestReportThatCannotBeWritten(t *testing.T) {
	r := newFake(t).run(t, "validate", "--report", filepath.Join(t.TempDir(), "no", "such"))
	if r.status != 1 || !strings.Contains(r.err, "write the report") || !strings.Contains(r.out, "Reservations") {
		t.Errorf("validate with an unwritable report = %+v, want status 1, the write error and the results", r)
	}
}
