package stage

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"quorate/test/lab"
	"quorate/test/lab/box"
	"quorate/test/lab/guest"
)

// Status is the JSON output of `status`.
type Status struct {
	Stale   bool
	Cluster struct{ Name, ID, Address string }
	Quorum  struct {
		Mode, State         string
		Have, Needed, Total int
		Witness             struct{ Disk, State, Host string }
	}
	Nodes   []struct{ Name, State string }
	Volumes []struct{ Name, Coordinator, State string }
	Groups  []struct {
		Name, State, Owner string
		Epoch              uint64
	}
}

// Quorum is the JSON output of `quorum show`.
type Quorum struct {
	Stale                         bool
	Mode, State, Leader           string
	Have, Needed, Total, Survives int
	NotSurvived                   []string `json:"not_survived"`
	Votes                         []struct {
		Name, Why  string
		Vote, Here bool
	}
	Witness struct{ Disk, State, Host string }
}

// Voters returns the names of the voters.
func (q Quorum) Voters() []string {
	var out []string
	for _, v := range q.Votes {
		if v.Vote {
			out = append(out, v.Name)
		}
	}
	return out
}

// AwaitLeader waits until a node says that it is the leader.
func (s *Stage) AwaitLeader(node string) {
	s.t.Helper()
	s.Eventually(node+" is the leader", func() error {
		q, err := s.QuorumOf(node)
		if err == nil && (q.Stale || q.Leader != node) {
			err = fmt.Errorf("the leader is %q (stale: %v)", q.Leader, q.Stale)
		}
		return err
	})
}

// QuorumOf returns the quorum status as a node sees it.
func (s *Stage) QuorumOf(node string) (q Quorum, err error) {
	s.t.Helper()
	out, errs, code := s.Ctl(node, "quorum", "show", "-o", "json")
	if code != 0 {
		return q, fmt.Errorf("exit status %d: %s", code, errs)
	}
	return q, json.Unmarshal([]byte(out), &q)
}

// Voting waits until a node with quorum reports these voters.
func (s *Stage) Voting(node string, want ...string) {
	s.t.Helper()
	s.Eventually(fmt.Sprintf("%v vote", want), func() error {
		q, err := s.QuorumOf(node)
		if err != nil {
			return err
		}
		if got := q.Voters(); q.Stale || !slices.Equal(got, want) {
			return fmt.Errorf("stale %v, and %v vote: %+v", q.Stale, got, q.Votes)
		}
		return nil
	})
	s.Tell("%s: votes are with %s", node, strings.Join(want, ", "))
}

// StatusOf returns the cluster status as the given node reports it.
func (s *Stage) StatusOf(node string) (st Status, err error) {
	s.t.Helper()
	out, errs, code := s.Ctl(node, "status", "-o", "json")
	if code != 0 {
		return st, fmt.Errorf("exit status %d: %s", code, errs)
	}
	return st, json.Unmarshal([]byte(out), &st)
}

// reached returns an error unless a node reports that every node has every volume mounted, with a direct
// path.
func (s *Stage) reached(from string) error {
	s.t.Helper()
	out, errs, code := s.Ctl(from, "csv", "show", "--by-node", "-o", "json")
	if code != 0 {
		return fmt.Errorf("exit status %d: %s", code, errs)
	}
	var nodes []struct {
		Node    string
		Volumes []struct{ Volume, State, Reason string }
	}
	if err := json.Unmarshal([]byte(out), &nodes); err != nil {
		return err
	}
	for _, n := range nodes {
		for _, v := range n.Volumes {
			if v.State != "direct" {
				return fmt.Errorf("%s is %s on %s: %s", v.Volume, v.State, n.Node, v.Reason)
			}
		}
	}
	return nil
}

// MustStatus is like StatusOf, but fails the test on error.
func (s *Stage) MustStatus(node string) Status {
	s.t.Helper()
	st, err := s.StatusOf(node)
	s.Check(err)
	return st
}

// Owner returns the VM's owner, state and epoch.
func (st Status) Owner() (node, state string, epoch uint64) {
	for _, g := range st.Groups {
		if g.Name == Machine {
			return g.Owner, g.State, g.Epoch
		}
	}
	return "", "", 0
}

// Node is the state of a node.
func (st Status) Node(name string) string {
	for _, n := range st.Nodes {
		if n.Name == name {
			return n.State
		}
	}
	return "not there"
}

// Well checks that the cluster is healthy.
func (st Status) Well() error {
	if st.Stale || st.Quorum.State != "ok" {
		return fmt.Errorf("quorum is %s, %d of %d", st.Quorum.State, st.Quorum.Have, st.Quorum.Total)
	}
	for _, n := range st.Nodes {
		if n.State != "up" {
			return fmt.Errorf("%s is %s", n.Name, n.State)
		}
	}
	for _, v := range st.Volumes {
		if v.State != "online" {
			return fmt.Errorf("%s is %s", v.Name, v.State)
		}
	}
	for _, g := range st.Groups {
		if g.State != "online" {
			return fmt.Errorf("%s is %s", g.Name, g.State)
		}
	}
	return nil
}

// Create creates a cluster of all nodes, as an administrator does.
func (s *Stage) Create(more ...string) {
	s.t.Helper()
	args := append([]string{"create", "--name", Cluster, "--ip", Address, "--portal", lab.Portal}, more...)
	for _, n := range s.Lab.Nodes() {
		args = append(args, "--node", n)
	}
	s.Must("s1", args...)
	s.Tell("the cluster is created")
}

// Furnish adds a volume and a running VM on s1.
func (s *Stage) Furnish() {
	s.t.Helper()
	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add")
	s.Run()
}

// Run adds a running VM on s1. The cluster must have a volume.
func (s *Stage) Run() {
	s.t.Helper()
	s.Must("s1", "vm", "create", Machine, "--image", image, "--memory", "256MiB")
	s.Must("s1", "vm", "add", Machine)
	s.Must("s1", "vm", "start", Machine)
	s.Counts()
}

// AddMachine creates another small VM on s1 and waits until it has booted. It writes once a second, and its
// console is not followed.
func (s *Stage) AddMachine(name string) {
	s.t.Helper()
	s.CreateMachine(name, guest.Options{})
	s.Boot(name)
}

// CreateMachine is like AddMachine with options for the guest and flags for `vm create`, but does not start the VM.
func (s *Stage) CreateMachine(name string, o guest.Options, flags ...string) {
	s.t.Helper()
	o.Dir, o.EveryMS = guests, 1000
	img, err := guest.Build(context.Background(), o)
	s.Check(err)
	s.Must("s1", append([]string{"vm", "create", name, "--image", img.Path, "--memory", "128MiB"}, flags...)...)
	s.Must("s1", "vm", "add", name)
}

// Boot starts a VM of CreateMachine, and waits until it writes on s1.
func (s *Stage) Boot(name string) {
	s.t.Helper()
	s.Must("s1", "vm", "start", name)
	s.AfterBoot(name+" writes", func() error {
		if _, code := s.Sh("s1", "grep -q '^tick' /run/quorate/machines/"+name+"/console.log"); code != 0 {
			return errors.New("nothing was written yet")
		}
		return nil
	})
}

// Home live-migrates the VM to a node, unless it is there. A migration that fails because the host is
// overloaded is logged and retried.
func (s *Stage) Home(node string) {
	s.t.Helper()
	if owner, _, _ := s.MustStatus(node).Owner(); owner == node {
		return
	}
	s.Eventually("the VM is migrated to "+node, func() error {
		out, errs, code := s.Ctl(node, "live-migrate", Machine, "--to", node)
		if code != 0 {
			s.Tell("the migration to %s failed: %s", node, errs)
			return fmt.Errorf("exit status %d: %s%s", code, out, errs)
		}
		return nil
	})
	s.Tell("the VM was migrated to %s", node)
	s.Counts()
}

// Processes counts the VM's processes on a node.
func (s *Stage) Processes(node string) int {
	s.t.Helper()
	return s.ProcessesOf(node, Machine)
}

// ProcessesOf counts a node's processes of the VMs whose names have the given prefix.
func (s *Stage) ProcessesOf(node, machine string) int {
	s.t.Helper()
	var out bytes.Buffer
	_, err := s.Lab.Exec(context.Background(), node, []string{"pgrep", "-c", "-f", "qemu-system.*guest=" + machine}, box.Stdio{Out: &out})
	s.Check(err)
	n := 0
	_, err = fmt.Sscan(out.String(), &n)
	s.Check(err)
	return n
}

// MovedTo waits until the VM runs on a node with an epoch later than before.
func (s *Stage) MovedTo(node string, before uint64) {
	s.t.Helper()
	s.Eventually("the VM migrated to "+node, func() error {
		st, err := s.StatusOf(node)
		if err != nil {
			return err
		}
		if owner, state, epoch := st.Owner(); owner != node || state != "online" || epoch <= before {
			return fmt.Errorf("the VM is %s on %s, epoch %d", state, owner, epoch)
		}
		return nil
	})
	s.Tell("the VM runs on %s", node)
}

// Release clears the quarantine of nodes that the test has failed repeatedly.
func (s *Stage) Release(from string, st Status) {
	s.t.Helper()
	for _, n := range st.Nodes {
		if n.State == "quarantined" {
			_, _, _ = s.Ctl(from, "node", "quarantine", "clear", n.Name) // the quarantine may already have been cleared through another node
		}
	}
}

// Healthy waits until all nodes agree that the cluster is healthy, and the VM runs exactly once.
func (s *Stage) Healthy() {
	s.t.Helper()
	s.Eventually("the cluster is healthy", func() error {
		var first []byte
		running := 0
		for _, n := range s.Lab.Nodes() {
			st, err := s.StatusOf(n)
			s.Release(n, st)
			if err == nil {
				err = st.Well()
			}
			if err != nil {
				return fmt.Errorf("seen from %s: %w", n, err)
			}
			seen, err := json.Marshal(struct{ A, B, C any }{st.Nodes, st.Volumes, st.Groups})
			if err != nil {
				return err
			}
			if first == nil {
				first = seen
			} else if !bytes.Equal(first, seen) {
				return fmt.Errorf("%s sees\n%s, another node\n%s", n, seen, first)
			}
			if err := s.reached(n); err != nil {
				return err
			}
			running += s.Processes(n)
		}
		if running != 1 {
			return fmt.Errorf("%d processes of the VM", running)
		}
		return nil
	})
	s.Counts()
	if faults := s.Console().Faults; len(faults) > 0 {
		s.t.Fatalf("the guest reports faults: %v", faults)
	}
	s.Tell("the cluster is healthy")
}
