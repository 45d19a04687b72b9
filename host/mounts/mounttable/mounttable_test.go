package mounttable

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func readTable(t *testing.T, table string) []Mount {
	t.Helper()
	proc := t.TempDir()
	if err := os.Mkdir(filepath.Join(proc, "self"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(proc, "self/mountinfo"), []byte(table), 0o600); err != nil {
		t.Fatal(err)
	}
	mounts, err := ReadAt(proc)
	if err != nil {
		t.Fatalf("ReadAt with the table\n%s: %v", table, err)
	}
	return mounts
}

func TestContainingFindsTheVisibleMount(t *testing.T) {
	mounts := readTable(t, "20 1 8:1 / / rw - ext4 a rw\n21 20 0:1 / /srv rw - nfs4 b rw\n22 20 0:2 / /srv rw - xfs c rw\n"+
		"23 20 0:3 / /srv/deep rw,nosuid shared:7 master:1 - tmpfs d rw\n")
	for path, want := range map[string]string{"/": "ext4", "/srvs": "ext4", "/srv": "xfs", "/srv/x/y": "xfs", "/srv/deep/x": "tmpfs"} {
		if m, ok := Containing(mounts, path); !ok || m.Type != want {
			t.Errorf("Containing(%s) = %+v, %v, want the %s mount", path, m, ok, want)
		}
	}
	if m, ok := Containing(mounts[1:], "/etc"); ok {
		t.Errorf("Containing(/etc) without a root mount = %+v, want none", m)
	}
}

func TestOptionsOfMountAndFileSystemAreMerged(t *testing.T) {
	m := readTable(t, "31 20 0:44 / /mnt ro,relatime - nfs4 nas:/x rw,vers=4.2,hard\n")[0]
	if !m.Has("ro") || !m.Has("hard") || m.Has("soft") || m.Options["vers"] != "4.2" {
		t.Errorf("Options = %v, want ro, hard and vers=4.2, and no soft", m.Options)
	}
}

func TestEveryEntryIsReadAndUnescaped(t *testing.T) {
	r := rand.New(rand.NewPCG(26, 1))
	escape := strings.NewReplacer(" ", `\040`, "\t", `\011`, "\n", `\012`, "#", `\043`, `\`, `\134`)
	for range 100 {
		var table strings.Builder
		names := make([]string, 1+r.IntN(40))
		for i := range names {
			names[i] = "/"
			for range r.IntN(8) {
				names[i] += []string{" ", "\t", "\n", "#", `\`, "040", "-", "é"}[r.IntN(8)]
			}
			fmt.Fprintf(&table, "%d 1 8:%[1]d %[2]s %[2]s rw%s - xfs %[2]s rw\n",
				i, escape.Replace(names[i]), strings.Repeat(" shared:1", r.IntN(3)))
		}
		mounts := readTable(t, table.String())
		if len(mounts) != len(names) {
			t.Fatalf("read %d mounts, want %d, from\n%s", len(mounts), len(names), &table)
		}
		for i, m := range mounts {
			if m.Point != names[i] || m.Root != names[i] || m.Source != names[i] || m.Device != fmt.Sprint("8:", i) {
				t.Fatalf("mount %d = %+v, want the paths %q and the device 8:%[1]d", i, m, names[i])
			}
		}
	}
}

func TestOddEntryHidesNoOther(t *testing.T) {
	mounts := parse("20 1 0:1 / /host rw - 9p C: rw,path=C:\\Program Files\nand more\n21 1 0:2 / /nameless rw - tmpfs  rw\n" +
		"22 1 8:1 / /srv rw - xfs /dev/sda rw\n")
	if len(mounts) != 3 || mounts[0].Options["path"] != `C:\Program Files` || mounts[1].Source != "" || mounts[2].Point != "/srv" {
		t.Errorf("parse = %+v, want /host with a space in its path option, /nameless without a source, and /srv", mounts)
	}
}

func FuzzParse(f *testing.F) {
	f.Add("23 20 0:3 / /srv rw,nosuid shared:7 - tmpfs d rw,size=1k")
	f.Fuzz(func(t *testing.T, other string) {
		mounts := parse(other + "\n22 1 8:1 / /srv rw - xfs /dev/sda rw\n")
		if len(mounts) == 0 || mounts[len(mounts)-1].Source != "/dev/sda" {
			t.Errorf("parse after the line %q = %+v, want the mount of /dev/sda last", other, mounts)
		}
	})
}

func TestReadFindsProc(t *testing.T) {
	mounts, err := Read()
	if m, _ := Containing(mounts, "/proc/self"); err != nil || m.Type != "proc" {
		t.Errorf("the mount of /proc/self = %+v, %v, want the type proc", m, err)
	}
}
