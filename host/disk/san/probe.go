package san

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"quorate/host/disk"
	"quorate/host/disk/iscsi"
)

const (
	// ProbeIdle is how long a probe's session is kept after its last step.
	ProbeIdle = 2 * time.Minute
	// maxProbes bounds the sessions of probes at a time.
	maxProbes = 64
	// probeStep is the timeout of one step, including a login.
	probeStep = 20 * time.Second
	// probeEnd is the timeout for unregistering a probe's key.
	probeEnd = 5 * time.Second
	// latencyReads and latencyTime bound the step "latency".
	latencyReads = 100
	latencyTime  = 5 * time.Second
	// The "load" step simulates a few busy VMs. It does loadWrites durable writes, for at most loadTime,
	// while loadReaders readers each read loadBlock bytes at a time.
	loadWrites  = 100
	loadTime    = 3 * time.Second
	loadReaders = 8
	loadBlock   = 64 << 10
)

// ProbeKeys are the upper 32 bits of every key that a probe registers ("QVAL").
// Where another key is registered the LUN is in use, and is left alone.
const ProbeKeys uint64 = 0x5156414c << 32

// ErrInUse means that a LUN has data or a foreign key, so that a probe must not touch it.
var ErrInUse = errors.New("the LUN is in use")

// ProbeRequest is one step of a test on a LUN.
type ProbeRequest struct {
	// URL names the LUN, as Find takes it.
	URL string
	// Step is one of:
	//   - "capabilities", "read-keys", "latency": change nothing.
	//   - "register" (Key), "reserve" (Key, Type), "preempt" and "fence" (Key, Victim, Type), "clear" (Key):
	//     change reservations.
	//   - "write": rewrites the last block with its own contents. "flush" then also flushes the target's
	//     write cache, and "fua" bypasses that cache.
	//   - "load": repeats that write, with a flush after each, while reading.
	//   - "mark" (Key): writes a mark to the last block of an empty LUN. "check" (Victim) verifies the mark,
	//     and "unmark" erases it.
	//   - "log-in-as" (Initiator): logs in to the iSCSI target under another name, and out again.
	//   - "unmap": sends an UNMAP that names no blocks.
	//   - "close": unregisters the key and ends the session.
	Step string
	// Key and Victim are reservation keys whose upper 32 bits are ProbeKeys.
	Key, Victim uint64
	Type        uint8
	// Session names the login that steps share.
	Session string
	// Initiator is the iSCSI name of another node.
	Initiator string
}

// ProbeResult is the result of a step, including a rejection by the target. A failure to attempt the step is
// returned as an error instead.
type ProbeResult struct {
	// Conflict is RESERVATION CONFLICT.
	Conflict bool
	// Error is any other error from the target, or empty.
	Error string
	// Keys, Holder, Type and Generation are for "capabilities" and "read-keys".
	Keys       []uint64
	Holder     uint64
	Type       uint8
	Generation uint32
	// Reservations, Persist, PreemptAbort, TaskAborted, CacheReported, WriteCache and FUA are for
	// "capabilities".
	Reservations, Persist, PreemptAbort, TaskAborted, CacheReported, WriteCache, FUA bool
	// Spared means that "mark" or "unmark" found data, and wrote nothing.
	Spared bool
	// NoUnmap is why the LUN cannot take freed space back, so that "unmap" sent nothing.
	NoUnmap string
	// Latency is of single reads of one block, or for "load" of single writes with their flush, sorted.
	Latency []time.Duration
}

// probe is a login that steps share.
type probe struct {
	mu    sync.Mutex // one step at a time
	lun   disk.LUN   // nil before the first step and after the end
	url   string
	chap  iscsi.CHAP
	key   uint64 // registered here, or 0
	holds string
	ended bool
	timer *time.Timer
	log   *zap.Logger
}

// Probe runs one step of a test on a LUN. The steps of one session share a login. ProbeIdle after the last
// step, the session's key is unregistered and the login is closed.
func (s *San) Probe(ctx context.Context, r ProbeRequest) (ProbeResult, error) {
	step, ok := steps[r.Step]
	if !ok {
		return ProbeResult{}, fmt.Errorf("probe %s: %q is not a step; the steps are %s", r.URL, r.Step, strings.Join(stepNames(), ", "))
	}
	if r.Session == "" || len(r.Session) > 128 {
		return ProbeResult{}, fmt.Errorf("probe %s: the session's name %q must have 1 to 128 bytes", r.URL, r.Session)
	}
	ctx, cancel := context.WithTimeout(ctx, probeStep)
	defer cancel()
	if r.Step == "close" {
		if p := s.dropProbe(r.Session); p != nil {
			p.end()
		}
		return ProbeResult{}, nil
	}
	p, err := s.probe(r.Session)
	if err != nil {
		return ProbeResult{}, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := s.readyLocked(ctx, p, r); err != nil {
		return ProbeResult{}, fmt.Errorf("probe %s, %s: %w", r.URL, r.Step, err)
	}
	if step.changes {
		if err := p.freeLocked(ctx, r); err != nil {
			return ProbeResult{}, fmt.Errorf("probe %s, %s: %w", r.URL, r.Step, err)
		}
	}
	res, err := step.do(ctx, p, r)
	switch {
	case errors.Is(err, disk.ErrConflict):
		res.Conflict = true
	case err != nil && ctx.Err() != nil:
		return res, fmt.Errorf("probe %s, %s: %w", r.URL, r.Step, err)
	case err != nil:
		res.Error = err.Error()
	}
	return res, nil
}

// probe returns the named session, creating it if necessary, and restarts its idle timer.
func (s *San) probe(session string) (*probe, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return nil, errors.New("probe a LUN: this node is stopping")
	}
	p := s.mu.probes[session]
	if p == nil {
		if len(s.mu.probes) >= maxProbes {
			return nil, fmt.Errorf("probe a LUN: %d probes are in progress, at most %d are allowed; try again in %v",
				len(s.mu.probes), maxProbes, s.idle)
		}
		p = &probe{log: s.opt.Log}
		p.timer = time.AfterFunc(s.idle, func() {
			if s.dropProbe(session) == p {
				p.end()
			}
		})
		s.mu.probes[session] = p
	}
	p.timer.Reset(s.idle)
	return p, nil
}

func (s *San) dropProbe(session string) *probe {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.mu.probes[session]
	delete(s.mu.probes, session)
	return p
}

// readyLocked logs in if necessary, and identifies the LUN's contents.
func (s *San) readyLocked(ctx context.Context, p *probe, r ProbeRequest) error {
	switch {
	case p.ended:
		return errors.New("the session has just ended: start again")
	case p.lun != nil && p.url != r.URL:
		return fmt.Errorf("session %s belongs to %s: use a separate session for each LUN", r.Session, p.url)
	case p.lun != nil:
		return nil
	}
	url, err := s.Find(ctx, r.URL)
	if err != nil {
		return err
	}
	lun, err := s.Open(ctx, url, "probe-"+r.Session)
	if err != nil {
		return err
	}
	holds, err := retried(func() (string, error) { return s.opt.Holds(ctx, lun) })
	if err != nil {
		lun.Close()
		return err
	}
	p.lun = lun
	p.url = r.URL
	p.holds = holds
	p.chap = s.CHAP(url)
	return nil
}

// freeLocked refuses a LUN that is in use.
func (p *probe) freeLocked(ctx context.Context, r ProbeRequest) error {
	if p.holds != "" {
		return fmt.Errorf("%w: it contains %s", ErrInUse, p.holds)
	}
	for _, k := range []uint64{r.Key, r.Victim} {
		if k != 0 && !isProbeKey(k) {
			return fmt.Errorf("key %v must be the key of a probe, %v…", disk.Key(k), disk.Key(ProbeKeys))
		}
	}
	have, err := retried(func() (disk.Reservations, error) { return p.lun.Reservations(ctx) })
	if err != nil {
		return err
	}
	i := slices.IndexFunc(have.Keys, func(k disk.Key) bool { return !isProbeKey(uint64(k)) })
	if i >= 0 {
		return fmt.Errorf("%w: key %v is registered there", ErrInUse, have.Keys[i])
	}
	return nil
}

func isProbeKey(k uint64) bool { return k>>32 == ProbeKeys>>32 }

// end unregisters the probe's key and closes the session.
func (p *probe) end() {
	p.timer.Stop()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ended = true
	if p.lun == nil {
		return
	}
	if p.key != 0 {
		ctx, cancel := context.WithTimeout(context.Background(), probeEnd)
		err := p.reserve(ctx, disk.ReserveOut{Action: disk.Register, Key: disk.Key(p.key)})
		cancel()
		if err != nil && !errors.Is(err, disk.ErrConflict) { // a conflict means that the key was already gone
			p.log.Warn("a probe's key could not be removed; it does not affect the next probe",
				zap.String("lun", p.url), zap.Stringer("key", disk.Key(p.key)), zap.Error(err))
		}
	}
	_ = p.lun.Close()
	p.lun = nil
}
