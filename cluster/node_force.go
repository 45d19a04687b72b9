package cluster

import (
	"fmt"
	"maps"
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/mutant"
)

// Force makes the copy of one node the database of a new incarnation of the cluster, in which that
// node is the only voter. Every node is marked as down, and the witness becomes a new voter. The
// other nodes must be fenced. The node itself reports that it has stopped, and comes up at a new
// epoch, because the others may have fenced its current one. They may also have reached higher
// epochs that this copy does not know, so the epochs of the new incarnation are above those. atMs
// is the time by the clock of the node, in milliseconds. It only dates the events.
func (d *Database) Force(node uint64, atMs int64) { d.ForceAfter(node, atMs, 0) }

// ForceAfter is Force for a node that has found an incarnation on the shared storage, of which its copy may know nothing. The new
// incarnation replaces that one too.
func (d *Database) ForceAfter(node uint64, atMs int64, stored uint64) {
	c := &pb.Command{AtMs: atMs, By: node}
	d.s.Cluster.Incarnation = nextIncarnation(max(d.s.Cluster.Incarnation, stored), node)
	d.event(c, d.nodeName(node), catalog.QuorumForced.With(d.nodeName(node)))
	d.s.Cluster.Disarmed = nil // forcing quorum implies that the cluster should act
	endDrainUnlessInTrial(d.s.Nodes[node])
	for _, id := range slices.Sorted(maps.Keys(d.s.Nodes)) {
		n, why := d.s.Nodes[id], catalog.ForcedWithoutIt.With()
		if id == node {
			why = catalog.ForcedOnIt.With()
		}
		if n.State == pb.NodeState_NODE_STATE_UP {
			d.nodeDown(c, &pb.NodeDown{Node: id, Epoch: n.Epoch, Fencer: node, Reason: why.String(), CodedReason: d.coded(why)})
			d.holdings = HoldingsOf(d.s) // the next call reads the index
		}
	}
	for _, name := range slices.Sorted(maps.Keys(d.s.Groups)) {
		d.cancelStorageMove(c, d.s.Groups[name], catalog.QuorumWasForced.With())
	}
	for _, n := range d.s.Nodes {
		n.LostMs, n.QuarantinedMs = nil, 0 // being marked down by forced quorum is not a node failure
	}
	d.s.NextNode += skippedNodes
	d.raiseEpochs(firstEpoch(d.s.Cluster.Incarnation))
	q := d.s.Quorum
	q.FormerDisk = ""
	q.FormerShare = ""
	q.FormerVoter = 0
	if HasWitness(q) {
		q.WitnessVoter++
		q.WitnessHost, q.WitnessGeneration = 0, 0
	}
	d.followClaims(c)
	d.followTasks(c, nil, true)
}

// skippedNodes is how many node IDs are skipped when quorum is forced. Nodes that joined after the database
// copy was made may have those IDs, with certificates and keys on the LUNs. Such a node is treated as
// evicted, and a new node is not mistaken for it.
const skippedNodes = 100

// raiseEpochs raises all epochs to at least this value.
func (d *Database) raiseEpochs(least uint64) {
	for _, n := range d.s.Nodes {
		n.Epoch = max(n.Epoch, least)
	}
	for _, v := range d.s.Volumes {
		v.Epoch = max(v.Epoch, least)
	}
	for _, g := range d.s.Groups {
		g.Epoch = max(g.Epoch, least)
	}
}

// forcedBy is the factor that separates the node ID from the rest of an incarnation number.
const forcedBy = 1 << 16

// nextIncarnation returns the incarnation that begins when quorum is forced on a node that knows of the incarnation latest. If quorum
// is forced on two nodes that know of the same one, that of the node with the higher ID replaces the other when they meet. No two
// incarnations have the same number.
func nextIncarnation(latest, node uint64) uint64 {
	return (latest/forcedBy+1)*forcedBy + node%forcedBy
}

// The parts of the first epoch of an incarnation.
const (
	// forcedEpochs is above the epochs of a cluster that was never forced, and above those of earlier versions, which were the Unix time.
	forcedEpochs = 1 << 32
	// datedEpochs is the least epoch that is taken for such a time.
	datedEpochs = 1 << 30
	// epochsOfForce is the distance between successive incarnations, and epochsOfNode that between two that begin independently.
	epochsOfForce = 1 << 24
	epochsOfNode  = 1 << 16
)

// firstEpoch returns the least epoch of an incarnation. Epochs are ordered like incarnations, so that the one that prevails can open
// the volumes. Their last 16 bits are part of a node's key, and are scattered so that two incarnations do not use the same keys.
func firstEpoch(incarnation uint64) uint64 {
	const golden = 0x9e3779b97f4a7c15 // Knuth, The Art of Computer Programming, section 6.4
	scattered := incarnation * golden >> 49
	return forcedEpochs + incarnation/forcedBy*epochsOfForce + incarnation%forcedBy*epochsOfNode%epochsOfForce + scattered
}

// firstEpochOf returns the least epoch of the cluster's incarnation, or 0 if quorum was never forced.
func firstEpochOf(s *pb.State) uint64 {
	if s.Cluster.GetIncarnation() == 0 {
		return 0
	}
	return firstEpoch(s.Cluster.Incarnation)
}

// IncarnationOfEpoch returns the incarnation in which a volume got an epoch, without the part that names a node.
func IncarnationOfEpoch(epoch uint64) uint64 {
	switch {
	case epoch >= forcedEpochs:
		return (epoch - forcedEpochs) / epochsOfForce * forcedBy
	case epoch >= datedEpochs:
		return epoch * forcedBy
	}
	return 0
}

// ErrSuperseded says that a log is of an earlier incarnation of the cluster than the node has
// promised to follow. The log must not be used any longer.
var ErrSuperseded = catalog.LogOfEarlierIncarnation.Err()

// IncarnationOf returns the incarnation of a node. snapshot is the one that its log begins with,
// empty if there is none, and promised the lowest incarnation that the node has promised to follow.
func IncarnationOf(snapshot []byte, promised uint64) (uint64, error) {
	if len(snapshot) == 0 {
		return promised, nil
	}
	d := NewDatabase()
	if err := d.Restore(snapshot); err != nil {
		return 0, err
	}
	has := d.s.GetCluster().GetIncarnation()
	if has < promised && !mutant.On("promise to follow forgotten") {
		return 0, ErrSuperseded
	}
	return has, nil
}

// ForceWarnings returns the risks, such as lost changes, of forcing quorum on a node. reached are the nodes
// that respond now.
func ForceWarnings(s *pb.State, node uint64, reached map[uint64]bool) []string {
	var out []string
	say := func(format string, a ...any) { out = append(out, fmt.Sprintf(format, a...)) }
	last := "it has no events yet"
	if n := len(s.Events); n > 0 {
		e := s.Events[n-1]
		last = fmt.Sprintf("its last event is from %s: %s", time.UnixMilli(e.AtMs).UTC().Format(time.RFC3339), e.Text)
	}
	say("Changes that other nodes committed and %s has not received are lost: %s.", s.Nodes[node].GetName(), last)
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		n := s.Nodes[id]
		switch {
		case id == node:
		case reached[id]:
			say("%s answers: it will discard its own copy and follow this one.", n.Name)
		default:
			say("%s does not answer. If it is running, its VMs keep running until its keys are removed from the LUNs, and users may reach both "+
				"copies of a VM.", n.Name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.Groups)) {
		switch g := s.Groups[name]; {
		case g.Desire != pb.Desire_DESIRE_STARTED:
		case g.Owner == node:
			say("%s will be restarted on this node, because another node may have taken it over meanwhile.", name)
		default:
			say("%s may still run on %s; it is started again once that node is fenced.", name, s.Nodes[g.Owner].GetName())
		}
	}
	say("Nodes that are cut off discard their copy as soon as they reach this node, and cannot use the witness once this node has it. " +
		"Nothing can prevent this: a majority of them that neither reaches this node nor needs the witness continues as the old cluster, " +
		"on the same volumes too. Switch those nodes off first, or make sure that they are off.")
	return out
}
