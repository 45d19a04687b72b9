package volume

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"quorate/host/disk"
)

// opened returns a new, open volume.
func opened(t *testing.T) (*Volume, *disk.Memory) {
	t.Helper()
	mem := disk.NewMemory(MinSize, 4096)
	formatted(t, mem)
	v, err := Open(background, mem, 1)
	if err != nil {
		t.Fatal(err)
	}
	return v, mem
}

// reopened opens the volume again, as the next coordinator would.
func reopened(t *testing.T, v *Volume, mem *disk.Memory) *Volume {
	t.Helper()
	if err := v.Sync(background); err != nil {
		t.Fatal(err)
	}
	next, err := Open(background, mem, v.Epoch()+1)
	if err != nil {
		t.Fatal(err)
	}
	return next
}

const (
	aFile = syscall.S_IFREG | 0o644
	aDir  = syscall.S_IFDIR | 0o755
	aLink = syscall.S_IFLNK | 0o777
)

func made(t *testing.T, v *Volume, dir uint64, name string, mode uint32) Inode {
	t.Helper()
	i, err := v.Create(dir, name, New{Mode: mode}, 1)
	if err != nil {
		t.Fatal(err)
	}
	return i
}

// TestNamesAreRefused checks that invalid directory operations return the errno from their manual page, and
// change nothing.
func TestNamesAreRefused(t *testing.T) {
	testRefusals(t, func(v *Volume, dir, file, _, gone Inode) map[string]refusal {
		create := func(dir uint64, name string, n New) error { _, err := v.Create(dir, name, n, 3); return err }
		link := func(ino, dir uint64, name string) error { _, err := v.Link(ino, dir, name, 3); return err }
		return map[string]refusal{
			"create what is there":        {create(RootIno, "f", New{Mode: aFile}), syscall.EEXIST},
			"create in a file":            {create(file.Ino, "x", New{Mode: aFile}), syscall.ENOTDIR},
			"create in what is gone":      {create(gone.Ino, "x", New{Mode: aFile}), syscall.ENOENT},
			"create in what never was":    {create(999, "x", New{Mode: aFile}), syscall.ENOENT},
			"create with no name":         {create(RootIno, "", New{Mode: aFile}), syscall.EINVAL},
			"create with a slash":         {create(RootIno, "a/b", New{Mode: aFile}), syscall.EINVAL},
			"create with too long a name": {create(RootIno, tooLong, New{Mode: aFile}), syscall.ENAMETOOLONG},
			"create too long a symbolic link": {
				create(RootIno, "l", New{Mode: aLink, Target: strings.Repeat("t", maxTarget+1)}), syscall.ENAMETOOLONG,
			},
			"link a directory":                 {link(dir.Ino, RootIno, "l"), syscall.EPERM},
			"link over a name":                 {link(file.Ino, RootIno, "d"), syscall.EEXIST},
			"link into a file":                 {link(file.Ino, file.Ino, "l"), syscall.ENOTDIR},
			"link into what is gone":           {link(file.Ino, gone.Ino, "l"), syscall.ENOENT},
			"link what never was":              {link(999, RootIno, "l"), syscall.ENOENT},
			"link under no name":               {link(file.Ino, RootIno, ".."), syscall.EINVAL},
			"unlink a directory":               {second(v.Unlink(RootIno, "d", 3)), syscall.EISDIR},
			"unlink nothing":                   {second(v.Unlink(RootIno, "no", 3)), syscall.ENOENT},
			"rmdir a file":                     {second(v.Rmdir(RootIno, "f", 3)), syscall.ENOTDIR},
			"rmdir what is not empty":          {second(v.Rmdir(RootIno, "d", 3)), syscall.ENOTEMPTY},
			"rmdir nothing":                    {second(v.Rmdir(RootIno, "no", 3)), syscall.ENOENT},
			"rmdir the directory itself":       {second(v.Rmdir(dir.Ino, ".", 3)), syscall.EINVAL},
			"look a bad name up":               {second(v.Lookup(RootIno, "a/b")), syscall.EINVAL},
			"look up in a file":                {second(v.Lookup(file.Ino, "x")), syscall.ENOTDIR},
			"reap what has a name":             {errorOf(v.Reap(file.Ino)), syscall.EINVAL},
			"reap what never was":              {errorOf(v.Reap(999)), syscall.ENOENT},
			"grow a directory":                 {second(v.Grow(dir.Ino, 1, 3)), syscall.EISDIR},
			"set attributes of what never was": {second(v.SetAttr(999, Change{}, 3)), syscall.ENOENT},
			"list a file":                      {listed(v, file.Ino), syscall.ENOTDIR},
		}
	})
}

func TestRenamesAreRefused(t *testing.T) {
	testRefusals(t, func(v *Volume, dir, file, below, gone Inode) map[string]refusal {
		rename := func(dir uint64, name string, to uint64, newName string, flags uint32) error {
			_, err := v.Rename(dir, name, to, newName, flags, 3)
			return err
		}
		return map[string]refusal{
			"rename nothing":                  {rename(RootIno, "no", RootIno, "x", 0), syscall.ENOENT},
			"rename from a bad name":          {rename(RootIno, "", RootIno, "x", 0), syscall.EINVAL},
			"rename to too long a name":       {rename(RootIno, "f", RootIno, tooLong, 0), syscall.ENAMETOOLONG},
			"rename into a file":              {rename(RootIno, "d", file.Ino, "x", 0), syscall.ENOTDIR},
			"rename into what is gone":        {rename(RootIno, "f", gone.Ino, "x", 0), syscall.ENOENT},
			"rename a directory below itself": {rename(RootIno, "d", below.Ino, "x", 0), syscall.EINVAL},
			"rename over what must not be":    {rename(RootIno, "f", RootIno, "d", RenameNoReplace), syscall.EEXIST},
			"rename a file over a directory":  {rename(RootIno, "f", RootIno, "d", 0), syscall.EISDIR},
			"rename a directory over a file":  {rename(RootIno, "d", RootIno, "f", 0), syscall.ENOTDIR},
			"rename over a full directory":    {rename(RootIno, "d", below.Ino, "x", 0), syscall.EINVAL},
			"exchange with nothing":           {rename(RootIno, "f", RootIno, "no", RenameExchange), syscall.ENOENT},
			"exchange with its own parent":    {rename(dir.Ino, "below", RootIno, "d", RenameExchange), syscall.EINVAL},
			"rename with both flags":          {rename(RootIno, "f", RootIno, "x", RenameNoReplace|RenameExchange), syscall.EINVAL},
			"rename with a flag that is not":  {rename(RootIno, "f", RootIno, "x", 1<<7), syscall.EINVAL},
		}
	})
}

// refusal holds the error that an operation returned, and the expected error.
type refusal struct {
	err  error
	want syscall.Errno
}

var tooLong = strings.Repeat("n", MaxName+1)

// testRefusals runs invalid operations on a volume with a directory d, its child below, a file f, and a
// removed directory gone.
func testRefusals(t *testing.T, try func(v *Volume, dir, file, below, gone Inode) map[string]refusal) {
	t.Helper()
	v, mem := opened(t)
	dir := made(t, v, RootIno, "d", aDir)
	file := made(t, v, RootIno, "f", aFile)
	below := made(t, v, dir.Ino, "below", aDir)
	made(t, v, below.Ino, "x", aFile)
	gone := made(t, v, RootIno, "gone", aDir)
	if _, err := v.Rmdir(RootIno, "gone", 2); err != nil {
		t.Fatal(err)
	}
	before := snapshot(t, v)
	for name, c := range try(v, dir, file, below, gone) {
		if !errors.Is(c.err, c.want) {
			t.Errorf("%s: %v, want %v", name, c.err, c.want)
		}
	}
	if after := snapshot(t, reopened(t, v, mem)); after != before {
		t.Errorf("a refused rename changed the volume:\n%s\nbefore:\n%s", after, before)
	}
}

func second(_ Inode, err error) error    { return err }
func errorOf(_ bool, err error) error    { return err }
func listed(v *Volume, ino uint64) error { _, err := v.ReadDir(ino, "", 1); return err }
func snapshot(t *testing.T, v *Volume) string {
	t.Helper()
	var b strings.Builder
	var walk func(dir uint64, at string)
	walk = func(dir uint64, at string) {
		es, err := v.ReadDir(dir, "", 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range es {
			i, err := v.Stat(e.Ino)
			if err != nil {
				t.Fatal(err)
			}
			fmt.Fprintf(&b, "%s/%s %+v\n", at, e.Name, i)
			if i.IsDir() {
				walk(e.Ino, at+"/"+e.Name)
			}
		}
	}
	walk(RootIno, "")
	return b.String()
}

// TestNamesOfOneInode checks link counts, exchanging renames, symbolic link targets, and ".." of a moved
// directory, also after reopening the volume.
func TestNamesOfOneInode(t *testing.T) {
	v, mem := opened(t)
	dir := made(t, v, RootIno, "d", aDir)
	file := made(t, v, RootIno, "f", aFile)
	sub := made(t, v, dir.Ino, "sub", aDir)
	if i, err := v.Link(file.Ino, dir.Ino, "g", 2); err != nil || i.Nlink != 2 {
		t.Fatalf("Link = %+v, %v; want 2 links", i, err)
	}
	if _, err := v.Create(RootIno, "l", New{Mode: aLink, Target: "d/g"}, 2); err != nil {
		t.Fatal(err)
	}
	if i, err := v.Unlink(RootIno, "f", 3); err != nil || i.Nlink != 1 || len(v.Orphans(10)) != 0 {
		t.Fatalf("Unlink = %+v, %v; want 1 link and no orphans", i, err)
	}
	if _, err := v.Rename(dir.Ino, "sub", RootIno, "moved", 0, 4); err != nil {
		t.Fatal(err)
	}
	if _, err := v.Rename(dir.Ino, "g", RootIno, "l", RenameExchange, 5); err != nil {
		t.Fatal(err)
	}
	mode := uint32(0o600 | syscall.S_IFDIR)
	uid := uint32(7)
	mtime := int64(99)
	if _, err := v.SetAttr(file.Ino, Change{Mode: &mode, UID: &uid, GID: &uid, Atime: &mtime, Mtime: &mtime}, 6); err != nil {
		t.Fatal(err)
	}
	v = reopened(t, v, mem)
	if i, err := v.Lookup(RootIno, "l"); err != nil || i.Ino != file.Ino || i.Mode != syscall.S_IFREG|0o600 || i.UID != 7 || i.GID != 7 ||
		i.Mtime != 99 || i.Ctime != 6 {
		t.Errorf("Lookup of the file = %+v, %v; want inode %d, mode 0600, owner 7:7, Mtime 99 and Ctime 6", i, err, file.Ino)
	}
	if i, err := v.Lookup(dir.Ino, "g"); err != nil || i.Target != "d/g" {
		t.Errorf("Lookup of the symbolic link = %+v, %v; want target d/g", i, err)
	}
	if i, err := v.Lookup(sub.Ino, ".."); err != nil || i.Ino != RootIno {
		t.Errorf("Lookup of .. in the moved directory = %+v, %v; want the root", i, err)
	}
	if i, err := v.Lookup(sub.Ino, "."); err != nil || i.Ino != sub.Ino {
		t.Errorf("Lookup of . in the moved directory = %+v, %v; want inode %d", i, err, sub.Ino)
	}
	if d, err := v.Stat(dir.Ino); err != nil || d.Nlink != 2 {
		t.Errorf("Stat of the previous parent directory = %+v, %v; want 2 links", d, err)
	}
	if _, err := v.Unlink(RootIno, "l", 7); err != nil || !slices.Equal(v.Orphans(10), []uint64{file.Ino}) {
		t.Errorf("after Unlink of the last name, Orphans = %v, error = %v; want only inode %d", v.Orphans(10), err, file.Ino)
	}
	if done, err := v.Reap(file.Ino); !done || err != nil {
		t.Errorf("Reap = %v, %v; want true, nil", done, err)
	}
}

// TestManyNames creates and removes more names than fit in one leaf, across checkpoints. All existing names
// must be found, and the directory must end up empty and the tree small.
func TestManyNames(t *testing.T) {
	v, mem := opened(t)
	const n = 3000
	name := func(i int) string { return fmt.Sprintf("%d-%s", i*7919%n, strings.Repeat("x", i%60)) }
	for i := range n {
		made(t, v, RootIno, name(i), aFile)
		if v.NeedCheckpoint() {
			if err := v.Checkpoint(background); err != nil {
				t.Fatal(err)
			}
		}
		if i%500 == 0 {
			if err := v.Sync(background); err != nil {
				t.Fatal(err)
			}
		}
	}
	v = reopened(t, v, mem)
	grown := len(v.tree.leaves)
	for after, seen := "", 0; ; {
		es, err := v.ReadDir(RootIno, after, 100)
		if err != nil {
			t.Fatal(err)
		}
		if len(es) == 0 {
			if seen != n {
				t.Fatalf("%d names, want %d", seen, n)
			}
			break
		}
		seen, after = seen+len(es), es[len(es)-1].Name
	}
	for i := range n {
		if _, err := v.Unlink(RootIno, name(i), 2); err != nil {
			t.Fatal(err)
		}
		for _, ino := range v.Orphans(10) {
			if done, err := v.Reap(ino); !done || err != nil {
				t.Fatalf("Reap(%d) = %v, %v; want true, nil", ino, done, err)
			}
		}
		if v.NeedCheckpoint() || i%500 == 0 {
			if err := v.Sync(background); err != nil {
				t.Fatal(err)
			}
			if err := v.Checkpoint(background); err != nil {
				t.Fatal(err)
			}
		}
	}
	v = reopened(t, v, mem)
	if es, err := v.ReadDir(RootIno, "", 10); err != nil || len(es) != 0 {
		t.Errorf("ReadDir after removing all names = %v, %v; want none", es, err)
	}
	if len(v.tree.leaves) > 4 || grown < 10 {
		t.Errorf("the tree has %d leaves after it grew to %d, want at most 4 after at least 10", len(v.tree.leaves), grown)
	}
	if u := v.Usage(); u.Used > 64*BlockSize {
		t.Errorf("the emptied volume uses %d bytes, want at most 64 blocks", u.Used)
	}
}

// TestSessionsAndResultsOutliveTheirCoordinator checks that the next coordinator finds the sessions and the
// stored results, so that it does not execute a request twice.
func TestSessionsAndResultsOutliveTheirCoordinator(t *testing.T) {
	v, mem := opened(t)
	v.PutSession(Session{Node: 2, Incarnation: 20})
	v.PutSession(Session{Node: 1, Incarnation: 10})
	i := made(t, v, RootIno, "f", aFile)
	v.Record(20, 5, i.Ino)
	v.Record(20, 6, 0)
	v.Record(10, 5, 77)
	v = reopened(t, v, mem)
	if got := v.Sessions(); !slices.Equal(got, []Session{{1, 10}, {2, 20}}) {
		t.Errorf("Sessions after reopening = %v, want [{1 10} {2 20}]", got)
	}
	if ino, ok := v.Result(20, 5); !ok || ino != i.Ino {
		t.Errorf("Result(20, 5) after reopening = %d, %v; want %d, true", ino, ok, i.Ino)
	}
	v.Forget(20, 6)
	if _, ok := v.Result(20, 5); ok {
		t.Error("Result(20, 5) is still present after Forget(20, 6)")
	}
	if _, ok := v.Result(20, 6); !ok {
		t.Error("Result(20, 6) is missing after Forget(20, 6), want it kept")
	}
	v.DropSession(Session{Node: 2, Incarnation: 20})
	v = reopened(t, v, mem)
	if _, ok := v.Result(20, 6); ok || len(v.Sessions()) != 1 {
		t.Errorf("Sessions after DropSession = %v, want one, and no result of the dropped session", v.Sessions())
	}
	if ino, ok := v.Result(10, 5); !ok || ino != 77 {
		t.Errorf("Result(10, 5) after another node's DropSession = %d, %v; want 77, true", ino, ok)
	}
}

func TestFormatRefusesNonsense(t *testing.T) {
	mem := disk.NewMemory(MinSize, 4096)
	for name, o := range map[string]FormatOptions{
		"no identity":      {Name: "v"},
		"no name":          {UUID: UUID{1}},
		"too long a name":  {UUID: UUID{1}, Name: strings.Repeat("n", maxText+1)},
		"too long cluster": {UUID: UUID{1}, Name: "v", Cluster: strings.Repeat("n", maxText+1)},
	} {
		if _, err := Format(background, mem, o); err == nil {
			t.Errorf("%s: Format succeeded, want an error", name)
		}
	}
	if _, err := Format(background, disk.NewMemory(1<<20, 4096), FormatOptions{UUID: UUID{1}, Name: "v"}); err == nil {
		t.Error("Format of a LUN that is too small succeeded, want an error")
	}
	formatted(t, mem)
	v, err := Open(background, mem, 1)
	if err != nil {
		t.Fatal(err)
	}
	if l := v.Label(); l.Name != "Volume1" || l.Cluster != "c" || l.UUID != (UUID{1}) {
		t.Errorf("Label() = %+v, want the name, cluster and UUID that were formatted", l)
	}
	what, err := Foreign(background, mem)
	if err != nil || what != `the volume "Volume1" of cluster "c"` {
		t.Errorf("Foreign = %q, %v; want the names of the volume and its cluster", what, err)
	}
}
