package vmsetting_test

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"quorate/internal/message"
	"quorate/resources/vm/vmsetting"
)

var update = flag.Bool("update", false, "rewrite the tables of the manual")

func TestManualHasTheTable(t *testing.T) {
	var rows strings.Builder
	for _, s := range vmsetting.Table {
		meaning := strings.ReplaceAll(s.Help, "`", "")
		if s.Default != "" {
			meaning += " (default: " + s.Default + ")"
		}
		fmt.Fprintf(&rows, "| `%s` | %s | %s | %s | %s |\n", s.Key, flagText(s), meaning, valuesText(s), whenTexts[s.Applies])
	}
	checkTable(t, "howto/vm-settings.md", "| key | flag | meaning | values | applies |\n| --- | --- | --- | --- | --- |\n", rows.String())
}

// checkTable compares the rows below a header in a page of the manual, or rewrites them.
func checkTable(t *testing.T, page, header, want string) {
	t.Helper()
	path := "../../../docs/" + page
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, found := strings.Cut(string(text), header)
	if !found {
		t.Fatalf("%s has no table with the header\n%s", page, header)
	}
	got, after, _ := strings.Cut(rest, "\n\n")
	if *update {
		if err := os.WriteFile(path, []byte(before+header+want+"\n"+after), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if diff := cmp.Diff(want, got+"\n"); diff != "" {
		t.Errorf("%s differs from the table; run this test with -update (-table +page):\n%s", page, diff)
	}
}

var whenTexts = map[vmsetting.When]string{
	vmsetting.AtOnce:     "immediately",
	vmsetting.AtStart:    "next start",
	vmsetting.AsItGrows:  "next start, or [immediately](#add-memory-and-vcpus-while-it-runs)",
	vmsetting.WhileOff:   "while off",
	vmsetting.AtCreation: "at creation",
}

// flagText names a setting's flag, with its commands unless all have it.
func flagText(s vmsetting.Setting) string {
	var commands []string
	for command, request := range requests() {
		if takes(request, s) {
			commands = append(commands, command)
		}
	}
	slices.Sort(commands)
	switch len(commands) {
	case 0:
		return ""
	case len(requests()):
		return "`--" + s.Flag + "`"
	}
	return "`--" + s.Flag + "` (" + strings.Join(commands, ", ") + ")"
}

func valuesText(s vmsetting.Setting) string {
	switch {
	case s.Kind == vmsetting.Word:
		return "`" + strings.Join(s.Words, "`, `") + "`"
	case s.Kind == vmsetting.Switch:
		return "`true`, `false`"
	case s.Max == 0:
		return ""
	case s.Kind == vmsetting.Count:
		return fmt.Sprintf("%d to %d", s.Min, s.Max)
	case s.Kind == vmsetting.Memory:
		return message.SizeText(s.Min<<20) + " to " + message.SizeText(s.Max<<20)
	case s.Kind == vmsetting.Duration:
		short := strings.NewReplacer("h0m0s", "h", "m0s", "m")
		return short.Replace(fmt.Sprintf("%v to %v", time.Duration(s.Min), time.Duration(s.Max)))
	case s.Kind == vmsetting.Tags:
		return fmt.Sprintf("up to %d", s.Max)
	}
	return fmt.Sprintf("up to %d bytes", s.Max)
}
