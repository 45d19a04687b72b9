// Package trash stores data that commands have discarded on a volume, so that it can be restored.
//
// The node's agent and the API use it. It has no policy: package cluster decides which entries are deleted,
// and when. The volume is the only record of its trash:
//
//	.trash/ID/entry.json  the description of the entry
//	.trash/ID/age         how long it has been kept, in seconds; absent at first
//	.trash/ID/content     the discarded file or directory
//
// An entry exists exactly while it has content. Content is added and removed by a single rename, so a crash
// leaves it intact either in the trash or elsewhere. If several nodes restore or delete an entry at once,
// only one succeeds. Sweep removes the leftovers of interrupted steps.
//
// Caveat: a volume frees the space of a file some time after the file was removed.
package trash

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"time"

	"quorate/host/files/durable"
	"quorate/internal/bounded"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// Dir is the name of the trash directory in the root of a volume. No VM can have that name.
const Dir = ".trash"

const (
	entryFile   = "entry.json"
	contentName = "content"
)

// The kinds of entries.
const (
	// Deleted is the directory of a deleted VM.
	Deleted = "deleted"
	// Replaced is the directory of a VM that a restore has replaced.
	Replaced = "replaced"
	// Disk is the file of a removed disk.
	Disk = "disk"
	// Reverted is a directory with the overlays and the TPM state that a revert has discarded.
	Reverted = "reverted"
	// Damaged is an entry whose description cannot be read.
	Damaged = "damaged"
)

// ErrNoEntry means that an entry does not exist, or not any more.
var ErrNoEntry = errors.New("the entry is not in the trash any more")

var validID = regexp.MustCompile(`^[0-9a-f]{8}$`)

// Entry describes something that was discarded.
type Entry struct {
	ID string `json:"-"`
	// Bytes is the space that the content takes.
	Bytes int64 `json:"-"`
	// Age is a lower bound on how long the entry has been in the trash; see Ages.
	Age  time.Duration `json:"-"`
	Kind string        `json:"kind"`
	Time time.Time     `json:"time"`
	// Machine is the name that the VM had when the entry was created.
	Machine string `json:"machine"`
	UUID    string `json:"uuid,omitempty"`
	// Tenure distinguishes a highly available VM from copies with its UUID, and Tags are the tags that the VM of a disk or of a
	// reverted state had. Entries of earlier versions have neither.
	Tenure int64    `json:"tenure,omitempty"`
	Tags   []string `json:"tags,omitempty"`
	// Group is the database record of a deleted VM that was highly available.
	Group      json.RawMessage `json:"group,omitempty"`
	Disk       DiskInfo        `json:"disk,omitzero"`
	Checkpoint CheckpointInfo  `json:"checkpoint,omitzero"`
	// WithMachine marks a disk that was discarded with its VM, whose own entry is on another volume.
	WithMachine bool `json:"with_machine,omitempty"`
	// ReplacedBy is the task of the restore that has replaced the VM. It is 0 in entries of earlier versions.
	ReplacedBy uint64 `json:"replaced_by,omitempty"`
}

// DiskInfo records how a disk was attached to its VM.
type DiskInfo struct {
	Path   string `json:"path"`
	Format string `json:"format"`
	Bus    string `json:"bus,omitempty"`
	// MaxIOPS and MaxThroughput are its limits.
	MaxIOPS       int64 `json:"max_iops,omitempty"`
	MaxThroughput int64 `json:"max_throughput,omitempty"`
	// NoBackup is set if backups left it out.
	NoBackup bool `json:"no_backup,omitempty"`
	// LogicalSectorSize and PhysicalSectorSize are in bytes, or 0 for the default.
	LogicalSectorSize  int `json:"logical_sector_size,omitempty"`
	PhysicalSectorSize int `json:"physical_sector_size,omitempty"`
}

// CheckpointInfo identifies the checkpoint on which a reverted state is based. The ID alone is not unique: a
// VM that was restored from a backup numbers its checkpoints from 1 again.
type CheckpointInfo struct {
	ID   uint64 `json:"id"`
	AtMS int64  `json:"at_ms"`
	Name string `json:"name"`
}

// String describes the entry for messages.
func (e Entry) String() string { return e.CodedText().String() }

// CodedText is String with its code.
func (e Entry) CodedText() message.Text {
	switch e.Kind {
	case Deleted:
		return catalog.TrashedVM.With(e.Machine)
	case Replaced:
		return catalog.TrashedReplacedVM.With(e.Machine)
	case Disk:
		return catalog.TrashedDisk.With(e.Disk.Path, e.Machine)
	case Reverted:
		return catalog.TrashedState.With(e.Machine)
	}
	return catalog.TrashedUnreadable.With()
}

// IDFor returns the ID for a key. A step that may be repeated after a crash uses it to find its own entry.
func IDFor(key string) string {
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:4])
}

// Bin is the trash of the volume that is mounted at Volume.
type Bin struct{ Volume string }

// Path is the directory of the trash.
func (b Bin) Path() string { return filepath.Join(b.Volume, Dir) }

// Content is the path of an entry's content.
func (b Bin) Content(id string) string { return filepath.Join(b.Path(), id, contentName) }

// check rejects a trash directory that another user created, because root restores VMs from it and deletes
// files in it.
func (b Bin) check() error {
	info, err := os.Lstat(b.Path())
	if err != nil {
		return err
	}
	if !info.IsDir() || int(info.Sys().(*syscall.Stat_t).Uid) != os.Geteuid() {
		return fmt.Errorf("%s is not a directory that belongs to root: give it another name", b.Path())
	}
	return nil
}

// Prepare creates the directory of the trash, unless it exists.
func (b Bin) Prepare() error {
	if err := b.check(); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.Mkdir(b.Path(), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return errors.Join(b.check(), durable.SyncDir(b.Volume))
}

// Put durably adds an entry and returns its ID, which is e.ID or a random one. fill must create the content
// at the given path with a single rename; it may use temporary names in the same directory. If the entry
// already exists, Put does nothing. If Put returns an error and no ID, no entry was created.
func (b Bin) Put(e Entry, fill func(content string) error) (id string, err error) {
	text, err := json.MarshalIndent(e, "", "  ")
	if err = cmp.Or(err, b.Prepare()); err != nil {
		return "", err
	}
	id = cmp.Or(e.ID, IDFor(rand.Text()))
	dir := filepath.Join(b.Path(), id)
	if e.ID != "" {
		if b.Has(id) {
			return id, nil
		}
		if err := os.RemoveAll(dir); err != nil {
			return "", err
		}
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return "", err
	}
	if err = cmp.Or(durable.Write(filepath.Join(dir, entryFile), append(text, '\n'), 0o600), durable.SyncDir(b.Path())); err == nil {
		err = fill(b.Content(id))
	}
	if err != nil {
		if _, absent := os.Lstat(b.Content(id)); errors.Is(absent, fs.ErrNotExist) {
			return "", errors.Join(err, os.RemoveAll(dir))
		}
		return id, err
	}
	return id, durable.SyncDir(dir)
}

// PutWithAge is Put for an entry from another trash, whose time there counts.
func (b Bin) PutWithAge(e Entry, fill func(content string) error) error {
	id, err := b.Put(e, fill)
	if err == nil && e.Age > 0 {
		_ = b.recordAge(id, e.Age) // without it, the entry is kept for longer
	}
	return err
}

// Move returns the fill function for Put that moves a file or a directory of the same volume.
func Move(path string) func(content string) error {
	return func(content string) error {
		if err := durable.Rename(path, content); err != nil {
			return err
		}
		return durable.SyncDir(filepath.Dir(path))
	}
}

// Has reports whether an entry exists.
func (b Bin) Has(id string) bool {
	_, err := os.Lstat(b.Content(id))
	return validID.MatchString(id) && err == nil
}

// names returns the names in the directory of the trash; none if it does not exist.
func (b Bin) names() ([]fs.DirEntry, error) {
	if err := b.check(); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return os.ReadDir(b.Path())
}

// List returns the entries, the oldest first.
func (b Bin) List() ([]Entry, error) {
	names, err := b.names()
	var all []Entry
	for _, name := range names {
		if e, is := b.read(name.Name()); is {
			all = append(all, e)
		}
	}
	slices.SortStableFunc(all, func(x, y Entry) int { return x.Time.Compare(y.Time) })
	return all, err
}

func (b Bin) read(id string) (e Entry, exists bool) {
	dir := filepath.Join(b.Path(), id)
	info, err := os.Lstat(dir)
	if err != nil || !b.Has(id) {
		return e, false
	}
	f, err := os.Open(filepath.Join(dir, entryFile))
	var text []byte
	if err == nil {
		text, err = bounded.Read(f, bounded.Settings)
		_ = f.Close() // nothing was written
	}
	if err != nil || json.Unmarshal(text, &e) != nil || e.Time.IsZero() {
		e = Entry{Kind: Damaged, Time: info.ModTime()}
	}
	e.ID = id
	e.Bytes = SpaceOf(b.Content(id))
	e.Age = b.recordedAge(id)
	return e, b.Has(id)
}
