package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/test/kit/skip"
	"quorate/test/stage"
)

// renumber gives all nodes addresses in new subnets on every network, while their daemons
// are stopped.
func renumber(t *testing.T, s *stage.Stage, from, to string) {
	nodes := s.Lab.Nodes()
	for _, node := range nodes {
		for _, daemon := range []string{"clusterd", "noded"} {
			s.Check(s.Lab.StopDaemon(t.Context(), node, daemon))
		}
	}
	for i, node := range nodes {
		for net, dev := range map[string]string{"0": "eth1", "100": "br0", "101": "eth2"} {
			line := fmt.Sprintf("ip addr add %s.%s.%d/24 dev %s && ip addr del %s.%s.%d/24 dev %s", to, net, 11+i, dev, from, net, 11+i, dev)
			if out, code := s.Sh(node, line); code != 0 {
				s.Fatalf("the command %q failed: %s", line, out)
			}
		}
	}
	for _, node := range nodes {
		for _, daemon := range []string{"noded", "clusterd"} {
			s.StartDaemon(node, daemon)
		}
	}
}

// awaitNodesReconnected waits until all nodes are up, with their new addresses.
func awaitNodesReconnected(s *stage.Stage, subnet string) {
	s.Eventually("the nodes are up at their new addresses", func() error {
		st, err := s.StatusOf("s1")
		if err != nil {
			return err
		}
		for _, node := range s.Lab.Nodes() {
			if st.Node(node) != "up" {
				return fmt.Errorf("%s is %s", node, st.Node(node))
			}
		}
		if n := networks(s, "s1"); len(n) != 3 || len(n[subnet].Addresses) != len(s.Lab.Nodes()) {
			return fmt.Errorf("the networks are %+v", n)
		}
		return nil
	})
}

// TestNodesReconnectOnNewSubnets checks that renumbered nodes reconnect once an administrator gives one the
// other's address, or automatically if their names resolve to the new addresses.
func TestNodesReconnectOnNewSubnets(t *testing.T) {
	skip.Slow(t)
	t.Parallel()
	s := stage.Raise(t, 3)
	s.Must("s1", "create", "--name", "c", "--node", "s1", "--node", "s2", "--node", "s3")
	renumber(t, s, "192.168", "10.20")
	s.Answers("s1")
	refused(s, "s1", "does not answer at 10.20.100.14:7400", "node", "set", "s2", "--address", "10.20.100.14")
	refused(s, "s1", "is not an address", "node", "set", "s2", "--address", "somewhere")
	refused(s, "s1", "no quorum", "vnet", "add", "x", "--bridge", "br0") // the nodes have not reconnected by themselves
	for i, node := range []string{"s2", "s3"} {
		s.Eventually(node+" answers", func() error {
			if _, errs, code := s.Ctl("s1", "node", "set", node, "--address", fmt.Sprintf("10.20.100.%d", 12+i)); code != 0 {
				return errors.New(errs)
			}
			return nil
		})
	}
	awaitNodesReconnected(s, "10.20.100.0/24")

	for _, node := range s.Lab.Nodes() {
		hosts := filepath.Join(s.Lab.NodeDir(node), "hosts")
		text, err := os.ReadFile(hosts)
		s.Check(err)
		s.Check(os.WriteFile(hosts, []byte(strings.ReplaceAll(string(text), "192.168.100.", "10.30.100.")), 0o644))
	}
	renumber(t, s, "10.20", "10.30")
	awaitNodesReconnected(s, "10.30.100.0/24")
}
