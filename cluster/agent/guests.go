package agent

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/qga"
)

// Bounds of looks into machines.
const (
	guestEvery   = 5 * time.Second
	guestTimeout = 3 * time.Second
	// guestRunLook is how often it is looked whether a command in a guest has ended.
	guestRunLook = 100 * time.Millisecond
	// endingPatience is after what time a killed process that has not ended is told of.
	endingPatience = 5 * time.Second
)

// guests looks into those of this node's machines in which something is watched.
type guests struct {
	a  *Agent
	mu sync.Mutex
	// Guarded by mu.
	all  map[string]*watchedGuest
	late map[string]lateClock // whose clocks are to be set
}

// watchedGuest is one machine's process, as it is looked into.
type watchedGuest struct {
	mc Machine
	// Guarded by guests.mu.
	began time.Time
	busy  bool
	seen  *cluster.LocalGuest

	// Used by the one look that is under way.
	sights cluster.GuestSights
	agent  *qga.Client
	check  int // the process of the watched service's check; 0: none
}

func newGuests(a *Agent) *guests {
	return &guests{a: a, all: map[string]*watchedGuest{}, late: map[string]lateClock{}}
}

// look is what was seen of a machine's inside last, and has it looked into anew when that
// is due. m is how its process stands; disk: its disk answers.
func (g *guests) look(mc Machine, m cluster.LocalMachine, disk bool) *cluster.LocalGuest {
	var service string
	watched := false
	g.a.DB.View(func(s *pb.State) {
		w := s.Groups[mc.Name()].GetPolicy().GetWatch()
		watched, service = w != nil, w.GetService()
	})
	g.mu.Lock()
	defer g.mu.Unlock()
	late := g.isLate(mc)
	w := g.all[mc.Name()]
	if w != nil && (w.mc != mc || !watched && !late) {
		delete(g.all, mc.Name())
		w = nil
	}
	if !watched && !late {
		return nil
	}
	if w == nil {
		w = &watchedGuest{mc: mc}
		g.all[mc.Name()] = w
	}
	if now := g.a.now(); !w.busy && now.Sub(w.began) >= guestEvery {
		w.busy, w.began = true, now
		g.a.beside(func() {
			g.see(w, cluster.GuestSight{Runs: m.Running && !m.Hung, Unseen: m.Hung, Disk: disk}, service, late)
		})
	}
	if !watched {
		return nil
	}
	return w.seen
}

// see is one look, of at most guestTimeout.
func (g *guests) see(w *watchedGuest, sight cluster.GuestSight, service string, late bool) {
	ctx, cancel := g.a.within(g.a.Ctx, guestTimeout)
	defer cancel()
	if sight.Runs {
		w.ask(ctx, &sight, service)
	}
	if late && sight.Answers && w.agent != nil && setClock(ctx, w.agent, g.a.Log.With(zap.String("machine", w.mc.Name()))) {
		g.clockIsSet(w.mc)
	}
	if sight.Unseen {
		sight.Hangs = w.mc.Hangs(ctx)
	}
	seen := w.sights.Add(g.a.now(), sight)
	g.mu.Lock()
	defer g.mu.Unlock()
	w.busy, w.seen = false, &seen
	w.hangUp() // QEMU serves one client on the agent's socket, and a backup needs it too
}

// ask asks the guest's agent.
func (w *watchedGuest) ask(ctx context.Context, sight *cluster.GuestSight, service string) {
	path := w.mc.AgentPath()
	there, err := false, error(nil)
	if path != "" {
		there, err = w.mc.AgentThere(ctx)
		sight.Unseen = err != nil
	}
	if !there || err != nil {
		w.hangUp()
		return
	}
	sight.Agent = true
	if w.agent == nil {
		if w.agent, err = qga.Dial(ctx, path); err != nil {
			w.agent = nil
			sight.Agent = false // that is this node's fault
			return
		}
	}
	if err := w.agent.Ping(ctx); err != nil {
		w.hangUp()
		return
	}
	sight.Answers = true
	if service == "" {
		return
	}
	sight.Service, sight.Blind = w.serves(ctx, service)
}

// serves runs the check of a service: a command that begins with its path, or the name of a
// systemd unit. One that has not ended is waited for the next time, and counts as failed.
func (w *watchedGuest) serves(ctx context.Context, service string) (is cluster.ServiceSight, blind string) {
	well, err := w.checked(ctx, service)
	var refused *qga.Error
	switch {
	case errors.As(err, &refused) && refused.Class == qga.NotThere:
		return cluster.ServiceUnseen, refused.Desc
	case err == nil && well:
		return cluster.ServiceWell, ""
	}
	return cluster.ServiceDown, ""
}

func (w *watchedGuest) checked(ctx context.Context, service string) (well bool, err error) {
	if w.check == 0 {
		command := []string{"systemctl", "is-active", "--quiet", service}
		if strings.Contains(service, "/") {
			command = strings.Fields(service)
		}
		if w.check, err = w.agent.Start(ctx, command[0], command[1:]...); err != nil {
			return false, err
		}
	}
	for {
		ended, status, err := w.agent.Ended(ctx, w.check)
		var refused *qga.Error
		if ended || errors.As(err, &refused) { // the agent knows nothing of it after a reset
			w.check = 0
		}
		if ended || err != nil {
			return status == 0 && err == nil, err
		}
		select {
		case <-ctx.Done():
			return false, ctx.Err()
		case <-time.After(guestRunLook):
		}
	}
}

// hangUp ends the connection to the agent.
func (w *watchedGuest) hangUp() {
	if w.agent != nil {
		_ = w.agent.Close()
	}
	w.agent = nil
}

// keep forgets the machines that are not here any more.
func (g *guests) keep(here map[string]cluster.LocalMachine) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for name := range g.all {
		if _, is := here[name]; !is {
			delete(g.all, name)
		}
	}
}

// answerWatch does something about a machine that is not well, once that is committed.
func (a *Agent) answerWatch(ctx context.Context, act cluster.AnswerWatch) error {
	mc := a.Machine(act.Group)
	if mc == nil {
		return nil
	}
	_, err := a.Propose(ctx, &pb.Command{Kind: &pb.Command_GroupAnswer{GroupAnswer: &pb.GroupAnswer{
		Name: act.Group, Epoch: act.Epoch, Act: act.Act, To: act.To, Why: act.Why,
	}}})
	if err != nil {
		return err
	}
	a.Log.Warn("a machine has a problem", zap.String("machine", act.Group), zap.Stringer("answer", act.Act), zap.String("reason", act.Why))
	switch act.Act {
	case pb.WatchAct_WATCH_ACT_RESET:
		return mc.Reset(ctx)
	case pb.WatchAct_WATCH_ACT_RESTART, pb.WatchAct_WATCH_ACT_RESTART_HERE:
		// Its next start follows from the report, or from its process having gone: no sooner.
		if err := a.ask(ctx, endingPatience, mc.Kill); err != nil {
			return err
		}
		_, err = a.Propose(ctx, a.groupReport(act.Group, act.Epoch, pb.GroupState_GROUP_STATE_FAILED, act.Why))
	}
	return err
}
