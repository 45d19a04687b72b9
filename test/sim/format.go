package sim

import (
	"slices"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// formatOf returns the newest database format that the node's clusterd supports. Each restart of clusterd
// simulates an upgrade by one format.
func (n *node) formatOf() uint32 {
	return min(cluster.PreviousFormat+uint32(max(n.starts, 1))-1, cluster.Format)
}

// describe reports the node's capabilities to the cluster, as node/clusterd does.
func (c *clusterd) describe() bool {
	me := c.db.State().Nodes[c.n.id]
	isOfThisBoot := !c.w.changesImages() || me.GetFacts().GetBootId() == updateCommands{c}.BootID()
	if me == nil || isOfThisBoot && me.Facts.GetFormat() == c.n.formatOf() && slices.Equal(me.Facts.GetUnreachedDisks(), c.n.unreached()) {
		return true
	}
	facts := c.n.described().Facts
	c.lane("facts", func() {
		_, _ = c.propose(&pb.Command{Kind: &pb.Command_NodeReport{NodeReport: &pb.NodeReport{Node: c.n.id, Facts: facts}}})
	})
	return true
}

// upgrade requests the newest format, whether or not all nodes support it.
func (a *admin) upgrade(c *clusterd) {
	if cluster.FormatOf(c.db.State()) < cluster.Format {
		a.proposeAndLog(c, "upgrades the cluster",
			&pb.Command{Kind: &pb.Command_ClusterUpgrade{ClusterUpgrade: &pb.ClusterUpgrade{Format: cluster.Format}}})
	}
}

// formatCheck verifies that every node supports the database's format, and that the events have the codes of their texts.
type formatCheck struct {
	w        *world
	commands int
}

// codesEvery is how often the codes are checked, in commands.
const codesEvery = 16

func (c *formatCheck) checkCodes(s *pb.State) {
	for _, e := range s.Events[max(0, len(s.Events)-codesEvery):] {
		rendered, _ := catalog.English().Render(e.CodedText.Text(e.Text).Message(), message.Sentence)
		if rendered != e.Text {
			c.w.fail("format", "the event %q has the code and the values of %q", e.Text, rendered)
		}
	}
}

func (c *formatCheck) applied(s *pb.State) {
	c.commands++
	if c.commands%codesEvery == 0 {
		c.checkCodes(s)
	}
	if have := cluster.FormatOf(s); have != c.w.done.Format {
		c.w.done.Format = have
		for _, n := range c.w.nodes {
			if s.Nodes[n.id] != nil && n.starts > 0 && n.formatOf() < have {
				c.w.fail("format", "the database is of format %d, and %s supports %d at most", have, n.name, n.formatOf())
			}
		}
	}
}
