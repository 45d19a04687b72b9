package agent

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/files/durable"
	"quorate/host/files/trash"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

const (
	// trashPoll is how often the free space of a volume is read.
	trashPoll = 200 * time.Millisecond
	// trashRescan is how often a trash is read although its directory seems unchanged: a client of NFS
	// caches the attributes of a directory for up to a minute (nfs(5), acdirmax).
	trashRescan = time.Minute
	// trashSettle is how long a trash keeps being reread after its directory has changed, because an entry is
	// created before its content.
	trashSettle = 3 * time.Second
	// trashTakeoverDelay is how long a volume must be full before a node deletes entries from a trash that
	// another node manages. That node's clusterd may not be running.
	trashTakeoverDelay = 3 * time.Second
)

// Bin returns the trash of a volume.
func (a *Agent) Bin(volume string) trash.Bin {
	return trash.Bin{Volume: filepath.Join(a.Server.Opt.StorageDir, volume)}
}

// TrashKeep returns how long the trash keeps an entry. 0 means that the trash is disabled.
func (a *Agent) TrashKeep() (keep time.Duration) {
	a.DB.View(func(s *pb.State) { keep = cluster.TrashKeep(s) })
	return keep
}

// PrepareTrash returns an error if a volume's trash cannot accept entries. A full volume is not an error,
// because deleting must always be a way to free space.
func (a *Agent) PrepareTrash(volume string) error {
	if a.TrashKeep() == 0 {
		return nil
	}
	if err := a.Bin(volume).Prepare(); err != nil && !durable.IsFull(err) {
		return catalog.TrashUnusable.Err(volume, err)
	}
	return nil
}

// Discard moves an entry to a volume's trash, like trash.Bin.Put. An empty ID without an error means that the
// trash is disabled or the volume has no space even for the description; the caller then deletes the data.
func (a *Agent) Discard(volume string, e trash.Entry, fill func(content string) error) (id string, err error) {
	if a.TrashKeep() == 0 {
		return "", nil
	}
	e.Time = time.UnixMilli(a.wallMS()).UTC()
	if id, err = a.Bin(volume).Put(e, fill); id == "" && durable.IsFull(err) {
		a.cleanTrash(volume)
		id, err = a.Bin(volume).Put(e, fill)
	}
	if id == "" && durable.IsFull(err) {
		a.noteTrash(volume, catalog.TrashEvictedVolumeFull.With(volume, e))
		return "", nil
	}
	return id, err
}

// KeptInTrash frees space immediately if a volume is low on it, for a caller that has just discarded the
// entry id and may write next. It returns id if the trash still has that entry.
func (a *Agent) KeptInTrash(volume, id string) string {
	if id == "" {
		return ""
	}
	a.cleanTrash(volume)
	if !a.Bin(volume).Has(id) {
		return ""
	}
	return id
}

// noteTrash records an event without waiting: space must also be freed while there is no quorum.
func (a *Agent) noteTrash(volume string, event message.Text) {
	a.Log.Info(event.String())
	a.spawn(func() { a.Note(volume, event) })
}

// cleanTrash deletes the entries of a volume's trash that have expired or whose space is needed. It returns
// the remaining entries.
func (a *Agent) cleanTrash(volume string) []trash.Entry {
	t := a.trash.of(volume)
	t.tending.Lock()
	defer t.tending.Unlock()
	bin := a.Bin(volume)
	fault := bin.Sweep()
	entries, err := bin.List()
	fault = errors.Join(fault, err)
	if len(entries) > 0 {
		fault = errors.Join(fault, t.ages.Measure(bin, entries, a.now()))
		entries, err = a.deleteDue(volume, entries)
		fault = errors.Join(fault, err)
	}
	// Report a broken trash only if the volume responds. The loss of a volume has its own events.
	if _, _, away := bin.Space(); away == nil {
		a.ReportJob("cleaning up the trash of "+volume, volume, fault)
	}
	return entries
}

func (a *Agent) deleteDue(volume string, entries []trash.Entry) (stay []trash.Entry, fault error) {
	bin := a.Bin(volume)
	size, free, err := bin.Space()
	if err != nil {
		return entries, err
	}
	var expired, evicted int
	a.DB.View(func(s *pb.State) {
		if v := s.Volumes[volume]; v != nil {
			expired, evicted = cluster.TrashDue(forPolicy(entries, 0), cluster.TrashKeep(s), cluster.TrashReserve(v, size)-free)
		}
	})
	for i, e := range entries[:expired+evicted] {
		switch err := bin.Delete(e.ID); {
		case errors.Is(err, trash.ErrNoEntry):
		case err != nil:
			fault = errors.Join(fault, err)
		case i < expired:
			a.noteTrash(volume, catalog.TrashExpired.With(e, volume, e.ID))
		default:
			a.noteTrash(volume, catalog.TrashEvicted.With(volume, e, e.ID, e.Bytes>>20))
		}
	}
	return entries[expired+evicted:], fault
}

// forPolicy converts entries whose ages were measured some time ago.
func forPolicy(entries []trash.Entry, ago time.Duration) (out []cluster.TrashEntry) {
	for _, e := range entries {
		out = append(out, cluster.TrashEntry{Age: e.Age + ago, Bytes: e.Bytes})
	}
	return out
}

// trashes holds this node's state of each volume's trash.
type trashes struct {
	mu  sync.Mutex
	all map[string]*volumeTrash // guarded by mu
}

type volumeTrash struct {
	// polling is held by the goroutine that polls the volume, and which may hang on it.
	polling sync.Mutex
	// Guarded by polling.
	entries       []trash.Entry
	modified      time.Time // of the directory
	changed, read time.Time
	fullSince     time.Time
	lastAvailable int64
	sweep         volumeSweep

	// tending is held while entries are deleted.
	tending sync.Mutex
	ages    trash.Ages // guarded by tending

	// available is the free space plus the size of the trash, in bytes, or 0 if the volume has no trash.
	// Guarded by trashes.mu.
	available int64
}

func (t *trashes) of(volume string) *volumeTrash {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.all[volume] == nil {
		if t.all == nil {
			t.all = map[string]*volumeTrash{}
		}
		t.all[volume] = &volumeTrash{}
	}
	return t.all[volume]
}

// countAsFree counts the space used by each trash as free in the node's report, so that the trash causes no
// warnings.
func (t *trashes) countAsFree(volumes map[string]cluster.LocalVolume) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, v := range volumes {
		if known := t.all[name]; known != nil && v.Size > 0 && known.available > v.Free {
			gain := min(known.available-v.Free, v.Used)
			v.Used, v.Free = v.Used-gain, v.Free+gain
			volumes[name] = v
		}
	}
}

// watchTrash maintains the trash of the volumes until the agent stops.
func (a *Agent) watchTrash() {
	a.catchUp()
	for round := 0; a.sleep(a.Ctx, trashPoll) == nil; round++ {
		tends := map[string]bool{} // for each responsive volume: whether this node manages its trash
		a.DB.View(func(s *pb.State) {
			for name, v := range s.Volumes {
				if state := v.Status[a.ID.NodeID].GetState(); state == "direct" || state == "redirected" {
					tends[name] = cluster.TendsTrash(s, v, a.ID.NodeID)
				}
			}
		})
		a.trash.mu.Lock()
		for name, t := range a.trash.all {
			if !tends[name] {
				t.available = 0
			}
		}
		a.trash.mu.Unlock()
		for name, mine := range tends {
			const othersEvery = 5 // rounds
			if t := a.trash.of(name); (mine || round%othersEvery == 0) && t.polling.TryLock() {
				go func() {
					defer t.polling.Unlock()
					a.pollTrash(name, t, mine)
					if mine {
						a.sweepIncomplete(name, &t.sweep)
					}
				}()
			}
		}
	}
}

// pollTrash cleans a trash if that is due. Otherwise it opens no file, because an open file on a hung volume
// would prevent this process from starting programs.
func (a *Agent) pollTrash(volume string, t *volumeTrash, mine bool) {
	bin, now := a.Bin(volume), a.now()
	info, err := os.Lstat(bin.Path())
	if errors.Is(err, fs.ErrNotExist) {
		t.entries = nil
		a.recordAvailable(t, 0)
	}
	if err != nil {
		return
	}
	size, free, err := bin.Space()
	if err != nil {
		return
	}
	if free >= cluster.RoomToResume {
		t.fullSince = time.Time{}
	} else if t.fullSince.IsZero() {
		t.fullSince = now
	}
	if !mine {
		t.entries, t.read = nil, (time.Time{})
		if !t.fullSince.IsZero() && now.Sub(t.fullSince) >= trashTakeoverDelay {
			a.cleanTrash(volume)
		}
		return
	}
	if !info.ModTime().Equal(t.modified) {
		t.modified, t.changed = info.ModTime(), now
	}
	due := now.Sub(t.changed) < trashSettle || now.Sub(t.read) >= trashRescan
	a.DB.View(func(s *pb.State) {
		missing := cluster.TrashReserve(s.Volumes[volume], size) - free
		expired, evicted := cluster.TrashDue(forPolicy(t.entries, now.Sub(t.read)), cluster.TrashKeep(s), missing)
		due = due || expired+evicted > 0 || missing > 0 && now.Sub(t.read) >= time.Second
	})
	if due {
		t.entries, t.read = a.cleanTrash(volume), now
		if _, free, err = bin.Space(); err != nil {
			return
		}
	}
	a.recordAvailable(t, free)
}

// recordAvailable records the free space plus the size of the trash. The node reports at least that much
// until the next poll, because the trash may gain an entry meanwhile. While the trash has entries, the
// previous measurement stays valid too: an entry that another node is deleting briefly counts neither as
// trash nor as free space.
func (a *Agent) recordAvailable(t *volumeTrash, free int64) {
	available := free
	for _, e := range t.entries {
		available += e.Bytes
	}
	a.trash.mu.Lock()
	defer a.trash.mu.Unlock()
	t.available, t.lastAvailable = max(available, t.lastAvailable), 0
	if len(t.entries) > 0 {
		t.lastAvailable = available
	}
}
