// Package metrics exports this node's metrics to Prometheus, and its health to load balancers.
//
// It is called by node/clusterd, which starts its server and reports commits and migrations. A scrape reads
// the local replica, noded, and the local VMs. It waits for no other node, so it also works without quorum.
// Sources that time out are omitted.
//
// Caveats: every node exports the metrics that come from the database, so queries should take their maximum
// over all nodes, not their sum. A VM's metrics come from the node that runs it.
package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"quorate/migration"
	migrator "quorate/migration/agent"
	"quorate/node/agent"
	"quorate/node/member"
)

// Node is the node that is measured.
type Node interface {
	// Joined returns the node's membership, or nil if it is unjoined or currently inactive.
	Joined() (*member.Member, error)
}

// Metrics holds the metrics of a node.
type Metrics struct {
	node     Node
	registry *prometheus.Registry
	commits  prometheus.Histogram
	moves    *prometheus.CounterVec
	took     prometheus.Histogram
	paused   prometheus.Histogram
}

// New measures a node.
func New(n Node) *Metrics {
	histogram := func(name, help string, buckets ...float64) prometheus.Histogram {
		return prometheus.NewHistogram(prometheus.HistogramOpts{Name: prefix + name, Help: help, Buckets: buckets})
	}
	m := &Metrics{
		node: n, registry: prometheus.NewRegistry(),
		commits: histogram("commit_seconds", "Time until a command of this node was committed and applied here.", .001, .0025, .005, .01, .025,
			.05, .1, .25, .5, 1, 2.5, 6),
		moves: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: prefix + "moves_total", Help: "Live migrations from this node that have ended, by result.",
		}, []string{"result"}),
		took: histogram("move_seconds", "Duration of the live migrations from this node that were completed.", 1, 2.5, 5, 10, 30, 60, 120,
			300, 600, 1800),
		paused: histogram("move_pause_seconds", "Time for which VMs were paused during live migrations from this node.", .01, .025, .05, .1,
			.25, .5, 1, 2.5, 10),
	}
	for _, result := range []string{completed, failed, cancelled} { // so that the first migration shows as an increase
		m.moves.WithLabelValues(result)
	}
	m.registry.MustRegister(m.commits, m.moves, m.took, m.paused, collector{n},
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

// Results of migrations, as in `clusterctl live-migrate -o json`.
const (
	completed = "completed"
	failed    = "failed"
	cancelled = "cancelled"
)

// Committed counts a command of this node that was committed.
func (m *Metrics) Committed(took time.Duration) { m.commits.Observe(took.Seconds()) }

// Moved counts a live migration from this node that has ended.
func (m *Metrics) Moved(r migrator.Result) {
	switch r.Outcome {
	case migration.Moved, migration.MovedUnseen:
		m.moves.WithLabelValues(completed).Inc()
		m.took.Observe(r.Total.Seconds())
		if r.Pause > 0 {
			m.paused.Observe(r.Pause.Seconds())
		}
	case migration.OutcomeNone: // clusterd is stopping, and resumes the migration after its restart
	default:
		m.moves.WithLabelValues(agent.ResultOfFailure(r.CodedReason.Or(r.Reason))).Inc()
	}
}

// Describe implements prometheus.Collector for all metrics of Quorate.
func (m *Metrics) Describe(ch chan<- *prometheus.Desc) { m.registry.Describe(ch) }
