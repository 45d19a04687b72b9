// Package sampler measures this node, its VMs and its volumes, and makes one frame of the history each minute.
package sampler

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/series"
	"quorate/node/member"
	"quorate/node/observe/history"
	"quorate/node/observe/vmcounters"
)

const (
	// pollEvery is how often the sampler notes what is going on. It reads the counters only at the end of a minute, and those of VMs that
	// have just started or are migrating.
	pollEvery = 5 * time.Second
	// readTimeout limits the wait for QEMU, and that for noded.
	readTimeout = 2 * time.Second
)

// Run adds a frame to the store at the end of each minute, until the member stops.
func Run(m *member.Member, store *history.Store) {
	s := &sampler{m: m, vms: map[string]*vmWatch{}, work: map[string]*workShares{}}
	s.node, s.volumes = readNode(m.Server.Opt.StateDir), readVolumes(m)
	minute := series.Minutes.At(time.Now())
	for {
		select {
		case <-m.Ctx.Done():
			return
		case <-time.After(pollEvery - time.Duration(time.Now().UnixNano())%pollEvery):
		}
		now := series.Minutes.At(time.Now())
		s.poll(now != minute)
		if now != minute {
			store.Add(now.Plus(-1), m.ID.NodeID, s.endMinute())
			minute = now
		}
	}
}

type sampler struct {
	m *member.Member
	// node and volumes have the counters at the beginning of the minute.
	node    nodeCounters
	volumes volumeCounters
	vms     map[string]*vmWatch
	// work has what was going on with the VMs of each volume, and polls how often that was noted.
	work  map[string]*workShares
	polls int
}

// work is what the cluster does with a VM besides running it.
type work struct{ backup, moving bool }

// workShares counts the polls at which there was each kind of work.
type workShares struct{ backup, moving int }

func (s *workShares) note(w work) {
	if w.backup {
		s.backup++
	}
	if w.moving {
		s.moving++
	}
}

func (s workShares) put(v *series.Values, polls int) {
	v[series.Backup] = float64(s.backup) / float64(max(1, polls))
	v[series.Moving] = float64(s.moving) / float64(max(1, polls))
}

// ownVM is what the database says about a VM of this node.
type ownVM struct {
	work
	migrating bool
	volumes   []string
}

func (s *sampler) ownVMs() map[string]ownVM {
	own := map[string]ownVM{}
	s.m.DB.View(func(db *pb.State) {
		for name, g := range db.Groups {
			if g.Owner != s.m.ID.NodeID || g.Type != cluster.TypeVM {
				continue
			}
			vm := ownVM{
				migrating: g.Migration != nil, volumes: cluster.VolumesOf(g),
				backup: cluster.CaptureOpen(g),
				moving: g.StorageMove.GetBegun() && g.StorageMove.GetStep() == pb.StorageStep_STORAGE_STEP_COPYING,
			}
			if vm.moving {
				vm.volumes = append(vm.volumes, g.StorageMove.To)
			}
			own[name] = vm
		}
	})
	return own
}

// poll notes the work on VMs and volumes, and reads the counters that are due.
func (s *sampler) poll(minuteEnds bool) {
	own := s.ownVMs()
	due := map[string]vmcounters.Machine{}
	for name, vm := range own {
		mc, counted := s.m.Agent.Machine(name).(machine)
		if !counted || mc.Gone() {
			continue
		}
		w := s.vms[name]
		if w == nil || w.machine.PID() != mc.PID() {
			w = &vmWatch{machine: mc}
			s.vms[name] = w
		}
		w.polls++
		w.work.note(vm.work)
		if minuteEnds || vm.migrating || w.first.at.IsZero() {
			due[name] = mc
		}
	}
	s.noteVolumeWork(own)
	ctx, cancel := context.WithTimeout(s.m.Ctx, readTimeout)
	defer cancel()
	at := time.Now()
	for name, counters := range vmcounters.Read(ctx, due, vmcounters.All) {
		s.vms[name].add(vmReading{at, counters})
	}
}

func (s *sampler) noteVolumeWork(own map[string]ownVM) {
	now := map[string]work{}
	for _, vm := range own {
		for _, volume := range vm.volumes {
			now[volume] = work{backup: now[volume].backup || vm.backup, moving: now[volume].moving || vm.moving}
		}
	}
	s.polls++
	for volume, w := range now {
		if s.work[volume] == nil {
			s.work[volume] = &workShares{}
		}
		s.work[volume].note(w)
	}
}

// endMinute returns the samples of the minute, and begins the next one.
func (s *sampler) endMinute() (samples []series.Sample) {
	volumes := knownVolumes(s.m)
	keyOf := func(path string) series.Key { return volumes[s.m.VolumeOf(path)].key }
	for _, name := range slices.Sorted(maps.Keys(s.vms)) {
		w := s.vms[name]
		if sample, measured := w.sample(keyOf); measured {
			samples = append(samples, sample)
		}
		if w.machine.Gone() || time.Since(w.last.at) > 2*time.Minute { // the second: it is no longer this node's
			delete(s.vms, name)
		}
		w.beginMinute()
	}

	node, onVolumes := readNode(s.m.Server.Opt.StateDir), readVolumes(s.m)
	ofNode := nodeSample(s.m.ID.NodeID, s.node, node)
	ofVMs := samples
	for _, name := range slices.Sorted(maps.Keys(volumes)) {
		sample := volumeSample(name, volumes[name], s.volumes, onVolumes, ofVMs)
		if s.work[name] == nil {
			s.work[name] = &workShares{}
		}
		s.work[name].put(&sample.Values, s.polls)
		ofNode.Values.AddTraffic(&sample.Values)
		samples = append(samples, sample)
	}
	s.node, s.volumes = node, onVolumes
	clear(s.work)
	s.polls = 0
	return append(samples, ofNode)
}

// span is the time between two readings of counters.
type span time.Duration

// seconds returns the part of a minute that a sample covers.
func (s span) seconds() int { return min(60, max(1, int(math.Round(time.Duration(s).Seconds())))) }

// rate returns the growth of a counter per second. It is unknown if the counter has begun again.
func (s span) rate(from, to float64) float64 {
	if to < from {
		return math.NaN()
	}
	return (to - from) / time.Duration(s).Seconds()
}
