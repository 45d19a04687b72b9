package guestfs

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"quorate/test/kit/skip"
)

func readAll(t testing.TB, d Disks, drive string) (written, map[string]Entry) {
	t.Helper()
	sums, entries := map[string]hash.Hash{}, map[string]Entry{}
	must(t, d.Read(t.Context(), drive, func(e Entry) (io.Writer, error) {
		name, sum := strings.TrimPrefix(e.Path, drive+"/"), sha256.New()
		entries[name] = e
		if !e.IsFolder && e.Obstacle == "" {
			sums[name] = sum
		}
		return sum, nil
	}))
	all := written{}
	for name, sum := range sums {
		all[name] = [32]byte(sum.Sum(nil))
	}
	return all, entries
}

func comeBackIdentical(t *testing.T, count int) {
	for system, maker := range makers {
		t.Run(system, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			want := maker(t, dir, count)
			got, entries := readAll(t, diskAt(t, dir+"/drive"), "d")
			for name, sum := range want {
				if e := entries[name]; got[name] != sum || !e.Modified.Equal(modified) {
					t.Fatalf("%s differs: %+v", name, e)
				}
			}
			if len(got) != count || entries["d"].System != system {
				t.Errorf("got %d files on %q, want %d", len(got), entries["d"].System, count)
			}
			compared := 0
			for line := range strings.Lines(shell(t, dir, "fls -Frpu drive")) {
				inode, name, _ := strings.Cut(strings.TrimSpace(line[4:]), ":\t")
				if _, is := got[name]; is && compared < 40 {
					compared++
					if sha256.Sum256([]byte(shell(t, dir, "icat drive "+inode))) != got[name] {
						t.Errorf("The Sleuth Kit reads %s differently", name)
					}
				}
			}
			if compared == 0 {
				t.Error("The Sleuth Kit lists none of the files")
			}
		})
	}
}

func TestFilesComeBackIdentical(t *testing.T) { comeBackIdentical(t, 300) }

func TestTenThousandFilesComeBackIdentical(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	comeBackIdentical(t, 10_000)
}

func TestNTFSWithItsRarerFiles(t *testing.T) {
	dir := t.TempDir()
	mount, unmount := mountNTFS(t, dir, "200M")
	// Each block that a hole follows is an extent, and 200 of these fill a record.
	var scattered []byte
	f, err := os.Create(mount + "/scattered 😀")
	must(t, err)
	for i := range 6000 {
		block := bytes.Repeat([]byte{byte(i), byte(i >> 8), 1, 2}, 1024)
		_, err := f.WriteAt(block, int64(i)*8192+4096)
		must(t, err)
		scattered = append(append(scattered, make([]byte, 4096)...), block...)
	}
	must(t, f.Close())
	shell(t, mount, "mkdir many; cd many; seq 900 | xargs touch; seq 2 900 | xargs rm; cd ..; echo one >a; ln a hard; echo two >A; "+
		"echo data >dedup; mkdir junction; seq 3000000 >top0/text")
	must(t, unix.Setxattr(mount+"/dedup", "system.ntfs_reparse_data", []byte{0x13, 0, 0, 0x80, 4, 0, 0, 0, 0, 0, 0, 0}, 0))
	must(t, unix.Setxattr(mount+"/junction", "system.ntfs_reparse_data", []byte{0x34, 0, 0, 0xa0, 4, 0, 0, 0, 0, 0, 0, 0}, 0))
	text := shell(t, mount, "cat top0/text")
	unmount()

	d := diskAt(t, dir+"/drive")
	got, entries := readAll(t, d, "d")
	for name, want := range map[string]string{
		"scattered 😀": string(scattered), "top0/text": text, "hard": "one\n", "A": "two\n",
		"many/1": "",
	} {
		if got[name] != sha256.Sum256([]byte(want)) {
			t.Errorf("%s differs: %+v", name, entries[name])
		}
	}
	if len(got) != 6 || entries["dedup"].Obstacle != "deduplicated" || entries["junction"].Obstacle != link {
		t.Errorf("want six files, a deduplicated one and a link, got %+v", entries)
	}
	var out bytes.Buffer
	leftOut, err := d.Zip(t.Context(), "d", &out)
	must(t, err)
	archive, err := zip.NewReader(bytes.NewReader(out.Bytes()), int64(out.Len()))
	must(t, err)
	names := map[string]bool{}
	for _, f := range archive.File {
		names[strings.ToLower(f.Name)] = true
	}
	if leftOut != 2 || len(names) != len(archive.File) || !names[strings.ToLower(LeftOutFile)] || !names["d/many/1"] {
		t.Errorf("the archive leaves out %d entries and has %v, want 2, and names that differ on Windows", leftOut, names)
	}
}

func TestPartitionsAndWhatIsOnThem(t *testing.T) {
	dir := t.TempDir()
	files := makers["NTFS"](t, dir, 20)
	for label, table := range map[string]string{
		"dos": ",10M\n,1M\n,1M,42\n,,5\n,1M\n,10M", "gpt": ",10M\n,1M\n,1M,AF9B60A0-1431-4F62-BC68-3311714A69AD\n,1M\n,1M\n,10M",
	} {
		shell(t, dir, "rm -f disk; truncate -s 40M disk; echo '"+table+"' | sfdisk -q --label "+label+` disk
			put() { dd of=disk conv=notrunc seek=$(partx -gn $1 -o START disk | xargs); }
			put 1 <drive; put 6 <drive; printf '...-FVE-FS-' | put 2; printf '%512sLABELONE' '' | put 5`)
		d := diskAt(t, dir+"/disk")
		drives, _, err := d.List(t.Context(), "", 0, 100)
		must(t, err)
		var got string
		for _, e := range drives {
			got += fmt.Sprintf("%s %s%s,", e.Path, e.System, e.Obstacle)
		}
		if want := "d-1 NTFS,d-2 BitLocker,d-3 dynamic disk,d-5 LVM,d-6 NTFS,"; strings.Replace(got, "d-4 "+unknownSystem+",", "", 1) != want {
			t.Errorf("%s: the drives are %s, want %s", label, got, want)
		}
		for name := range files {
			if e, err := d.Stat(t.Context(), `D-6\`+strings.ToUpper(strings.ReplaceAll(name, "/", `\`))); err != nil || e.Path != "d-6/"+name {
				t.Errorf("%s: a path as typed on Windows gives %+v, %v, want %s", label, e, err, name)
			}
			break
		}
		found, _, err := d.Find(t.Context(), "", "* 7.DAT", 100, time.Minute)
		if err != nil || len(found) != 5 || !strings.HasSuffix(found[0].Path, " 7.dat") || !strings.HasSuffix(found[4].Path, " 7.dat") {
			t.Errorf("%s: Find = %+v, %v, want two files, and the three drives that it cannot search", label, found, err)
		}
		if _, err := d.Stat(t.Context(), "d-2/Users"); fmt.Sprint(err) != "d-2: BitLocker" {
			t.Errorf("%s: a path on BitLocker gives %v", label, err)
		}
		if _, err := d.Stat(t.Context(), "d-1/none"); !errors.Is(err, ErrNotFound) {
			t.Errorf("%s: a missing path gives %v", label, err)
		}
	}
}

// TestFATFileDoesNotGetTheContentOfAnother has names that are stored only in a code page of DOS.
func TestFATFileDoesNotGetTheContentOfAnother(t *testing.T) {
	dir := t.TempDir()
	shell(t, dir, "mkdir tree; echo one >tree/ä.txt; echo two >tree/ö.txt; mkfs.fat -C drive 2000; mcopy -i drive tree/* ::")
	var content bytes.Buffer
	leftOut := 0
	must(t, diskAt(t, dir+"/drive").Read(t.Context(), "d", func(e Entry) (io.Writer, error) {
		if e.Obstacle != "" {
			leftOut++
		}
		return &content, nil
	}))
	if got := content.String(); got != "one\ntwo\n" && (got != "" || leftOut != 2) {
		t.Errorf("the files have %q and %d are left out, want the content of each, or both left out", got, leftOut)
	}
}

func TestExt4WithSmallInodesIsNotCalledDamaged(t *testing.T) {
	dir := t.TempDir()
	shell(t, dir, "mkfs.ext4 -qI 128 drive 8M")
	if _, _, err := diskAt(t, dir+"/drive").List(t.Context(), "d", 0, 10); fmt.Sprint(err) != "d: ext4 with inodes of 128 bytes" {
		t.Errorf("List = %v, want the size of the inodes as the obstacle", err)
	}
}

// TestJournalIsReplayedAsByE2fsck logs three transactions, and a fourth without a commit.
func TestJournalIsReplayedAsByE2fsck(t *testing.T) {
	for features, open := range map[string]string{"64bit,metadata_csum": "jo -c", "^64bit,^metadata_csum,uninit_bg": "jo"} {
		dir := t.TempDir()
		shell(t, dir, `mkdir tree; for f in a b c d; do yes old | head -c 4096 >tree/$f; done; ln -s a tree/link
			mkfs.ext4 -qb 4096 -O `+features+` -d tree drive 32M
			at() { debugfs -R "bmap $1 0" drive 2>/dev/null; }
			yes new | head -c 8192 >new; (printf '\300\073\071\230'; cat new) >magic
			printf '%s\n' '`+open+`' "jw -b $(at a),$(at b) new" "jw -b $(at d) magic" "jw -r $(at b)" "jw -b $(at c) -c new" jc |
				debugfs -wf - drive
			cp drive checked; e2fsck -y -E journal_only checked`)
		got, entries := readAll(t, diskAt(t, dir+"/drive"), "d")
		want, _ := readAll(t, diskAt(t, dir+"/checked"), "d")
		if fmt.Sprint(got) != fmt.Sprint(want) || got["a"] == got["b"] || got["b"] != got["c"] || got["d"] == got["c"] ||
			entries["link"].Obstacle != link {
			t.Errorf("%s: the files are %x, want %x, with new content in a and d", features, got, want)
		}
	}
}

type failingDisk struct{ io.ReaderAt }

func (d failingDisk) ReadAt(b []byte, offset int64) (int, error) {
	if offset > 1<<20 {
		return 0, unix.EIO
	}
	return d.ReaderAt.ReadAt(b, offset)
}

func TestErrorOfTheDiskEndsTheRequest(t *testing.T) {
	dir := t.TempDir()
	makers["NTFS"](t, dir, 50)
	d := diskAt(t, dir+"/drive")
	d[0].Content = failingDisk{d[0].Content}
	if _, err := d.Zip(t.Context(), "d", io.Discard); !errors.Is(err, unix.EIO) {
		t.Errorf("Zip = %v, want the error of the disk", err)
	}
}

func TestConfinedProcess(t *testing.T) {
	if os.Getenv("CONFINE") == "" {
		cmd := exec.Command(os.Args[0], "-test.run=^TestConfinedProcess$")
		cmd.Env = append(os.Environ(), "CONFINE=1")
		if out, err := cmd.CombinedOutput(); err != nil || !bytes.Contains(out, []byte("PASS")) {
			t.Fatalf("%v: %s", err, out)
		}
		return
	}
	must(t, confine())
	_, open := os.Open(os.DevNull)
	_, listen := net.Listen("tcp", "127.0.0.1:0")
	_, memory := unix.Mmap(-1, 0, maxMemory, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	for what, err := range map[string]error{
		"a file": open, "a socket": listen, "memory": memory, "a program": exec.Command("/bin/true").Run(), "root": unix.Setuid(0),
	} {
		if err == nil {
			t.Errorf("the process has got %s", what)
		}
	}
}

type limitedWriter struct{ left *int }

func (w limitedWriter) Write(b []byte) (int, error) {
	if *w.left -= len(b); *w.left < 0 {
		return 0, io.ErrShortWrite
	}
	return len(b), nil
}

// recordingDisk notes the parts of a disk that are not zero and that a listing reads.
type recordingDisk struct {
	io.ReaderAt
	places []int64
}

func (d *recordingDisk) ReadAt(b []byte, offset int64) (int, error) {
	n, err := d.ReaderAt.ReadAt(b, offset)
	for at := 0; at+8 <= n; at += 8 {
		if le.Uint64(b[at:]) != 0 {
			d.places = append(d.places, offset+int64(at))
		}
	}
	return n, err
}

// damageable is a drive with the places of its metadata.
type damageable struct {
	content []byte
	places  []int64
}

func damageableDrives(t testing.TB) (all []damageable) {
	for _, system := range []string{"NTFS", "ext4", "FAT"} {
		dir := t.TempDir()
		makers[system](t, dir, 25)
		d := diskAt(t, dir+"/drive")
		recorder := &recordingDisk{ReaderAt: d[0].Content}
		d[0].Content = recorder
		_, _, err := d.Find(t.Context(), "", "*", 100, time.Minute)
		must(t, err)
		content, err := os.ReadFile(dir + "/drive")
		must(t, err)
		all = append(all, damageable{content, recorder.places})
	}
	return all
}

// readDamaged fails unless the request ends by itself, with a result or with one of its own errors.
func (v damageable) readDamaged(t *testing.T, seed uint64) {
	r, content := rand.New(rand.NewPCG(seed, 0)), bytes.Clone(v.content)
	for range 1 << r.IntN(9) {
		content[v.places[r.IntN(len(v.places))]+r.Int64N(8)] = []byte{0, 1, 0xff, 0x80, byte(r.Uint32())}[r.IntN(5)]
	}
	d := Disks{{Name: "d", Size: int64(len(content)), SectorSize: 512, Content: bytes.NewReader(content)}}
	ctx, cancel := context.WithTimeout(t.Context(), 2*stallLimit)
	defer cancel()
	left := 64 << 20
	err := d.Read(ctx, "", func(e Entry) (io.Writer, error) {
		if e.Path != "" && (path.Clean(e.Path) != e.Path || strings.HasPrefix(e.Path, "..")) {
			t.Errorf("seed %d: the path %q is not clean", seed, e.Path)
		}
		_, err := limitedWriter{&left}.Write(make([]byte, 4096))
		return limitedWriter{&left}, err
	})
	if _, isObstacle := errors.AsType[*ObstacleError](err); err != nil && !isObstacle && !errors.Is(err, io.ErrShortWrite) &&
		!errors.Is(err, ErrStalled) {
		t.Errorf("seed %d: %v", seed, err)
	}
}

func TestDamagedDrives(t *testing.T) {
	for _, v := range damageableDrives(t) {
		for seed := range uint64(25) {
			v.readDamaged(t, seed)
		}
	}
}

func FuzzDamagedDrives(f *testing.F) {
	drives := damageableDrives(f)
	f.Add(uint64(100))
	f.Fuzz(func(t *testing.T, seed uint64) { drives[seed%3].readDamaged(t, seed) })
}

// BenchmarkFolderAmongAMillionFiles opens a folder of 1,000 files on NTFS, beside ntfs-3g's ntfsls. Making the drive takes minutes.
func BenchmarkFolderAmongAMillionFiles(b *testing.B) {
	dir := b.TempDir()
	mount, unmount := mountNTFS(b, dir, "4G")
	for i := range 1_000_000 {
		folder := fmt.Sprintf("%s/%d/%d", mount, i/100_000, i/1000)
		if i%1000 == 0 {
			must(b, os.MkdirAll(folder, 0o755))
		}
		must(b, unix.Mknod(fmt.Sprintf("%s/document %d.txt", folder, i), unix.S_IFREG|0o644, 0))
	}
	unmount()
	b.Run("quorate", func(b *testing.B) {
		d := diskAt(b, dir+"/drive")
		for b.Loop() {
			if entries, _, err := d.List(b.Context(), "d/7/777", 0, 1000); err != nil || len(entries) != 1000 {
				b.Fatal(len(entries), err)
			}
		}
		b.ReportMetric(float64(d[0].Content.(*countingFile).read.Load())/float64(b.N)/(1<<20), "MiB-read/op")
	})
	b.Run("ntfsls", func(b *testing.B) {
		for b.Loop() {
			shell(b, dir, "ntfsls -l -p /7/777 drive")
		}
	})
	b.Run("search", func(b *testing.B) {
		for d := diskAt(b, dir+"/drive"); b.Loop(); {
			if entries, _, err := d.Find(b.Context(), "d", "document 999999", 10, time.Minute); err != nil || len(entries) != 1 {
				b.Fatal(len(entries), err)
			}
		}
	})
}
