package e2e

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"quorate/test/lab/guest"
	"quorate/test/stage"
)

var (
	chapter  = regexp.MustCompile(`(?m)^#{2,3} `)
	commands = regexp.MustCompile("(?ms)^```\n(.*?)^```$")
	typed    = regexp.MustCompile(`^(s\d)# (.*)$`)
)

// TestFirstHourFollowsTheManual runs the commands of docs/start/first-hour.md verbatim.
func TestFirstHourFollowsTheManual(t *testing.T) {
	t.Parallel()
	followFirstHour(t, stage.Raise(t, 2))
}

func followFirstHour(t *testing.T, s *stage.Stage) {
	page, err := os.ReadFile("../../docs/start/first-hour.md")
	if err != nil {
		t.Fatal(err)
	}
	img, err := guest.Build(t.Context(), guest.Options{})
	s.Check(err)
	image := regexp.MustCompile("`(debian-[^`]*)`").FindStringSubmatch(string(page))[1]
	if out, code := s.Sh("s1", "cp --sparse=always "+img.Path+" /run/"+image); code != 0 {
		t.Fatalf("copying the guest image failed: %s", out)
	}
	line, ran := "", 0
	for _, part := range chapter.Split(string(page), -1) {
		if strings.HasPrefix(part, "8.") {
			s.Kill("s2")
			running(s, "s1")
		}
		for _, block := range commands.FindAllStringSubmatch(part, -1) {
			for command := range strings.Lines(block[1]) {
				m := typed.FindStringSubmatch(strings.TrimSpace(command))
				if m == nil {
					t.Fatalf("the manual's line %q is not a prompt followed by a command", command)
				}
				ran++
				if strings.HasPrefix(m[2], "read ") {
					continue // its input is already known
				}
				out, code := s.Sh(m[1], fmt.Sprintf("cd /run && LINE='%s' && %s", line, m[2]))
				if code != 0 {
					t.Fatalf("%s exited with %d: %s", command, code, out)
				}
				if strings.Contains(m[2], "node enroll") {
					line = strings.TrimSpace(out)
					if says := regexp.MustCompile("begins with `([^`]*)`").FindStringSubmatch(string(page)); says == nil ||
						!strings.HasPrefix(line, says[1]) {
						t.Errorf("node enroll printed %s, want the prefix that the manual gives", line)
					}
				}
			}
		}
	}
	if ran < 15 {
		t.Errorf("found %d commands in the manual, want at least 15", ran)
	}
	s.Start("s2")
	s.Eventually("s2 is back", func() error {
		if out := s.Must("s1", "node", "list"); strings.Count(out, " up ") != 2 {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
}

// running waits until the VM from the manual runs on a node.
func running(s *stage.Stage, on string) {
	s.Eventually("web1 runs on "+on, func() error {
		for l := range strings.Lines(s.Must(on, "vm", "list")) {
			if strings.Contains(l, "web1") && strings.Contains(l, "online") && strings.Contains(l, on) {
				return nil
			}
		}
		return fmt.Errorf("%s", s.Must(on, "vm", "list"))
	})
}
