package scenarios

import (
	"fmt"
	"slices"
	"strings"

	"quorate/test/stage"
)

// awaitMembers waits until a node sees exactly these members, all up.
func awaitMembers(s *stage.Stage, by string, want ...string) {
	s.Eventually(fmt.Sprintf("%v are the nodes", want), func() error {
		st, err := s.StatusOf(by)
		if err != nil {
			return err
		}
		var names []string
		for _, n := range st.Nodes {
			if n.State != "up" {
				return fmt.Errorf("%s is %s", n.Name, n.State)
			}
			names = append(names, n.Name)
		}
		slices.Sort(names)
		if st.Stale || !slices.Equal(names, want) {
			return fmt.Errorf("they are %v, stale %v", names, st.Stale)
		}
		return nil
	})
}

// membershipScenarios covers nodes that leave, are removed, lose their disks and return.
func membershipScenarios() []scenario {
	return []scenario{
		{
			name: "leave-and-return", story: "s3 leaves the cluster, which continues with two nodes; then it is added again as a new node", nodes: 3,
			play: leaveAndReturn,
		},
		{
			name: "leader-leaves", story: "the node that leads leaves the cluster, and is added again", nodes: 3,
			play: leaderLeaves,
		},
		{
			name: "empty-disk", story: "s2 loses power and its disk; it is evicted and added again, as a new node", nodes: 2,
			play: emptyDisk,
		},
		{
			name: "evicted-while-off", story: "s3 is evicted while it is off; when it returns, it learns of the eviction and belongs to no cluster",
			nodes: 3, fresh: true,
			play: evictedWhileOff,
		},
		{
			name: "three-off-two-on", story: "three nodes lose power one after the other; the two that were last up come back, then the third",
			nodes: 3, fresh: true,
			play: func(s *stage.Stage) { restart(s, []string{"s3", "s1", "s2"}, []string{"s2", "s1", "s3"}) },
		},
		{
			name:  "three-off-first-on",
			story: "three nodes lose power one after the other; the one that was first off is first on, and waits for those that know more",
			nodes: 3, fresh: true,
			play: func(s *stage.Stage) { restart(s, []string{"s1", "s2", "s3"}, []string{"s1", "s2", "s3"}) },
		},
	}
}

func leaveAndReturn(s *stage.Stage) {
	s.Home("s1")
	s.Must("s3", "node", "leave")
	s.Tell("s3 has left")
	awaitMembers(s, "s1", "s1", "s2")
	s.Counts()
	if _, errs, code := s.Ctl("s3", "status"); code == 0 || !strings.Contains(errs, "not in a cluster") {
		s.Fatalf("status on a node that left: exit status %d, stderr %q, want a failure with \"not in a cluster\"", code, errs)
	}
	s.AddNode("s3", "s2")
	awaitMembers(s, "s1", "s1", "s2", "s3")
}

func leaderLeaves(s *stage.Stage) {
	q, err := s.QuorumOf("s1")
	s.Check(err)
	others := slices.DeleteFunc(s.Lab.Nodes(), func(n string) bool { return n == q.Leader })
	s.Home(others[0])
	_, errs, code := s.Ctl(others[0], "node", "leave")
	if code != 4 || !strings.Contains(errs, "move it first") {
		s.Fatalf("node leave on the VM's node: status %d, stderr %q, want 4 and \"move it first\"", code, errs)
	}
	s.Must(others[1], "node", "evict", q.Leader)
	s.Tell("%s, which led, is out", q.Leader)
	awaitMembers(s, others[0], others...)
	s.Counts()
	s.AddNode(q.Leader, others[0])
	awaitMembers(s, others[0], s.Lab.Nodes()...)
}

func emptyDisk(s *stage.Stage) {
	checkVMUnaffected(s, "s1", func() {
		s.ReplaceNode("s2", "s1")
		awaitMembers(s, "s1", "s1", "s2")
	})
}

func evictedWhileOff(s *stage.Stage) {
	s.Create()
	s.Kill("s3")
	s.Must("s1", "node", "evict", "s3")
	s.Tell("s3 is evicted")
	awaitMembers(s, "s1", "s1", "s2")
	s.Start("s3")
	s.AddNode("s3", "s1")
	awaitMembers(s, "s1", "s1", "s2", "s3")
}

// restart powers nodes off in one order, waiting each time for the votes to adjust, makes a change while the
// last two are up, and powers them on in another order.
func restart(s *stage.Stage, off, on []string) {
	s.Create()
	s.Voting("s1", "s1", "s2", "s3")
	s.Kill(off[0])
	s.Eventually("one of two votes", func() error {
		q, err := s.QuorumOf(off[2])
		if err == nil && len(q.Voters()) != 1 {
			err = fmt.Errorf("%v vote", q.Voters())
		}
		return err
	})
	s.Must(off[2], "csv", "enable")
	s.Kill(off[1])
	s.Kill(off[2])
	for _, n := range on {
		s.Start(n)
	}
	awaitMembers(s, off[0], "s1", "s2", "s3")
	if out := s.Must(off[0], "events"); !strings.Contains(out, "shared volumes are enabled") {
		s.Fatalf("%s lacks the change that was made while it was off:\n%s", off[0], out)
	}
}
