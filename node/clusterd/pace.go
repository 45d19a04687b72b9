package clusterd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/files/durable"
)

// paceFile stores the name of the profile whose timeouts this node last used. A starting voter uses at least
// those timeouts until it has caught up with the database.
const paceFile = "sensitivity"

// profileSince records since when this node's voters have used timeouts at least as long as a profile's.
type profileSince struct {
	profile cluster.Profile
	since   time.Time
}

// timings returns this node's current timings.
func (m *part) timings() cluster.Timings { return *m.pace.Load() }

// initTimings sets the timings before the replica starts. A node that does not know the cluster's profile uses
// the longest timeouts.
func (m *part) initTimings(fresh bool) error {
	p := cluster.Longest()
	text, err := os.ReadFile(filepath.Join(m.n.opt.StateDir, paceFile))
	switch {
	case errors.Is(err, fs.ErrNotExist) && fresh:
		p = m.defaultProfile
		if err := m.saveProfile(p); err != nil {
			return err
		}
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	default:
		if p, err = cluster.ProfileNamed(strings.TrimSpace(string(text))); err != nil {
			return fmt.Errorf("%s: %w", filepath.Join(m.n.opt.StateDir, paceFile), err)
		}
	}
	m.pace.Store(&cluster.Timings{Short: p, Long: p})
	m.activeProfile.Store(&profileSince{p, time.Now()})
	return nil
}

// saveProfile saves the profile whose timeouts this node uses, for the next start.
func (m *part) saveProfile(p cluster.Profile) error {
	return durable.Write(filepath.Join(m.n.opt.StateDir, paceFile), []byte(p.Name+"\n"), 0o600)
}

// syncTimings keeps the timings of this node's components in sync with the database.
func (m *part) syncTimings() {
	for {
		next := m.db.Next()
		t, known := m.desiredTimings()
		if known && t.Long.Tick < m.timings().Long.Tick {
			// Never shorten timeouts on the basis of a stale replica.
			if known = m.Barrier(m.ctx) == nil; known {
				t, known = m.desiredTimings()
			}
		}
		if known {
			m.setTimings(t)
		}
		select {
		case <-m.ctx.Done():
			return
		case <-next:
		case <-time.After(time.Second): // a witness may have started, or the replica was too busy to accept the change
		}
	}
}

// desiredTimings returns the timings according to this node's replica.
func (m *part) desiredTimings() (t cluster.Timings, known bool) {
	m.db.View(func(s *pb.State) {
		if known = s.Cluster != nil; known {
			t = cluster.TimingsOf(s, m.defaultProfile)
		}
	})
	return t, known
}

func (m *part) setTimings(t cluster.Timings) {
	old := m.timings()
	if old != t {
		// Save the profile before anything relies on it.
		if err := m.saveProfile(t.Long); err != nil {
			m.log.Warn("cannot record the sensitivity, so it is not used", zap.Error(err))
			return
		}
		m.log.Info("the node's timings have changed", zap.String("it uses the timings", t.Short.Name), zap.String("waits by", t.Long.Name))
		m.pace.Store(&t)
	}
	if !m.raft.SetTick(t.Short.Tick, t.Long.Tick) {
		return
	}
	if m.activeProfile.Load().profile != t.Long {
		m.activeProfile.Store(&profileSince{t.Long, time.Now()})
	}
	m.transport.SetKeepAlive(t.Short.Tick)
	for _, h := range m.hosting.list() {
		h.setTimings(t)
	}
}

// Ticked returns how long the voters have used timeouts at least as long as the cluster's sensitivity
// requires.
func (m *part) Ticked() (long time.Duration) {
	m.db.View(func(s *pb.State) {
		p, err := cluster.ProfileOf(s)
		if have := m.activeProfile.Load(); err == nil && have.profile.Tick >= p.Tick {
			long = time.Since(have.since)
		}
	})
	return long
}
