package drives

import (
	"fmt"
	"strings"
	"testing"

	"quorate/test/kit/fakeserver"
)

const size = 64 << 30

func onlyDrive(t *testing.T, s fakeserver.Server) Drive {
	t.Helper()
	all, err := Server{s.Root}.List(t.Context())
	if err != nil || len(all) != 1 {
		t.Fatalf("List = %v, %v, want one disk", all, err)
	}
	return all[0]
}

func TestOnlyAnEmptyLocalDiskIsASafeDefault(t *testing.T) {
	for _, c := range []struct {
		name, bus, attribute, value string
		san, safe                   bool
	}{
		{"sda", fakeserver.SATA, "ro", "0", false, true},
		{"nvme0n1", "nvme-subsys0", "device/nvme0/transport", "pcie", false, true},
		{"nvme0n1", "nvme-subsys0", "device/nvme0/transport", "tcp", true, false},
		{"sda", fakeserver.USB, "ro", "0", false, false},
		{"sda", fakeserver.FibreChannel, "ro", "0", true, false},
		{"sda", "host3/session1/target3:0:0", "ro", "0", true, false},
		{"sda", "host1/end_device-1:0", "device/inquiry", "\x00\x00\x06\x02\x1f\x10", true, false},
		{"sda", "host1/expander-1:0/end_device-1:0:1", "ro", "0", false, false},
	} {
		s := fakeserver.New(t)
		s.Disk(c.name, c.bus, size)
		s.Attribute(c.name, c.attribute, c.value)
		if d := onlyDrive(t, s); d.SAN != c.san || d.IsSafeDefault() != c.safe || d.Refusal() != nil {
			t.Errorf("%+v: got %#v", c, d)
		}
	}
}

func TestContentsAndRefusals(t *testing.T) {
	type change = func(fakeserver.Server)
	data := func(at int64, text string) change { return func(s fakeserver.Server) { s.Data("sda", at, text) } }
	keys := func(text string) change {
		return func(s fakeserver.Server) { s.Program("sg_persist", "echo '  PR generation=0x4, "+text+"'") }
	}
	array := func(s fakeserver.Server) {
		s.Partition("sda", "", "linux_raid_member")
		s.Attribute("sda1", "holders/md0", "")
		s.Attribute("md0", "dev", "9:0")
	}
	for name, c := range map[string]struct {
		change change
		want   string
	}{
		"volume":      {data(0, "QUORACSV"), "belongs to a cluster"},
		"spare label": {data(3*4096, "QUORACSV"), "belongs to a cluster"},
		"last label":  {data(size-1<<20, "QUORACSV"), "belongs to a cluster"},
		"witness":     {data(0, "QRTWITN1"), "belongs to a cluster"},
		"reserved":    {keys("2 registered reservation keys follow:"), "belongs to a cluster"},
		"unreserved":  {keys("there are NO registered reservation keys"), "[] <nil>"},
		"VMFS":        {data(1<<20, "\x0d\xd0\x01\xc0"), "(VMFS)] <nil>"},
		"first byte":  {data(0, "x"), "unknown kind] <nil>"},
		"last byte":   {data(size-1, "x"), "unknown kind] <nil>"},
		"installer":   {data(32769, "CD001"+strings.Repeat(" ", 34)+"QUORATE"), "installation medium"},
		"small":       {func(s fakeserver.Server) { s.Attribute("sda", "size", "8") }, "too small"},
		"read-only":   {func(s fakeserver.Server) { s.Attribute("sda", "ro", "1") }, "read-only"},
		"unreadable":  {func(s fakeserver.Server) { s.Write("/dev/sda", "") }, "cannot be read"},
		"idle array":  {array, "[a RAID member] <nil>"},
		"mounted array": {func(s fakeserver.Server) {
			array(s)
			s.Write("/proc/self/mountinfo", "30 1 9:0 / /var/log rw - ext4 /dev/md0 rw\n")
		}, "in use"},
	} {
		s := fakeserver.New(t)
		s.Disk("sda", fakeserver.SATA, size)
		c.change(s)
		d := onlyDrive(t, s)
		if got := fmt.Sprint(d.Contents, d.Refusal()); !strings.Contains(got, c.want) || d.IsSafeDefault() != (name == "unreserved") {
			t.Errorf("%s: got %q, safe %v, want %q", name, got, d.IsSafeDefault(), c.want)
		}
	}
}

func TestLUNIsListedOnceAndReadOverItsActivePath(t *testing.T) {
	s := fakeserver.New(t)
	for _, name := range []string{"sda", "sdb"} {
		s.Disk(name, fakeserver.FibreChannel, size)
		s.Attribute(name, "device/wwid", "naa.6001405")
	}
	s.Write("/dev/sda", "")
	s.Data("sdb", 0, "QUORACSV")
	s.Attribute("sda", "device/vendor", "DELL    ")
	s.Attribute("sda", "device/model", "ME5\x1b[2J\n")
	if d := onlyDrive(t, s); !d.Multipath || !d.OfCluster || d.Model != "DELL ME5 [2J" {
		t.Errorf("got %#v", d)
	}
}

func TestMediaAreNeverLUNs(t *testing.T) {
	s := fakeserver.New(t)
	for name, bus := range map[string]string{"sda": fakeserver.SATA, "sdb": fakeserver.FibreChannel, "sdc": fakeserver.USB} {
		s.Disk(name, bus, size)
		s.Partition(name, "", "vfat")
	}
	s.Attribute("sdb", "removable", "1")
	if media := (Server{s.Root}).Media(); len(media) != 1 || media[0].Path != "/dev/sdc1" {
		t.Errorf("Media = %v", media)
	}
}

func TestWorkingPathsLeavesOutBlockedOnes(t *testing.T) {
	s := fakeserver.New(t)
	for name, state := range map[string]string{"sda": "running", "sdb": "transport-offline", "sdc": "running"} {
		s.Disk(name, fakeserver.FibreChannel, size)
		s.Attribute(name, "device/wwid", "naa.6001")
		s.Attribute(name, "device/state", state)
	}
	if got := (Server{s.Root}).WorkingPaths(); got["naa.6001"] != 2 {
		t.Errorf("WorkingPaths = %v, want two of naa.6001", got)
	}
}
