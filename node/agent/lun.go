package agent

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/disk"
	"quorate/internal/catalog"
)

const (
	// lunInterval is the interval at which a node probes a LUN. A lost path should be known before the group
	// that uses the LUN fails.
	lunInterval = time.Second
	// lunPurpose names the session used for probing.
	lunPurpose = "reach"
	// WitnessPurpose names the session with the witness's LUN.
	WitnessPurpose = "witness"
)

// lunPaths monitors the node's paths to the LUNs of all groups, including groups on other nodes. noded knows
// only the paths of locally attached disks.
type lunPaths struct {
	a       *Agent
	open    func(ctx context.Context, url, purpose string) (disk.LUN, error)
	changed chan struct{} // signals that the result of unreached has changed

	mu   sync.Mutex
	luns map[string]*lunPath // by LUN ID; guarded by mu
}

type lunPath struct {
	id, url string
	cancel  context.CancelFunc
	lost    bool // guarded by lunPaths.mu
}

func newLUNPaths(a *Agent) *lunPaths {
	return &lunPaths{a: a, open: a.Server.SAN.Open, changed: make(chan struct{}, 1), luns: map[string]*lunPath{}}
}

// run probes each LUN in its own goroutine, so that an unresponsive LUN delays no other.
func (p *lunPaths) run() {
	tick := time.NewTicker(lunInterval)
	defer tick.Stop()
	for {
		p.syncWatchers()
		select {
		case <-p.a.Ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// syncWatchers starts probing new LUNs, and stops probing LUNs that no group uses any more.
func (p *lunPaths) syncWatchers() {
	urls := map[string]string{}
	var before []string
	p.a.DB.View(func(s *pb.State) {
		before = slices.Clone(s.Nodes[p.a.ID.NodeID].GetFacts().GetUnreachedDisks())
		for _, d := range cluster.LUNsFor(s, p.a.ID.NodeID) {
			urls[d.Id] = cluster.DiskURL(d, p.a.ID.NodeID)
		}
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, l := range p.luns {
		if urls[id] != l.url {
			l.cancel()
			delete(p.luns, id)
		}
	}
	for id, url := range urls {
		if p.luns[id] == nil {
			ctx, cancel := context.WithCancel(p.a.Ctx)
			// The previous clusterd's report stays valid until the first probe.
			l := &lunPath{id: id, url: url, cancel: cancel, lost: slices.Contains(before, id)}
			p.luns[id] = l
			p.a.wg.Go(func() { p.watch(ctx, l) })
		}
	}
}

// watch probes one LUN periodically over a persistent session.
func (p *lunPaths) watch(ctx context.Context, l *lunPath) {
	var lun disk.LUN
	defer func() {
		if lun != nil {
			_ = lun.Close()
		}
	}()
	tick := time.NewTicker(lunInterval)
	defer tick.Stop()
	for {
		err := p.probe(ctx, l, &lun)
		if ctx.Err() != nil {
			return
		}
		p.recordProbe(l, err)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// probe reads one block of a LUN. An error means that this node cannot reach the LUN.
func (p *lunPaths) probe(ctx context.Context, l *lunPath, lun *disk.LUN) error {
	ctx, cancel := context.WithTimeout(ctx, OpenTimeout)
	defer cancel()
	if *lun == nil {
		opened, err := p.open(ctx, l.url, lunPurpose)
		if err != nil {
			return err
		}
		if id := opened.Info().ID; id != l.id {
			return errors.Join(catalog.LUNIdentityDiffers.Err(l.url, id, l.id), opened.Close())
		}
		*lun = opened
	}
	err := (*lun).ReadAt(ctx, make([]byte, (*lun).Info().BlockSize), 0)
	var attention *disk.AttentionError
	var sense *disk.SenseError
	if errors.As(err, &attention) || errors.As(err, &sense) && !sense.Unmapped() {
		return nil // the LUN responds
	}
	return err
}

func (p *lunPaths) recordProbe(l *lunPath, err error) {
	p.mu.Lock()
	changed := l.lost != (err != nil)
	l.lost = err != nil
	p.mu.Unlock()
	if !changed {
		return
	}
	p.a.Log.Info("the path to a group's LUN has changed", zap.String("lun", l.url), zap.Bool("reached", err == nil), zap.Error(err))
	select {
	case p.changed <- struct{}{}:
	default:
	}
}

// unreached returns the sorted IDs of the LUNs that this node has no path to.
func (p *lunPaths) unreached() (out []string) {
	p.syncWatchers()
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, l := range p.luns {
		if l.lost {
			out = append(out, id)
		}
	}
	slices.Sort(out)
	return out
}

// OpenTimeout limits the time to open a LUN or a directory that should respond immediately.
const OpenTimeout = 5 * time.Second
