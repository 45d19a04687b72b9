package vm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
	"golang.org/x/sys/unix"

	"quorate/host/files/beneath"
	"quorate/internal/catalog"
	"quorate/internal/input/edited"
	"quorate/resources/vm/hostfile"
	"quorate/resources/vm/swtpm"
)

// Clone describes a VM that is copied from another VM.
type Clone struct {
	// From is the directory of the stopped source VM, and To that of the clone.
	From, To string
	// Seed writes the clone's cloud-init ISO image. old is the path of the source's image, or empty if it has
	// none. If Seed is nil, no image is written.
	Seed func(path, old string, s Settings) error
	// Answers writes the CD with an answer file for Windows, which takes the place of the source's CD. It may be nil.
	Answers func(path string, s Settings) error
	// Copied is called with the progress, in bytes.
	Copied func(done, total int64)
	// Flatten writes each disk of a VM with checkpoints to the clone's directory as a single file.
	Flatten func(ctx context.Context, folder string, copied func(done, total int64)) error
	// FlattenAnnexed is called before Flatten, for the disks on other volumes. targets has the new file for each of them.
	FlattenAnnexed func(ctx context.Context, targets map[string]string, copied func(done, total int64)) error
	// Keeps reports whether the copy of a disk on another volume can be on that volume too. Otherwise, or if Keeps is nil, the copy is
	// in the clone's directory.
	Keeps func(volume string) bool
	// Frozen means that Flatten writes the disks and the TPM of a checkpoint, so that the source VM may keep
	// running.
	Frozen bool
	// Disconnect pulls the cables of the clone's NICs.
	Disconnect bool
	// Tags replaces the source's tags, unless it is nil.
	Tags []string
	// CheckFiles is Host.CheckFiles. If it is nil, the clone may name every file that the source's settings name.
	CheckFiles func(folder string, s Settings) error
	// Finish, if not nil, is called with the complete directory before that gets its name. After an error no VM is created.
	Finish func(folder string, s Settings) error
}

// AnswerFile is the name of the CD from which Windows Setup configures a clone. It has passwords, so no copy of the VM gets it,
// and it is deleted after its use. So it must not be a name that users give their own files.
const AnswerFile = "quorate-unattend.iso"

// Seeded reports whether the VM has a cloud-init ISO image that Create generated.
func (s Settings) Seeded() bool { return s.ISO == seedFile || s.Drivers == seedFile }

// Make copies the VM's disks, settings, firmware variables and TPM. The clone gets its own UUID and MAC
// addresses, and appears atomically, as with Create. The source VM cannot start meanwhile.
func (c Clone) Make(ctx context.Context) (Settings, error) {
	old, text, err := c.settings()
	if err != nil {
		return Settings{}, catalog.WithCause.Err(ErrSpec, err)
	}
	s, err := parseIn(c.To, text)
	if err != nil {
		return Settings{}, catalog.WithCause.Err(ErrSpec, err)
	}
	home, err := NewHome(old, c.From, c.To, 0, false)
	if err != nil {
		return Settings{}, catalog.WithCause.Err(ErrSpec, err)
	}
	if c.CheckFiles != nil {
		if err := c.CheckFiles(c.From, old); err != nil {
			return Settings{}, catalog.WithCause.Err(ErrSpec, err)
		}
	}
	if _, err := os.Lstat(c.To); err == nil {
		return Settings{}, catalog.DirectoryNameTaken.Err(ErrExists, c.To)
	}
	if !c.Frozen {
		unlock, err := preventStart(c.From, old)
		if err != nil {
			return Settings{}, err
		}
		defer unlock()
	}
	volumeRoot := filepath.Dir(c.To)
	sweep(volumeRoot)
	tmp, end, err := beginCreate(volumeRoot, s.Name)
	if err != nil {
		return Settings{}, err
	}
	defer end() //nolint:errcheck // nothing was written
	home.to = tmp
	annexes := newAnnexes{}
	err = c.fill(ctx, home, annexes, old, s, text)
	if err == nil && c.Finish != nil {
		err = c.Finish(tmp, s)
	}
	if err == nil {
		err = annexes.publish()
	}
	if err == nil {
		err = publish(tmp, c.To)
	}
	annexes.end(err == nil)
	if err != nil {
		return Settings{}, errors.Join(err, removeIncomplete(tmp))
	}
	if err := os.Remove(filepath.Join(c.To, makingLock)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Settings{}, fmt.Errorf("vm: %s was created: %w", s.Name, err)
	}
	return s, syncPath(volumeRoot)
}

// settings returns the source's settings, and the text of the clone's settings with the comments preserved.
func (c Clone) settings() (old Settings, text []byte, err error) {
	if text, err = ReadSettings(c.From); err != nil { // once, so that what is checked is what is copied
		return old, nil, fmt.Errorf("vm: %s has no VM settings: %w", c.From, err)
	}
	if old, err = parseIn(c.From, text); err != nil {
		return old, nil, fmt.Errorf("vm: %s: %w", SettingsPath(c.From), err)
	}
	beside := Place{Settings: old, Folder: c.From}.DisksElsewhere()
	if beside = slices.DeleteFunc(beside, func(path string) bool { return IsAnnexed(c.From, path) }); len(beside) > 0 {
		return old, nil, catalog.DiskOutsideNotClonable.Err(old.Name, beside[0])
	}
	doc, err := edited.Document(text, Settings{})
	if err != nil {
		return old, nil, err
	}
	renew(doc.Content[0], filepath.Base(c.To))
	if err := renewSerials(doc.Content[0]); err != nil {
		return old, nil, err
	}
	setField(doc.Content[0], "template", "")
	if c.Disconnect {
		disconnectCards(doc.Content[0])
	}
	if c.Tags != nil {
		var key, list yaml.Node
		key.SetString("tags")
		if err := list.Encode(c.Tags); err != nil {
			return old, nil, err
		}
		setField(doc.Content[0], "tags", "")
		doc.Content[0].Content = append(doc.Content[0].Content, &key, &list)
	}
	if err := c.relocateDisks(old, doc.Content[0]); err != nil {
		return old, nil, err
	}
	if c.Answers != nil {
		setField(doc.Content[0], "iso", AnswerFile)
	} else if old.ISO == AnswerFile {
		setField(doc.Content[0], "iso", "")
	}
	switch {
	case c.Seed != nil && !old.Seeded() && old.ISO != "" && old.Drivers != "":
		return old, nil, catalog.NoDriveForCloudInit.Err()
	case c.Seed != nil && !old.Seeded() && old.ISO != "":
		setField(doc.Content[0], "drivers", seedFile)
	case c.Seed != nil && !old.Seeded():
		setField(doc.Content[0], "iso", seedFile)
	}
	text, err = yaml.Marshal(doc)
	return old, text, err
}

func disconnectCards(fields *yaml.Node) {
	for i := 0; i+1 < len(fields.Content); i += 2 {
		if fields.Content[i].Value == "networks" {
			list := fields.Content[i+1]
			for _, card := range cmp.Or(list.Alias, list).Content {
				setField(cmp.Or(card.Alias, card), "disconnected", "true")
			}
		}
	}
}

// fill copies everything to the clone's directory, durably.
func (c Clone) fill(ctx context.Context, home *Home, annexes newAnnexes, old, s Settings, text []byte) error {
	if err := home.checkFreeSpace(); err != nil {
		return err
	}
	skip, err := Place{Settings: old, Folder: c.From}.notCloned()
	if err != nil {
		return err
	}
	overlays, err := OverlaysIn(c.From)
	if err != nil || len(overlays) > 0 != (c.Flatten != nil) {
		return cmp.Or(err, fmt.Errorf("vm: the checkpoints of %s have just changed: try again", old.Name))
	}
	for disk := range overlays {
		skip[filepath.Clean(disk)] = true
	}
	skip[CheckpointFolder], skip[swtpm.Folder] = true, c.Frozen
	var done, total int64
	err = home.walk(skip, func(_, _ string, d fs.DirEntry) error {
		info, err := d.Info()
		if err == nil && info.Mode().IsRegular() {
			total += info.Size()
		}
		return err
	})
	if err != nil {
		return err
	}
	targets, err := c.annexedTargets(old, s, home.to, annexes)
	if err != nil {
		return err
	}
	for path := range targets {
		if info, err := os.Stat(path); err == nil && c.Flatten == nil {
			total += info.Size()
		}
	}
	home.Copied = func(n int64) {
		done += n
		if c.Copied != nil {
			c.Copied(done, total)
		}
	}
	tree := home.tree(home.to)
	tree.Skip = func(rel string, _ fs.DirEntry) bool { return skip[rel] }
	if _, err := tree.Update(ctx); err != nil {
		return wrapped(err)
	}
	if err := c.copyAnnexed(ctx, targets, home.Copied); err != nil {
		return err
	}
	if c.Flatten != nil {
		if err := c.Flatten(ctx, home.to, c.Copied); err != nil {
			return err
		}
	}
	if err := beneath.WriteNew(home.to, s.Name+".yaml", text, 0o640); err != nil {
		return fmt.Errorf("vm: settings of %s: %w", s.Name, err)
	}
	if c.Seed != nil {
		if err := c.writeSeed(home.to, old, s); err != nil {
			return err
		}
	}
	if c.Answers != nil {
		if err := c.Answers(filepath.Join(home.to, AnswerFile), s); err != nil {
			return err
		}
	}
	if err := os.Chmod(home.to, 0o750); err != nil {
		return fmt.Errorf("vm: directory of %s: %w", s.Name, err)
	}
	return syncTree(home.to)
}

// writeSeed calls Seed for the clone in dir.
func (c Clone) writeSeed(dir string, old, s Settings) error {
	path := filepath.Join(dir, seedFile)
	if !old.Seeded() {
		return c.Seed(path, "", s)
	}
	before, err := beneath.Open(c.From, seedFile, os.O_RDONLY, 0) // a link could lead to the passwords of another VM
	if err != nil {
		return err
	}
	defer before.Close()
	return c.Seed(path, beneath.Path(before), s)
}

// notCloned returns the entries of a VM's directory that are not copied to a clone: foreign files, the
// settings, the cloud-init image, and saved states.
func (p Place) notCloned() (map[string]bool, error) {
	foreign, err := p.Foreign()
	if err != nil {
		return nil, err
	}
	skip := map[string]bool{filepath.Base(SettingsPath(p.Folder)): true, seedFile: true, AnswerFile: true, moveMark: true, makingLock: true}
	for _, name := range foreign {
		skip[strings.TrimSuffix(name, "/")] = true
	}
	for _, path := range p.Bases() {
		if rel, err := filepath.Rel(p.Folder, path); err == nil && filepath.IsLocal(rel) {
			top, _, _ := strings.Cut(rel, "/")
			delete(skip, top)
		}
	}
	states, err := filepath.Glob(filepath.Join(p.Folder, "saved-*"+stateSuffix))
	for _, path := range states {
		skip[filepath.Base(path)] = true
	}
	return skip, err
}

// walk visits everything in the old directory, except the top-level entries in skip.
func (h *Home) walk(skip map[string]bool, visit func(path, rel string, d fs.DirEntry) error) error {
	return filepath.WalkDir(h.from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return fmt.Errorf("vm: read the directory of %s: %w", h.settings.Name, err)
		}
		rel, err := filepath.Rel(h.from, path)
		switch {
		case err != nil || rel == ".":
			return err
		case skip[rel] && d.IsDir():
			return fs.SkipDir
		case skip[rel]:
			return nil
		}
		return visit(path, rel, d)
	})
}

// QEMU locks single bytes of a disk: byte lockUses+n if it uses permission n, and byte lockForbids+n if it
// denies that permission to other processes (block/file-posix.c of QEMU).
const (
	lockUses    = 100
	lockForbids = 200
	lockWrite   = 1 // BLK_PERM_WRITE
)

// preventStart keeps a VM from starting on any node until unlock is called. It returns ErrLocked if the VM is
// running.
func preventStart(folder string, s Settings) (unlock func(), err error) {
	if s.Overlays, err = OverlaysIn(folder); err != nil {
		return nil, err
	}
	var open []*os.File
	for _, d := range s.Disks {
		f, err := beneath.Peek(resolve(folder, s.top(d).path))
		if err != nil {
			hostfile.CloseAll(open)
			return nil, fmt.Errorf("vm: %w", err)
		}
		open = append(open, f)
		forbids := unix.Flock_t{Type: unix.F_RDLCK, Start: lockForbids + lockWrite, Len: 1}
		writer := unix.Flock_t{Type: unix.F_WRLCK, Start: lockUses + lockWrite, Len: 1}
		if err = unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &forbids); err == nil {
			err = unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &writer)
		}
		if err == nil && writer.Type != unix.F_UNLCK || slices.Contains([]error{unix.EAGAIN, unix.EACCES}, err) {
			hostfile.CloseAll(open)
			return nil, catalog.WithCause.Err(ErrLocked, f.Name())
		} else if err != nil { // a file system without locks, on which QEMU does not start either
			hostfile.CloseAll(open)
			return nil, fmt.Errorf("vm: lock %s: %w", f.Name(), err)
		}
	}
	return func() { hostfile.CloseAll(open) }, nil
}
