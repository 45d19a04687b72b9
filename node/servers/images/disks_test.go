package images

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
	"quorate/host/boot"
	"quorate/host/boot/drives"
	"quorate/test/kit/fakeserver"
)

// failedMirror has lost /dev/sdb.
type failedMirror struct {
	System
	wanted int
	erased string
}

func (*failedMirror) IsAppliance() bool { return true }

func (f *failedMirror) Mirror() (boot.Mirror, error) {
	return boot.Mirror{Wanted: f.wanted, Disks: []boot.Disk{{Path: "/dev/sda"}, {Path: "/dev/sdb", State: boot.Failed}}}, nil
}

func (f *failedMirror) AddDisk(_ context.Context, path string) error {
	f.erased = path
	return nil
}

func TestOnlyTheIntendedDiskIsErased(t *testing.T) {
	data := []string{"an ext4 file system"}
	for _, c := range []struct {
		drive drives.Drive
		erase bool
		want  string
	}{
		{drives.Drive{Path: "/dev/sdc", Serial: "S"}, false, "<nil>"},
		{drives.Drive{Path: "/dev/sdc", Serial: "other"}, true, "serial number"},
		{drives.Drive{Path: "/dev/sdc", Serial: "S", Contents: data}, false, "ext4"},
		{drives.Drive{Path: "/dev/sdc", Serial: "S", SAN: true}, false, "LUN"},
		{drives.Drive{Path: "/dev/sdc", Serial: "S", OfCluster: true}, true, "belongs to a cluster"},
		{drives.Drive{Path: "/dev/sdc", Serial: "S", InUse: true}, true, "in use"},
		{drives.Drive{Path: "/dev/sdb", Serial: "S", InUse: true, Contents: data}, true, "<nil>"},
		{drives.Drive{Path: "/dev/sda", Serial: "S"}, true, "besides its boot disks"},
	} {
		s, mirror := New("s1", t.TempDir(), nil), &failedMirror{wanted: 2}
		c.drive.Size = boot.MinDiskSize
		s.System = mirror
		s.drives = func(context.Context) ([]drives.Drive, error) { return []drives.Drive{c.drive}, nil }
		err := s.AddBootDisk(t.Context(), &apipb.BootDiskAddRequest{Path: c.drive.Path, Serial: "S", Erase: c.erase})
		if !strings.Contains(fmt.Sprint(err), c.want) || (err == nil) != (mirror.erased != "") {
			t.Errorf("%#v: got %v and erased %q, want %s", c.drive, err, mirror.erased, c.want)
		}
	}
}

func TestFailedBootDiskIsOneFindingUntilItIsDropped(t *testing.T) {
	host := fakeserver.New(t)
	host.Write("/proc/mdstat", "md0 : active raid1 sda6[0]\n  8 blocks [2/1] [U_]\nmd1 : active raid1 sda7[0]\n  8 blocks [2/1] [U_]\n")
	s := New("s1", host.Root, nil)
	for wanted, findings := range map[int]string{2: "[{boot-disk /dev/sdb failed false}]", 1: "[]"} {
		s.System = &failedMirror{wanted: wanted}
		if got, err := s.RAID(t.Context()); err != nil || fmt.Sprint(got.Findings) != findings {
			t.Errorf("with %d disks: got %v, %v; want %s", wanted, got.Findings, err, findings)
		}
	}
}
