package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"quorate/ui/cli/kit"
)

var (
	inlineCode = regexp.MustCompile("`([^`\n]+)`")
	// prompted matches an example command line, with or without a node prompt.
	prompted = regexp.MustCompile(`(?m)^ *(?:s\d# )?(clusterctl .*)$`)
	flagUsed = regexp.MustCompile(`(?:^|\s)--([a-z][a-z-]+)`)
)

// TestManualNamesCommandsThatExist checks that each command and flag in the README and docs exists.
func TestManualNamesCommandsThatExist(t *testing.T) {
	pages, err := filepath.Glob("../../docs/*/*.md")
	if err != nil || len(pages) < 10 {
		t.Fatalf("found %d manual pages, error %v, want at least 10", len(pages), err)
	}
	root := rootCommand(kit.NewApp(strings.NewReader(""), &bytes.Buffer{}, &bytes.Buffer{}))
	found := 0
	for _, page := range append(pages, "../../README.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		var examples []string
		for _, m := range prompted.FindAllStringSubmatch(string(text), -1) {
			examples = append(examples, m[1])
		}
		for _, m := range inlineCode.FindAllStringSubmatch(string(text), -1) {
			examples = append(examples, m[1])
		}
		for _, example := range examples {
			for part := range strings.SplitSeq(example, "&&") {
				part, _, _ = strings.Cut(part, " #")
				words := strings.Fields(strings.TrimPrefix(strings.TrimSpace(part), "clusterctl "))
				if cmd := commandOf(root, words); cmd != nil {
					found++
					checkFlags(t, page, part, cmd)
				}
			}
		}
	}
	if found < 200 {
		t.Errorf("found %d commands in the manual, want at least 200", found)
	}
}

// commandOf returns the command that words begin with, or nil if they name no command or only a command
// group.
func commandOf(root *cobra.Command, words []string) *cobra.Command {
	cmd := root
	for len(words) > 0 {
		i := slices.IndexFunc(cmd.Commands(), func(c *cobra.Command) bool { return c.Name() == words[0] })
		if i < 0 {
			break
		}
		cmd, words = cmd.Commands()[i], words[1:]
	}
	if cmd == root || !cmd.Runnable() && len(words) == 0 {
		return nil
	}
	return cmd
}

func checkFlags(t *testing.T, page, example string, cmd *cobra.Command) {
	t.Helper()
	if !cmd.Runnable() {
		t.Errorf("%s names %q, and there is no such command", page, example)
		return
	}
	command, _, _ := strings.Cut(example, "'") // quoted text belongs to another program
	for _, m := range flagUsed.FindAllStringSubmatch(command, -1) {
		if cmd.Flags().Lookup(m[1]) == nil && cmd.InheritedFlags().Lookup(m[1]) == nil {
			t.Errorf("%s names %q, and %s has no flag --%s", page, example, cmd.CommandPath(), m[1])
		}
	}
}
