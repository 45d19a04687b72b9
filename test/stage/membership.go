package stage

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// AddNode adds a node to the cluster with the enrollment line that the node prints.
func (s *Stage) AddNode(node, by string) {
	s.t.Helper()
	line := ""
	s.Eventually(node+" may be enrolled", func() error {
		out, errs, code := s.Ctl(node, "node", "enroll")
		if code != 0 {
			return fmt.Errorf("%s", errs)
		}
		line = strings.TrimSpace(out)
		return nil
	})
	s.Must(by, "node", "add", "--node", line)
	s.Tell("%s is added", node)
}

// ReplaceNode cuts a node's power, empties its disk, evicts it, and adds it as a new node.
func (s *Stage) ReplaceNode(node, by string) {
	s.t.Helper()
	s.Kill(node)
	state := filepath.Join(s.Lab.NodeDir(node), "var")
	entries, err := os.ReadDir(state)
	s.Check(err)
	for _, e := range entries {
		s.Check(os.RemoveAll(filepath.Join(state, e.Name())))
	}
	s.Start(node)
	s.Tell("%s: its disk is empty", node)
	s.Must(by, "node", "evict", node)
	s.Tell("%s is evicted", node)
	s.AddNode(node, by)
}
