package metrics

import (
	"context"
	"time"

	"connectrpc.com/connect"
	"github.com/prometheus/client_golang/prometheus"

	"quorate/cluster"
	"quorate/cluster/answer"
	pb "quorate/cluster/clusterpb"
	"quorate/node/member"
	"quorate/node/noded/keeperpb"
)

// scrapeTimeout is how long a scrape waits for noded, and then for the VMs. Prometheus waits for 10 s by default.
const scrapeTimeout = 2 * time.Second

const prefix = "quorate_"

// descs are those of all metrics that a scrape collects.
var descs []*prometheus.Desc

func desc(name, help string, labels ...string) *prometheus.Desc {
	d := prometheus.NewDesc(prefix+name, help, labels, nil)
	descs = append(descs, d)
	return d
}

var (
	built        = desc("build_info", "Version of clusterd; always 1.", "version")
	isMember     = desc("member", "1 if this node takes part in a cluster.")
	quorate      = desc("quorum", "1 if this node sees a majority of the votes, and a leader.")
	votes        = desc("votes", "Votes in the cluster.")
	votesHere    = desc("votes_present", "Votes that this node sees.")
	votesNeed    = desc("votes_needed", "Votes that a majority needs.")
	leader       = desc("leader", "1 if this node is the leader of the cluster.")
	term         = desc("raft_term", "Term of consensus; it rises with each election.")
	witnessOn    = desc("witness_online", "1 if a node hosts the witness; missing if the cluster has none.")
	witnessMe    = desc("witness_host", "1 if this node hosts the witness; missing if the cluster has none.")
	nodeUp       = desc("node_up", "1 if the cluster considers a node up.", "node")
	nodeSilent   = desc("node_silent", "1 while the leader waits for a node that may be holding its VMs.", "node")
	nodeIsolated = desc("node_isolated", "1 while the leader waits for a node that reaches only the storage, and whose VMs run.", "node")
	nodeWaitLeft = desc("node_wait_remaining_seconds", "Time until a silent or isolated node is declared dead; missing if there is no limit.",
		"node", "cause")
	groupHeld  = desc("group_held", "1 if a VM of this node is held.", "group", "type")
	groupsWant = desc("groups_wanted", "VMs or other groups that should be running.", "type")
	groupsRun  = desc("groups_online", "VMs or other groups that should be running and are online.", "type")
	groupUp    = desc("group_online", "1 if a VM or another group of this node is online.", "group", "type")
	failovers  = desc("failovers_total", "Nodes that were declared dead since the cluster was created.")
	lastTook   = desc("last_failover_seconds", "Duration of the latest failover, from the failed node's last heartbeat until all its groups "+
		"were online again.")
	volumeSize = desc("volume_size_bytes", "Size of a volume.", "volume")
	volumeFree = desc("volume_free_bytes", "Free space on a volume.", "volume")

	nodedUp     = desc("noded_up", "1 if noded responds on this node.")
	leased      = desc("lease_valid", "1 if this node has a lease from the leader, without which no service or address runs here.")
	remaining   = desc("lease_remaining_seconds", "Time until the lease of this node ends if it is not renewed.")
	holding     = desc("holding", "1 while this node holds its VMs, because it has no lease from the leader or from all volumes.")
	lapseLength = desc("lapse_seconds", "How long this node has been without a lease from the leader; 0 if it has one.")
)

// collector reads the current state on each scrape.
type collector struct{ node Node }

// Describe implements prometheus.Collector.
func (c collector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range descs {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c collector) Collect(ch chan<- prometheus.Metric) {
	s := &sample{}
	s.gauge(built, 1, cluster.Version)
	m, _ := c.node.Joined()
	s.gauge(isMember, boolValue(m != nil))
	if m != nil {
		s.consensus(m)
		s.noded, _ = status(m) // noded_up reports a failure
		m.DB.View(func(db *pb.State) { s.database(m, db) })
		s.verdict(m)
		s.keeper()
		s.machines(m)
	}
	for _, metric := range s.metrics {
		ch <- metric
	}
}

// sample is what one scrape has found. It is sent when the database is no longer locked.
type sample struct {
	metrics []prometheus.Metric
	// noded is nil if noded does not respond.
	noded *keeperpb.StatusResponse
}

func boolValue(yes bool) float64 {
	if yes {
		return 1
	}
	return 0
}

func (s *sample) gauge(d *prometheus.Desc, value float64, labels ...string) {
	s.metrics = append(s.metrics, prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...))
}

func (s *sample) counter(d *prometheus.Desc, value float64, labels ...string) {
	s.metrics = append(s.metrics, prometheus.MustNewConstMetric(d, prometheus.CounterValue, value, labels...))
}

// histogram converts per-bucket counts to Prometheus's cumulative buckets. The last count is for values above
// all bounds.
func histogram[N uint32 | uint64](s *sample, d *prometheus.Desc, bounds []time.Duration, counts []N, sum time.Duration, labels ...string) {
	if len(counts) != len(bounds)+1 {
		return // a noded of another version has other bounds
	}
	below, total := map[float64]uint64{}, uint64(0)
	for i, n := range counts {
		total += uint64(n)
		if i < len(bounds) {
			below[bounds[i].Seconds()] = total
		}
	}
	s.metrics = append(s.metrics, prometheus.MustNewConstHistogram(d, total, sum.Seconds(), below, labels...))
}

func (s *sample) consensus(m *member.Member) {
	v, head := m.Votes(), m.LeaderNode()
	s.gauge(quorate, boolValue(head != 0 && m.Standing().Stands()))
	s.gauge(votes, float64(v.Total))
	s.gauge(votesHere, float64(v.Have))
	s.gauge(votesNeed, float64(v.Needed))
	s.gauge(leader, boolValue(head == m.ID.NodeID))
	s.gauge(term, float64(m.Raft.Status().Term))
}

func (s *sample) database(m *member.Member, db *pb.State) {
	if db.Cluster == nil {
		return // this replica has not received it yet
	}
	if cluster.HasWitness(db.Quorum) {
		host := m.WitnessHost(db.Quorum.WitnessVoter)
		s.gauge(witnessOn, boolValue(host != 0))
		s.gauge(witnessMe, boolValue(host == m.ID.NodeID))
	}
	for _, n := range db.Nodes {
		s.gauge(nodeUp, boolValue(n.State == pb.NodeState_NODE_STATE_UP), n.Name)
		s.silence(db, n)
	}
	s.groups(m.ID.NodeID, db)
	s.backups(m.ID.NodeID, db)
	s.replicas(db)
	for _, v := range db.Volumes {
		if v.Size > 0 {
			s.gauge(volumeSize, float64(v.Size), v.Name)
			s.gauge(volumeFree, float64(v.Free), v.Name)
		}
	}
	s.counter(failovers, float64(db.NextFailover))
	if n := len(db.Failovers); n > 0 {
		if took := failoverDuration(db.Failovers[n-1]); took > 0 {
			s.gauge(lastTook, took.Seconds())
		}
	}
}

func (s *sample) silence(db *pb.State, n *pb.Node) {
	s.gauge(nodeIsolated, boolValue(cluster.IsIsolated(n)), n.Name)
	s.gauge(nodeSilent, boolValue(n.Silence != nil && !cluster.IsIsolated(n)), n.Name)
	if wait := answer.Wait(db, n); wait.GetUntilMs() != 0 {
		s.gauge(nodeWaitLeft, max(time.Until(time.UnixMilli(wait.UntilMs)), 0).Seconds(), n.Name, wait.Cause)
	}
}

// outageOf reports whether the owner of a group has no lease from the leader, and whether it holds its VMs. This node knows that
// about itself also without a quorum.
func (s *sample) outageOf(owner *pb.Node, self uint64) (inLapse, holds bool) {
	if owner.GetId() == self && s.noded != nil {
		return member.LapseOf(s.noded) != nil, s.noded.Holding
	}
	return owner.GetSilence() != nil, owner.GetSilence() != nil && !cluster.IsIsolated(owner)
}

func (s *sample) groups(self uint64, db *pb.State) {
	wanted, online := map[string]int{"vm": 0}, map[string]int{"vm": 0}
	for _, g := range db.Groups {
		runs := g.Status.GetState() == pb.GroupState_GROUP_STATE_ONLINE && g.Status.GetEpoch() == g.Epoch &&
			db.Nodes[g.Owner].GetState() == pb.NodeState_NODE_STATE_UP
		inLapse, holds := s.outageOf(db.Nodes[g.Owner], self)
		isVM := g.Type == cluster.TypeVM
		if isVM && g.Owner == self {
			s.gauge(groupHeld, boolValue(runs && holds), g.Name, g.Type)
		}
		runs = runs && !holds && (isVM || !inLapse)
		if g.Desire == pb.Desire_DESIRE_STARTED {
			wanted[g.Type]++
			online[g.Type] += int(boolValue(runs))
		}
		if g.Owner == self {
			s.gauge(groupUp, boolValue(runs), g.Name, g.Type)
		}
	}
	for typ, n := range wanted {
		s.gauge(groupsWant, float64(n), typ)
		s.gauge(groupsRun, float64(online[typ]), typ)
	}
}

// failoverDuration returns the duration of a failover, or 0 if a group is not online yet or nothing had to start.
func failoverDuration(r *pb.FailoverRecord) time.Duration {
	var end int64
	for _, g := range r.Groups {
		if g.Epoch != 0 && g.Online == nil {
			return 0
		}
		end = max(end, g.Online.GetAtMs())
	}
	if end == 0 {
		return 0
	}
	return time.Duration(end-r.Found.GetAtMs()+r.SilentMs) * time.Millisecond
}

// status asks noded.
func status(m *member.Member) (*keeperpb.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(m.Ctx, scrapeTimeout)
	defer cancel()
	res, err := m.Agent.Keeper.Status(ctx, connect.NewRequest(&keeperpb.StatusRequest{}))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}

func (s *sample) keeper() {
	st := s.noded
	s.gauge(nodedUp, boolValue(st != nil))
	if st == nil {
		return
	}
	s.gauge(holding, boolValue(st.Holding))
	s.gauge(lapseLength, boolValue(member.LapseOf(st) != nil)*(time.Duration(st.Lapse.GetLengthMs())*time.Millisecond).Seconds())
	s.gauge(leased, boolValue(st.Lease.GetValid()))
	s.gauge(remaining, (time.Duration(st.Lease.GetRemainingMs()) * time.Millisecond).Seconds())
	for _, v := range st.Volumes {
		s.volume(v)
	}
}
