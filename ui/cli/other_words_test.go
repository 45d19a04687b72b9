package cli

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"quorate/ui/cli/kit"
)

// eachCommand visits a command and all below it, also those that cobra adds.
func eachCommand(visit func(*cobra.Command)) {
	root := rootCommand(kit.NewApp(nil, io.Discard, io.Discard))
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	for todo := []*cobra.Command{root}; len(todo) > 0; todo = append(todo[1:], todo[0].Commands()...) {
		visit(todo[0])
	}
}

func TestLongListsOfCommandsAreGrouped(t *testing.T) {
	const longestList = 12
	eachCommand(func(cmd *cobra.Command) {
		groups := helpGroups[cmd.CommandPath()]
		var names []string
		for _, below := range cmd.Commands() {
			names = append(names, below.Name())
			if (groups != nil || len(cmd.Commands()) > longestList) && below.GroupID == "" && !below.Hidden {
				t.Errorf("%s is under no heading: add it to helpGroups", below.CommandPath())
			}
		}
		for _, g := range groups {
			for name := range strings.FieldsSeq(g.commands) {
				if !slices.Contains(names, name) {
					t.Errorf("helpGroups has %q under %q, which is not a command of %s", name, g.title, cmd.CommandPath())
				}
			}
		}
	})
}

// TestEveryOtherWordNamesItsCommand also finds a word that is listed twice, or that has become a command.
func TestEveryOtherWordNamesItsCommand(t *testing.T) {
	f := newFake(t)
	byPath := map[string]*cobra.Command{}
	eachCommand(func(cmd *cobra.Command) { byPath[pathOf(cmd)] = cmd })
	for parent, table := range otherWords {
		seen := map[string]bool{}
		for meant, words := range table {
			path, flag, _ := strings.Cut(meant, " --")
			if cmd := byPath[path]; cmd == nil || flag != "" && cmd.Flags().Lookup(flag) == nil {
				t.Errorf("otherWords names `clusterctl %s`, which does not exist", meant)
			}
			for word := range strings.FieldsSeq(words) {
				r := f.run(t, append(strings.Fields(parent), word)...)
				if seen[word] || r.status != 2 || !strings.Contains(r.err, "`clusterctl "+meant+"`") {
					t.Errorf("clusterctl %s %s: %+v, listed twice: %v; want status 2 and `clusterctl %s`", parent, word, r, seen[word], meant)
				}
				seen[word] = true
			}
		}
	}
	for path := range aliases {
		if byPath[path] == nil {
			t.Errorf("aliases has %q, which is not a command", path)
		}
	}
}

func TestWordsThatPeopleTryFirst(t *testing.T) {
	f := newFake(t)
	for typed, same := range map[string]string{
		"volume list": "csv list", "host list": "node list", "Snapshot list web": "checkpoint list web",
	} {
		if got, want := f.run(t, strings.Fields(typed)...), f.run(t, strings.Fields(same)...); got != want || got.status == 2 {
			t.Errorf("clusterctl %s: %+v, want the same as %s: %+v", typed, got, same, want)
		}
	}
	for typed, want := range map[string]string{
		"vm migrate web --to s2": "live-migrate", "vm migrate --help": "live-migrate", "Get-VM": "vm list", "vm ls": "vm list",
		"snapshot rollback web": "checkpoint revert", "volume create": "csv add", "host status s1": "node show", "vm destroy web": "vm delete",
		"vm nic del web": "vm nic remove", "-o json migrate web": "live-migrate",
	} {
		if r := f.run(t, strings.Fields(typed)...); !strings.Contains(r.err, "did you mean `clusterctl "+want+"`?") {
			t.Errorf("clusterctl %s: %+v, want it to name `clusterctl %s`", typed, r, want)
		}
	}
}
