package cluster

import (
	"cmp"
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/migration"
)

// The number of VMs that may leave or enter a node at once: defaultMoves if nothing is set,
// and at most MaxMovesAtOnce.
const (
	defaultMoves   = 2
	MaxMovesAtOnce = 16
)

// MovesOut returns how many VMs may leave a node at once.
func MovesOut(s *pb.State) int { return atOnce(s.GetCluster().GetMigration().GetOut()) }

// MovesIn returns how many VMs may enter a node at once.
func MovesIn(s *pb.State) int { return atOnce(s.GetCluster().GetMigration().GetIn()) }

func atOnce(n uint32) int {
	if n == 0 {
		return defaultMoves
	}
	return int(n)
}

// migrationOptions validates the options of a migration.
func migrationOptions(o *pb.MigrationOptions) error {
	if o.GetStreams() > migration.MaxStreams {
		return catalog.TooManyStreams.Err(o.GetStreams(), migration.MaxStreams)
	}
	if _, err := migration.ParseCompression(o.GetCompression()); err != nil {
		return err
	}
	if _, err := migration.ParseRemedies(o.GetRemedies()); err != nil {
		return err
	}
	if o.GetBandwidth() > maxRate || o.GetMaxBandwidth() > maxRate {
		return catalog.BandwidthTooHigh.Err(uint64(maxRate))
	}
	if o.GetMaxBandwidth() > 0 && o.GetMaxBandwidth() < o.GetBandwidth() {
		return catalog.MaxBandwidthTooLow.Err(o.GetMaxBandwidth(), o.GetBandwidth())
	}
	return nil
}

// maxRate is the highest bandwidth, in bytes per second.
const maxRate = 1 << 40

// Queued is a migration in the queue.
type Queued struct {
	Group     string
	Migration *pb.Migration
	// Waits is why the migration cannot begin now; empty if it is in progress or may begin.
	Waits string
	// CodedWaits is Waits with its code.
	CodedWaits message.Text
}

// MigrationQueue returns all migrations: first those in progress, then those that wait, in the
// order in which they will begin.
func MigrationQueue(s *pb.State) []Queued { return migrationQueue(s, HoldingsOf(s)) }

func migrationQueue(s *pb.State, h *Holdings) []Queued {
	q := newQueue(s, h)
	var out []Queued
	for _, g := range h.migrating(s) {
		out = append(out, Queued{Group: g.Name, Migration: g.Migration})
	}
	urgent := func(q Queued) int { return priorityRank(s.Groups[q.Group]) }
	slices.SortFunc(out, func(a, b Queued) int {
		if x, y := a.Migration.Begun, b.Migration.Begun; x != y {
			if x {
				return -1
			}
			return 1
		}
		return cmp.Or(cmp.Compare(b.Migration.Priority, a.Migration.Priority), cmp.Compare(urgent(a), urgent(b)),
			cmp.Compare(a.Migration.Id, b.Migration.Id))
	})
	for i := range out {
		g := s.Groups[out[i].Group]
		var waits message.Text
		if m := g.Migration; CaptureOpen(g) && !yieldsInQueue(s, m.Begun) {
			waits = catalog.BackupBeingInterrupted.With()
		} else if !m.Begun {
			if a, kept := keepsInQueue(s, g, opMigration); kept {
				waits = a.describe()
			} else if waits = q.blocked(m); waits.IsZero() {
				q.take(m)
			}
		}
		out[i].Waits, out[i].CodedWaits = waits.String(), waits
	}
	return out
}

// queue counts the migrations in progress for each node.
type queue struct {
	s       *pb.State
	out, in map[uint64]int
}

func newQueue(s *pb.State, h *Holdings) *queue {
	q := &queue{s: s, out: map[uint64]int{}, in: map[uint64]int{}}
	for _, g := range h.migrating(s) {
		if m := g.Migration; m.Begun {
			q.take(m)
		}
	}
	return q
}

func (q *queue) take(m *pb.Migration) {
	q.out[m.From]++
	q.in[m.To]++
}

// blocked returns why a migration cannot begin, or an empty string.
func (q *queue) blocked(m *pb.Migration) message.Text {
	name := func(id uint64) message.Text {
		return cmp.Or(catalog.NodeName.With(q.s.Nodes[id].GetName()), catalog.NamedOwner.With(id))
	}
	if n := MovesOut(q.s); q.out[m.From] >= n {
		return catalog.OutgoingMigrationsLimit.With(name(m.From), n)
	}
	if n := MovesIn(q.s); q.in[m.To] >= n {
		return catalog.IncomingMigrationsLimit.With(name(m.To), n)
	}
	return message.Text{}
}

// turns returns the queued migrations from a node that may begin, by VM, and the next migration in the queue,
// whose target may be prepared while it waits. No next migration is returned if a prepared one is already
// waiting.
func turns(s *pb.State, h *Holdings, l Local) (begin map[string]*pb.Migration, next string) {
	begin = map[string]*pb.Migration{}
	prepared := false
	for _, w := range migrationQueue(s, h) {
		switch {
		case w.Migration.From != l.Node || w.Migration.Begun || staysQueued(s, s.Groups[w.Group], opMigration):
		case w.Waits == "":
			begin[w.Group] = w.Migration
		case !mayPrepare(s, s.Groups[w.Group]):
		case l.Moving[w.Group]:
			prepared = true
		case next == "":
			next = w.Group
		}
	}
	if prepared || len(begin) > 0 { // migrations that may begin are prepared first
		next = ""
	}
	return begin, next
}

// MigrationTurn reports whether the copy of a migration may begin, and whether the migration still
// exists.
func MigrationTurn(s *pb.State, group string, id uint64) (begun, there bool) {
	m := s.GetGroups()[group].GetMigration()
	there = m != nil && m.Id == id
	return there && m.Begun && !CaptureOpen(s.Groups[group]), there
}
