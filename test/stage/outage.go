package stage

import (
	"encoding/json"
	"fmt"
	"strings"
)

// Isolate cuts a node off from the other nodes. It still reaches the SAN, and clients reach its VMs.
func (s *Stage) Isolate(node string) {
	s.t.Helper()
	s.Tell("%s: reaches the SAN, but no other node", node)
	s.Check(s.Lab.Isolate(node))
}

// Rejoin undoes Isolate.
func (s *Stage) Rejoin(node string) {
	s.t.Helper()
	s.Tell("%s: reaches the other nodes again", node)
	s.Check(s.Lab.Rejoin(node))
}

// SwitchOff cuts all networks of all nodes.
func (s *Stage) SwitchOff() {
	s.t.Helper()
	for _, node := range s.Lab.Nodes() {
		s.Cut(node, "all")
	}
}

// SwitchOn undoes SwitchOff.
func (s *Stage) SwitchOn() {
	s.t.Helper()
	for _, node := range s.Lab.Nodes() {
		s.Heal(node, "all")
	}
}

// AwaitNoQuorum waits until a node reports that it has no quorum.
func (s *Stage) AwaitNoQuorum(node string) {
	s.t.Helper()
	s.Eventually(node+" has no quorum", func() error {
		st, err := s.StatusOf(node)
		if err == nil && !st.Stale {
			err = fmt.Errorf("it has %d of %d votes", st.Quorum.Have, st.Quorum.Total)
		}
		return err
	})
}

// Events returns the texts of the events of a kind that a node knows, in order, or none while it does not respond.
func (s *Stage) Events(node, kind string) (texts []string) {
	s.t.Helper()
	out, _, _ := s.Ctl(node, "events", "-o", "json")
	for line := range strings.Lines(out) {
		var e struct{ Kind, Text string }
		s.Check(json.Unmarshal([]byte(line), &e))
		if e.Kind == kind {
			texts = append(texts, e.Text)
		}
	}
	return texts
}

// AwaitEvent runs cause, and waits until a node knows a new event of a kind.
func (s *Stage) AwaitEvent(node, kind string, cause func()) {
	s.t.Helper()
	before := len(s.Events(node, kind))
	cause()
	s.Eventually(node+" has a new event "+kind, func() error {
		texts := s.Events(node, kind)
		if len(texts) <= before {
			return fmt.Errorf("it has only %q", texts)
		}
		s.Tell("%s", texts[len(texts)-1])
		return nil
	})
}

// FenceNow asks one node to fence another, which ends the leader's wait. It retries while a leader is elected.
func (s *Stage) FenceNow(from, node string) {
	s.t.Helper()
	s.Eventually("the cluster accepts `fence now "+node+"`", func() error {
		if out, errs, code := s.Ctl(from, "fence", "now", node); code != 0 {
			return fmt.Errorf("exit status %d: %s%s", code, out, errs)
		}
		return nil
	})
	s.Tell("%s: is fenced on request", node)
}

// Takeovers counts how often a new noded has continued with the VMs of the previous one on a node.
func (s *Stage) Takeovers(node string) int {
	s.t.Helper()
	var log strings.Builder
	s.Check(s.Lab.Logs(node, &log, "noded"))
	return strings.Count(log.String(), "continuing where the previous noded stopped")
}
