package stage

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var (
	replaceSection = regexp.MustCompile(`(?ms)^### Replace the SAN\n(.*?)^#+ `)
	manualCommand  = regexp.MustCompile(`(?m)^ {4,}(clusterctl .*)$`)
)

// CommandsToReplaceSAN returns the lines of the manual's procedure.
func CommandsToReplaceSAN() (lines []string, err error) {
	text, err := os.ReadFile("../../docs/howto/storage.md")
	if section := replaceSection.FindSubmatch(text); section != nil {
		for _, match := range manualCommand.FindAllSubmatch(section[1], -1) {
			lines = append(lines, string(match[1]))
		}
	}
	return lines, err
}

// ReplaceSAN moves a cluster with two volumes to a new SAN by the manual's commands, and switches the old SAN off.
// The VM must keep running.
func (s *Stage) ReplaceSAN(members ...string) {
	s.t.Helper()
	boots := len(s.Console().Boots)
	s.Check(s.Lab.StartNewSAN(context.Background()))

	lines, err := CommandsToReplaceSAN()
	s.Check(err)
	for _, line := range lines {
		nodes := members[:1]
		if strings.HasSuffix(line, "# on each node") {
			nodes = members
		}
		for _, node := range nodes {
			programs := filepath.Dir(s.Lab.Program(node, "clusterctl")) // an upgrade does not change the PATH of a running node
			s.Tell("%s# %s\n%s", node, line, s.MustSh(node, "exec 2>&1; PATH="+programs+":$PATH; "+line))
		}
	}
	s.StopSAN()
	s.FollowToVolume("NewVolume")
	s.Counts()
	if n := len(s.Console().Boots); n != boots {
		s.Fatalf("the VM restarted %d times while the SAN was replaced", n-boots)
	}
}
