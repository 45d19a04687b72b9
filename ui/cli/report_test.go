package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"quorate/cluster/api/apipb"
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

// TestReportIsCompared checks that a report lists the changes since the report it replaces, and that
// user-supplied text survives the round trip.
func TestReportIsCompared(t *testing.T) {
	path := filepath.Join(t.TempDir(), "validation.html")
	check := func(name, subject, result string) *apipb.Check {
		return &apipb.Check{Category: "System", Name: name, Subject: subject, Result: result, Text: "it " + result}
	}
	first := &apipb.Report{BeganMs: 1795516681000, Checks: []*apipb.Check{
		check("Clocks", `"><b>&#34;`, "passed"), check("Names", "s1", "passed"), check("Latency", "old LUN", "warning"),
		check("Same LUNs", "gone", "passed"),
	}}
	if before, err := writeReport(path, first, time.UTC); err != nil || before != nil {
		t.Fatalf("first writeReport = %v, %v, want nil, nil", before, err)
	}
	second := &apipb.Report{BeganMs: 1795603081000, Checks: []*apipb.Check{
		check("Clocks", `"><b>&#34;`, "failed"), check("Names", "s1", "passed"), check("Latency", "new LUN", "warning"),
		check("Same LUNs", "new LUN", "passed"),
	}}
	before, err := writeReport(path, second, time.UTC)
	want := []difference{
		{"Clocks", `"><b>&#34;`, "passed", "failed", "it failed"},
		{"Latency", "new LUN", "", "warning", "it warning"},
		{"Latency", "old LUN", "warning", "", "it warning"},
	}
	if err != nil || before == nil || before.Began != "2026-11-24 10:38:01 UTC" || !slices.Equal(before.Changes, want) {
		t.Fatalf("second writeReport = %+v, %v, want the changes %v", before, err, want)
	}
	page, err := os.ReadFile(path)
	if err != nil || !strings.Contains(string(page), `<td class="passed">passed</td><td class="failed">failed</td>`) ||
		strings.Contains(string(page), "<b>") {
		t.Errorf("reading the report = %s, %v, want the changed result and escaped HTML", page, err)
	}
	if before, err = writeReport(path, second, time.UTC); err != nil || before == nil || len(before.Changes) != 0 {
		t.Errorf("writeReport of the same report = %+v, %v, want a comparison without changes", before, err)
	}
	if err := os.WriteFile(path, []byte(`<meta name="quorate-validation" content="{">`), 0o600); err != nil {
		t.Fatal(err)
	}
	if before, err = writeReport(path, second, time.UTC); err != nil || before != nil {
		t.Errorf("writeReport over a file that is not a report = %+v, %v, want nil, nil", before, err)
	}
}

func TestReportThatCannotBeWritten(t *testing.T) {
	r := newFake(t).run(t, "validate", "--report", filepath.Join(t.TempDir(), "no", "such"))
	if r.status != 1 || !strings.Contains(r.err, "write the report") || !strings.Contains(r.out, "Reservations") {
		t.Errorf("validate with an unwritable report = %+v, want status 1, the write error and the results", r)
	}
}

func TestAdviceIsGivenOnce(t *testing.T) {
	got := collectAdvice([]*apipb.Check{
		{Name: "Abilities", Subject: "Q", Advice: "Buy another."},
		{Name: "Clocks", Advice: "Set them."},
		{Name: "Names", Subject: "s1"},
		{Name: "Abilities", Subject: "V", Advice: "Buy another."},
		{Name: "Abilities", Subject: "R", Advice: "Mend it."},
	})
	want := []advice{
		{"Abilities", "Abilities, Q; V", "Buy another."}, {"Clocks", "Clocks", "Set them."}, {"Abilities", "Abilities, R", "Mend it."},
	}
	if !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
