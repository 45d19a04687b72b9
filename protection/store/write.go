package store

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"time"

	"quorate/protection"

	"golang.org/x/sys/unix"
)

// Request describes a new restore point.
type Request struct {
	// Machine and ID name the restore point; see protection.CheckMachine and protection.CheckID.
	Machine, ID string
	// Name is the VM's name, if Machine is a directory from Locate.
	Name string
	// UUID makes Write fail with ErrOtherMachine if the snapshot is of another VM. Empty: any is accepted.
	UUID string
	// Full requests a restore point that depends on no other.
	Full bool
	// FullAfter stores a disk in full again after so many increments; 0: no limit. A target with an
	// Archive needs it, because chains are never merged there.
	FullAfter int
	// Compress stores the blocks compressed with zstd. A chain may have restore points of both kinds.
	Compress bool
	// Labels and HoldUntil are as in protection.Point.
	Labels    map[string]string
	HoldUntil time.Time
	// Recipients are age public keys, any of whose private keys can decrypt the restore point. If empty, it
	// is not encrypted. After a change, the next backup is full.
	Recipients []string
	// BeforePublish, if not nil, is called when all data is durable, just before the restore point becomes
	// visible. An error discards the restore point.
	BeforePublish func(context.Context) error
	Pace
}

// closeTimeout is the timeout for closing a snapshot.
const closeTimeout = time.Minute

// Write stores a restore point atomically. It is based on the VM's newest restore point, as far as that is
// usable. The snapshot is taken only after the target has responded, and is closed before Write returns, even
// if the target hangs.
//
// With ErrExists it returns the existing restore point. If only closing the snapshot failed, it returns the
// new restore point and the error. Of two concurrent Writes for one VM, the earlier fails.
func (s *Store) Write(ctx context.Context, r Request, source protection.Source) (protection.Point, error) {
	encrypt, err := newEncryption(r.Recipients)
	if err := errors.Join(protection.CheckMachine(r.Machine), protection.CheckID(r.ID), err); err != nil {
		return protection.Point{}, err
	}
	d, err := runJob(ctx, s, Pace{}, func(j *job) (*draft, error) { return s.begin(j, r, encrypt) }, (*draft).close)
	if err != nil {
		return s.existing(ctx, r, err)
	}
	snapshot, err := source(ctx, d.base())
	if err != nil {
		go d.close() // the target may hang by now
		return protection.Point{}, err
	}
	point, err := runJob(ctx, s, r.Pace, func(j *job) (protection.Point, error) {
		defer d.close()
		d.job = j
		return d.write(snapshot, r.BeforePublish)
	}, nil)
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	closeErr := snapshot.Close(closing, err == nil)
	if closeErr != nil {
		closeErr = fmt.Errorf("the snapshot was not removed from the VM: %w", closeErr)
	}
	if err != nil {
		point, err = s.existing(ctx, r, err)
	}
	return point, errors.Join(err, closeErr)
}

// existing returns the existing restore point along with ErrExists.
func (s *Store) existing(ctx context.Context, r Request, err error) (p protection.Point, _ error) {
	if errors.Is(err, ErrExists) {
		p, _ = runInVMDir(ctx, s, r.Machine, Pace{}, func(_ *job, d dir) (protection.Point, error) { return d.index(r.ID) })
		if r.UUID != "" && p.UUID != "" && p.UUID != r.UUID {
			return protection.Point{}, fmt.Errorf("%w: %s has its restore point %s", ErrOtherMachine, r.Machine, r.ID)
		}
	}
	return p, err
}

// draft is an unfinished restore point in its own directory.
type draft struct {
	chains
	folder   string
	encrypt  encryption
	compress bool
	point    protection.Point
	parent   protection.Point
	// known has the checksums of the parent's disks that are usable, by name.
	known map[string]sums
}

// begin creates the directory before it chooses the parent, and Remove hides a restore point before it
// discards such directories. So no restore point is published whose parent Remove considered unused.
func (s *Store) begin(j *job, r Request, encrypt encryption) (*draft, error) {
	machine, err := s.createMachine(r.Machine)
	if err != nil {
		return nil, err
	}
	d := &draft{job: j, dir: machine, folder: unfinishedPrefix + rand.Text(), encrypt: encrypt, known: map[string]sums{}}
	d.compress, d.point = r.Compress, protection.Point{
		Format: format, Machine: r.Machine, ID: r.ID, UUID: r.UUID, Name: r.Name, Sequence: 1, Key: encrypt.id(),
		HoldUntil: r.HoldUntil.UTC(), Labels: maps.Clone(r.Labels), Checksums: map[string]string{},
	}
	earlier, err := machine.folders() // list only earlier drafts, or two writers could discard each other's
	if err == nil && slices.Contains(earlier, r.ID) {
		err = d.errExists()
	}
	if err == nil {
		err = machine.Mkdir(d.folder, dirMode)
	}
	if err == nil {
		if lock, err := machine.OpenFile(lockFile, os.O_CREATE, fileMode); err == nil { // a full target may refuse to create the lock file later
			_ = lock.Close()
		}
		err = machine.sweep(j, earlier)
	}
	if err == nil {
		err = d.chooseParent(r)
	}
	if err != nil {
		d.close()
		return nil, err
	}
	return d, nil
}

func (d *draft) errExists() error {
	return fmt.Errorf("%w: %s of %s", ErrExists, d.point.ID, d.point.Machine)
}

func (s *Store) createMachine(name string) (dir, error) {
	target, err := s.open()
	if err != nil {
		return dir{}, err
	}
	defer target.Close()
	if err := target.Mkdir(name, dirMode); err != nil && !errors.Is(err, fs.ErrExist) {
		return dir{}, fmt.Errorf("cannot write to %s: %w", s.o.Dir, err)
	}
	if err := target.sync("."); err != nil {
		return dir{}, err
	}
	return target.machine(name)
}

func (d *draft) chooseParent(r Request) error {
	all, err := d.dir.entries(d.job)
	if err != nil {
		return err
	}
	for _, e := range all {
		d.point.Sequence = max(d.point.Sequence, e.Sequence+1)
		if !e.removed && e.damage == nil && !r.Full {
			d.parent = e.Point
		}
	}
	if d.parent.Key != d.point.Key {
		d.parent = protection.Point{}
	}
	for _, disk := range d.parent.Disks {
		if r.FullAfter > 0 && disk.Increments >= r.FullAfter {
			continue
		}
		known, err := d.usable(disk)
		if err != nil && !errors.Is(err, ErrDamaged) {
			return err
		}
		if err == nil && known != nil {
			d.known[disk.Name] = known
		}
	}
	return nil
}

// usable returns the checksums of a disk of the parent if its files are there and its chain may grow.
func (d *draft) usable(disk protection.PointDisk) (sums, error) {
	links, err := d.links(d.parent, disk)
	if err != nil || len(links) >= maxChain || d.parent.Key != "" && len(links) >= maxEncryptedChain {
		return nil, err
	}
	if slices.ContainsFunc(links, func(l link) bool { return l.point.Damage != "" }) {
		return nil, nil
	}
	images := chains{job: d.job, dir: d.dir}
	defer images.Close()
	if d.parent.Key == "" {
		if _, err := images.images(d.parent.ID, disk.File); err != nil {
			return nil, err
		}
		return d.sums(links)
	}
	for _, l := range links {
		_, head, errHead := images.file(l.name(imageSuffix + headSuffix))
		_, body, errBody := images.file(l.name(imageSuffix + bodySuffix))
		if err := errors.Join(errHead, errBody); err != nil || head+body != l.disk.Stored {
			return nil, err
		}
	}
	return d.sums(links)
}

func (d *draft) base() protection.Base {
	b := protection.Base{Mark: d.parent.Mark, Sizes: map[string]int64{}}
	for _, disk := range d.parent.Disks {
		if d.known[disk.Name] != nil {
			b.Sizes[disk.Name] = disk.Size
		}
	}
	return b
}

// close deletes the directory unless it was published. The next sweep removes any leftovers.
func (d *draft) close() {
	_ = d.Close()
	_ = d.dir.RemoveAll(d.folder)
	_ = d.dir.Close()
}

func (d *draft) write(snapshot protection.Snapshot, approve func(context.Context) error) (protection.Point, error) {
	m := snapshot.Moment()
	d.point.Time = m.Time.UTC()
	d.point.Consistency = m.Consistency
	d.point.Warning = m.Warning
	d.point.Mark = m.Mark
	uuid := cmp.Or(uuidIn(m.Files[settingsFile]), d.point.UUID)
	if d.point.UUID != "" && uuid != d.point.UUID {
		return protection.Point{}, fmt.Errorf("%w: its UUID is %s instead of %s", ErrOtherMachine, uuid, d.point.UUID)
	}
	d.point.UUID = uuid
	plans, err := d.plan(snapshot.Disks())
	if err == nil {
		err = d.writeSmallFiles(m.Files)
	}
	for _, p := range plans {
		if err == nil {
			err = d.writeDisk(p)
		}
	}
	if err == nil {
		err = d.dir.replaceJSON(d.job, path.Join(d.folder, indexFile), d.point)
	}
	if err == nil && approve != nil {
		err = approve(d.job.ctx)
	}
	if err == nil {
		// A rename cannot replace a non-empty directory (rename(2)), so each ID is written only once.
		if err = d.dir.move(d.job, d.folder, d.point.ID); err == nil {
			return d.point, nil
		}
	}
	return protection.Point{}, d.explain(err)
}

// explain reports whether another job has caused an error.
func (d *draft) explain(err error) error {
	folders, listErr := d.dir.folders()
	switch {
	case listErr != nil || !errors.Is(err, fs.ErrExist) && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, unix.ESTALE):
	case slices.Contains(folders, d.point.ID):
		return d.errExists()
	case !slices.Contains(folders, d.folder):
		return fmt.Errorf("%w: %s of %s", ErrSuperseded, d.point.ID, d.point.Machine)
	}
	return err
}

func (d *draft) writeSmallFiles(files map[string][]byte) error {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	d.point.Files = slices.Sorted(maps.Keys(files))
	for _, name := range d.point.Files {
		if !fs.ValidPath(name) || name == "." {
			return fmt.Errorf("%q cannot name a file of a restore point: use a relative path", name)
		}
		if err := w.WriteHeader(&tar.Header{Name: name, Size: int64(len(files[name])), Mode: fileMode, ModTime: d.point.Time}); err != nil {
			return err
		}
		if _, err := w.Write(files[name]); err != nil {
			return err
		}
	}
	if err := w.Close(); err != nil {
		return err
	}
	if archive.Len() > maxSmallFiles {
		return fmt.Errorf("the small files of a restore point have %d bytes; at most %d are allowed", archive.Len(), maxSmallFiles)
	}
	if d.point.Key == "" {
		_, err := d.writeWhole(smallFiles, archive.Bytes())
		return err
	}
	_, err := d.writeWhole(smallFiles+ageSuffix, archive.Bytes())
	if err == nil {
		_, err = d.writeWhole(sumsKeyFile+ageSuffix, d.encrypt.sumsKey)
	}
	return err
}
