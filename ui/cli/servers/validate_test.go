package servers

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"quorate/cluster/api/apipb"
)

// TestProbeMovesBetweenEachPair checks that each migration begins where the previous one ended and that all
// pairs are covered.
func TestProbeMovesBetweenEachPair(t *testing.T) {
	for n := 2; n <= allPairs; n++ {
		nodes := []string{"a", "b", "c", "d", "e", "f"}[:n]
		moves, seen := pairsOf(nodes), map[[2]string]bool{}
		at := nodes[0]
		for _, m := range moves {
			if m[0] != at || m[0] == m[1] || seen[m] {
				t.Errorf("%d nodes: migration %v in %v is a repeat, a no-op, or does not start where the previous one ended", n, m, moves)
			}
			at, seen[m] = m[1], true
		}
		if len(seen) != n*(n-1) {
			t.Errorf("%d nodes: got %d distinct migrations, want %d: %v", n, len(seen), n*(n-1), moves)
		}
	}
	if many := pairsOf(strings.Split("abcdefgh", "")); len(many) != 8 || many[7] != [2]string{"h", "a"} {
		t.Errorf("pairsOf 8 nodes = %v, want a ring of 8 migrations", many)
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
