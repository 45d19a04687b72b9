package sim

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/mutant"
	"quorate/migration"
	"quorate/node/agent"
	"quorate/resources/vm"
)

// stateFile is a VM's saved state on its volume.
type stateFile struct {
	stint uint64 // the run period of the saved memory (see machineCheck); 0 if the file is incomplete
	used  int    // how many processes have resumed from it
}

// stateKey identifies a saved state.
type stateKey struct {
	group string
	id    uint64
}

// writes reports whether a node can write to a volume at the moment.
func (n *node) writes(volume string) bool {
	d := n.noded
	return d != nil && d.p.awake() && !n.broken && d.volumes[volume] != nil && !d.volumes[volume].shut
}

// stateOf is the key of a state's file.
func stateOf(path string) stateKey {
	_, group := placeOf(folderOfState(path))
	number, _, _ := strings.Cut(strings.TrimPrefix(filepath.Base(path), "saved-"), ".")
	id, _ := strconv.ParseUint(number, 10, 64)
	if folderOfState(path) != filepath.Dir(path) {
		id += revertState
	}
	return stateKey{group, id}
}

// folderOfState returns the directory of the VM that a saved state belongs to.
func folderOfState(path string) string {
	return strings.TrimSuffix(filepath.Dir(path), "/"+vm.CheckpointFolder)
}

// Room implements agent.Machines.
func (s machines) Room(string) (int64, error) {
	if s.c.w.e.chance(20) { // the volume is full
		return 0, nil
	}
	return 1 << 20, nil
}

// StateSize implements agent.Machines.
func (machines) StateSize(string) int64 { return 0 }

// SavedBy implements agent.Machines.
func (machines) SavedBy(context.Context, vm.Settings) (*pb.SavedBy, error) { return &pb.SavedBy{}, nil }

// Unsuited implements agent.Machines.
func (s machines) Unsuited(context.Context, string, string, *pb.SavedBy, uint64) ([]string, error) {
	if s.c.w.e.chance(20) {
		return []string{"its processor"}, nil
	}
	return nil, nil
}

// Misfits implements agent.Machines.
func (machines) Misfits(context.Context, vm.Settings, string, uint64) ([]string, error) {
	return nil, nil
}

// UseUp implements agent.Machines.
func (s machines) UseUp(path string) error {
	if mutant.On("state used twice") {
		return nil
	}
	return s.RemoveState(path)
}

// RemoveState implements agent.Machines.
func (s machines) RemoveState(path string) error {
	volume, _ := placeOf(folderOfState(path))
	if !s.c.n.writes(volume) {
		return errFolder
	}
	delete(s.c.w.states, stateOf(path))
	return nil
}

// SweepStates implements agent.Machines.
func (s machines) SweepStates(folder string, keep, last uint64) error {
	volume, group := placeOf(folder)
	if !s.c.n.writes(volume) {
		return errFolder
	}
	for k := range s.c.w.states { // the order does not matter: each is removed or not
		if k.group == group && k.id <= last && k.id != keep {
			delete(s.c.w.states, k)
		}
	}
	return nil
}

// Restore implements agent.Machines.
func (s machines) Restore(ctx context.Context, folder, path string, _ vm.StateInfo) (agent.Machine, error) {
	f := s.c.w.states[stateOf(path)]
	if f == nil || f.stint == 0 {
		return nil, fmt.Errorf("%w: it is not whole", vm.ErrState)
	}
	mc, err := s.launch(ctx, folder, true)
	if err != nil {
		return nil, err
	}
	m := mc.(*handle).m
	m.mig = transfer{run: migration.Awaiting}
	s.c.w.e.sleep(s.c.w.e.between(50*time.Millisecond, 2*time.Second))
	if m.p.dead || m.p.frozen {
		m.quit()
		return nil, errMachine
	}
	m.mig.state = migration.TransferCompleted
	m.mig.run = migration.Paused
	m.stint = f.stint
	m.from = f
	s.c.w.moment(whenRestored, s.c.n, 5*time.Millisecond)
	return mc, nil
}

var errNotSaved = errors.New("it could not be saved")

// Save implements agent.Machine. The VM pauses once its pending disk I/O has completed.
func (h *handle) Save(ctx context.Context, path string) (info vm.StateInfo, err error) {
	h.c.w.checks.backup.noCapture(h.m, "is saved")
	m, c := h.m, h.c
	volume := m.volume
	m.mig.settling = true
	for end := c.w.e.now + time.Minute; m.busy && !m.p.dead && c.w.e.now < end; {
		c.w.e.sleep(20 * time.Millisecond)
	}
	m.mig.settling = false
	if m.busy || m.p.dead || m.p.frozen || !m.running {
		return info, errNotSaved
	}
	m.pause("")
	m.mig.state, m.mig.run = migration.TransferFailed, migration.Paused // if clusterd dies, the stream is broken
	key, f := stateOf(path), &stateFile{}
	c.w.states[key] = f
	for range 1 + c.w.e.rand.IntN(20) {
		c.w.e.sleep(100 * time.Millisecond)
		if err = ctx.Err(); err != nil || m.p.dead || m.p.frozen || !c.n.writes(volume) {
			delete(c.w.states, key)
			return info, errors.Join(errNotSaved, err)
		}
	}
	f.stint = m.stint
	m.mig.state, m.mig.run = migration.TransferCompleted, migration.Sent
	c.w.done.Saves++
	c.w.moment(whenSaved, c.n, 5*time.Millisecond)
	return vm.StateInfo{Size: 1}, nil
}

// saveCheck verifies that a saved state is resumed at most once, on any node.
type saveCheck struct{ w *world }

// runs is called when a process that was restored from a saved state starts running.
func (c *saveCheck) runs(m *machine) {
	if m.from.used++; m.from.used > 1 {
		c.w.fail("save", "%s runs on %s, process %d, from a saved state that was used before", m.group, m.n.name, m.pid)
	}
	m.from = nil
}

// left describes a leftover saved state of a running VM, or returns "".
func (c *saveCheck) left(g *pb.Group) string {
	if g.Status.GetState() != pb.GroupState_GROUP_STATE_ONLINE || c.w.incarnation > 1 {
		return ""
	}
	for id := uint64(1); id <= c.w.lastSave; id++ {
		if c.w.states[stateKey{g.Name, id}] != nil {
			return fmt.Sprintf("state %d of %s is left, and it is %v", id, g.Name, g.Status.GetState())
		}
	}
	return ""
}

// applied records in the history that a save, or an unusable saved state, has changed a VM's desired state.
func (c *saveCheck) applied(incarnation uint64, s *pb.State, cmd *pb.Command) {
	name := cmd.GetGroupSaved().GetName()
	if r := cmd.GetGroupReport(); r.GetStatus().GetState() == pb.GroupState_GROUP_STATE_FAILED && r.GetSaved() != 0 {
		name = r.Name
	}
	c.w.lastSave = max(c.w.lastSave, s.NextSave)
	g := s.Groups[name]
	if g == nil || g.Desire != pb.Desire_DESIRE_STOPPED {
		return
	}
	h := &c.w.checks.history
	if i := h.begin(clients, wish{group: name, in: incarnation, write: true, value: g.Desire}); i >= 0 {
		h.ops[i].Call = int64(max(0, c.w.e.now-commitWithin)) // the change took effect when it was committed
		h.end(i, g.Desire, false)
	}
}

// commitWithin is the longest time between the commit of a command and its first application.
const commitWithin = time.Minute
