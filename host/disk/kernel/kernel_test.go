package kernel

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Where Linux has the units of each kind of adapter.
const (
	fc     = "pci0/host1/rport-1:0-%d/target1:0:0/1:0:0:1"
	iscsi  = "platform/host2/session%d/target2:0:0/2:0:0:1"
	sas    = "pci0/host3/port-3:0/end_device-3:%d/target3:0:0/3:0:0:0"
	sata   = "pci0/ata%d/host4/target4:0:0/4:0:0:0"
	virtio = "pci0/virtio%d/host5/target5:0:0/5:0:0:0"
)

// made is a fake tree built by a test.
type made struct {
	*testing.T
	Tree
	devices int
}

func makeUp(t *testing.T) *made { return &made{T: t, Tree: Tree(t.TempDir())} }

func (m *made) put(file, text string) {
	m.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(m.path(file)), 0o700), os.WriteFile(m.path(file), []byte(text), 0o600)); err != nil {
		m.Fatal(err)
	}
}

func (m *made) link(name, to string) {
	m.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(m.path(name)), 0o700), os.Symlink(m.path(to), m.path(name))); err != nil {
		m.Fatal(err)
	}
}

// block makes a device with attributes, each a name and its text, and returns its number.
func (m *made) block(name string, attributes ...string) string {
	m.devices++
	number := fmt.Sprint("8:", m.devices)
	m.put("dev/"+name, "")
	for a := range slices.Chunk(append(attributes, "dev", number, "size", "2097152", "queue/logical_block_size", "512"), 2) {
		m.put("sys/class/block/"+name+"/"+a[0], a[1]+"\n")
	}
	return number
}

func (m *made) scsi(name, at string, lun byte, array bool) string {
	number := m.block(name)
	unit := "sys/devices/" + fmt.Sprintf(at, m.devices)
	inquiry := []byte("\x00\x00\x06\x02\x1f\x00\x00\x00VENDOR  PRODUCT         1.0 ")
	if array {
		inquiry[5] = 0x10
	}
	m.put(unit+"/type", "0\n")
	m.put(unit+"/inquiry", string(inquiry))
	m.put(unit+"/vpd_pg80", fmt.Sprintf("\x00\x80\x00\x02S%d", lun))
	m.put(unit+"/vpd_pg83", "\x00\x83\x00\x0c\x01\x03\x00\x08\x50\x00\x00\x00\x00\x00\x00"+string(lun))
	m.put(unit+"/wwid", fmt.Sprint("naa.500000000000000", lun))
	m.link("sys/class/block/"+name+"/device", unit)
	return number
}

func (m *made) mapper(name, uuid string, below ...string) string {
	for _, b := range below {
		m.put("sys/class/block/"+b+"/holders/"+name, "")
		m.put("sys/class/block/"+name+"/slaves/"+b, "")
	}
	return m.block(name, "dm/uuid", uuid)
}

func (m *made) partition(of, name string) string {
	m.put("sys/class/block/"+of+"/"+name+"/partition", "1")
	return m.block(name, "partition", "1")
}

func (m *made) named(device string, names ...string) {
	for _, n := range names {
		m.link(byID+n, "dev/"+device)
	}
}

// TestOnlyLUNsOfASANAreListed checks that each SAN LUN is listed once, under the name that is the same on all
// servers.
func TestOnlyLUNsOfASANAreListed(t *testing.T) {
	m := makeUp(t)
	m.scsi("sda", sata, 1, false)
	m.scsi("sdb", sas, 2, false)
	m.scsi("sdc", virtio, 3, true)
	m.scsi("sdd", sas, 4, true)
	m.scsi("sde", iscsi, 5, false)
	m.scsi("sdf", fc, 6, true)
	m.scsi("sdg", fc, 6, true)
	m.scsi("sdh", fc, 7, false)
	m.scsi("sdi", fc, 7, false)
	m.scsi("sdj", sas, 8, false)
	m.mapper("dm-0", "mpath-36", "sdf", "sdg")
	m.mapper("dm-1", "mpath-38", "sdj") // multipathd has taken a disk of the server
	m.partition("sdd", "sdd1")
	for device, names := range map[string][]string{
		"sda": {"wwn-1"}, "sdb": {"wwn-2"}, "sdc": {"wwn-3"}, "sdd": {"scsi-34", "wwn-4"}, "sdd1": {"wwn-0-part1"}, "sde": {"scsi-35"},
		"dm-0": {"dm-name-mpatha", "dm-uuid-mpath-36", "wwn-6"}, "sdg": {"scsi-36"}, "sdh": {"wwn-7"}, "sdi": {"scsi-37"},
		"dm-1":    {"dm-uuid-mpath-38"},
		"nvme0n1": {"nvme-eui.9"}, "nvme1n1": {"nvme-Model_S_1", "nvme-uuid.a"}, "gone": {"wwn-b"},
	} {
		m.named(device, names...)
	}
	m.block("nvme0n1", "nsid", "1", "wwid", "eui.9", "device/transport", "pcie")
	m.block("nvme1n1", "nsid", "1", "wwid", "uuid.a", "device/serial", "S", "device/nvme1/transport", "tcp", "device/nvme1/hostid", "h")
	var got []string
	for _, l := range m.LUNs() {
		got = append(got, fmt.Sprint(strings.TrimPrefix(l.URL, byID), " ", l.ID, " ", l.Serial, " ", l.Size>>20, " ", l.Device.HostID()))
	}
	want := []string{
		"nvme-uuid.a uuid.a S_1 1024 h", "scsi-35 naa.5000000000000005 S5 1024 ", "wwn-4 naa.5000000000000004 S4 1024 ",
		"wwn-6 naa.5000000000000006 S6 1024 ", "wwn-7 naa.5000000000000007 S7 1024 ",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}

// TestUseOverAnyPathCounts queries sdb. Both sdb and sdc are paths of dm-0, and sdd leads to the same LUN.
func TestUseOverAnyPathCounts(t *testing.T) {
	mount := func(m *made, number string) {
		m.put("proc/self/mountinfo", "25 1 0:5 / /dev rw - devtmpfs udev rw\n30 1 "+number+" / /srv rw - ext4 /dev/x rw\n")
	}
	opens := func(m *made, program, device, flags string) {
		m.put("proc/0/comm", program+"\n")
		m.put("proc/0/fdinfo/3", "pos:\t0\nflags:\t"+flags+"\n")
		m.put("proc/0/fd/4", "")
		if err := os.Symlink("/dev/"+device, m.path("proc/0/fd/3")); err != nil {
			m.Fatal(err)
		}
	}
	for _, c := range []struct {
		says string
		use  func(*made)
	}{
		{"", func(*made) {}},
		{"", func(m *made) { mount(m, m.scsi("sda", fc, 2, true)) }},
		{"", func(m *made) { opens(m, "multipathd", "sdb", "0100000") }},
		{"", func(m *made) { opens(m, "noded", "sdb", "0100002") }},
		{"qemu (process 0) has /dev/dm-0 open for writing", func(m *made) { opens(m, "qemu", "dm-0", "02140002") }},
		{"/dev/dm-0 is mounted at /srv", func(m *made) { mount(m, Device{m.Tree, "dm-0"}.Attribute("dev")) }},
		{"/dev/sdd1 is mounted at /srv", func(m *made) { mount(m, m.partition("sdd", "sdd1")) }},
		{"/dev/dm-1 is made of /dev/dm-0", func(m *made) { m.mapper("dm-1", "LVM-x", "dm-0") }},
		{"/dev/loop0 is made of /dev/sdc", func(m *made) { m.block("loop0", "loop/backing_file", "/dev/sdc") }},
	} {
		m := makeUp(t)
		for _, name := range []string{"sdb", "sdc", "sdd"} {
			m.scsi(name, fc, 1, true)
		}
		m.mapper("dm-0", "mpath-31", "sdb", "sdc")
		c.use(m)
		d, ok := m.DeviceAt("/dev/sdb")
		err := d.Free(m.Writers())
		if !ok || errors.Is(err, ErrInUse) != (c.says != "") || !strings.Contains(fmt.Sprint(err), c.says) {
			t.Errorf("%v, want %q", err, c.says)
		}
	}
}

func TestProcessThatHangsHidesNoWriter(t *testing.T) {
	m := makeUp(t)
	m.scsi("sda", fc, 1, true)
	for _, pid := range []string{"0", "00"} {
		m.put("proc/"+pid+"/fdinfo/3", "flags:\t02\n")
		m.put("proc/"+pid+"/fd/4", "")
	}
	m.put("proc/00/comm", "qemu\n")
	hangs := m.path("proc/0/comm")
	if err := errors.Join(syscall.Mkfifo(hangs, 0o600), os.Symlink("/dev/sdb", m.path("proc/00/fd/3"))); err != nil {
		t.Fatal(err)
	}
	got, sda := m.writers(time.Second), Device{m.Tree, "sda"}
	if err := sda.Free(got); got["sdb"] != "qemu (process 00)" || !strings.Contains(fmt.Sprint(err), "process 0 hangs") {
		t.Errorf("writers = %v, Free(sda) = %v; want qemu as the writer of sdb, and an error that process 0 hangs", got, err)
	}
	if err := errors.Join(os.WriteFile(hangs, nil, 0o600), os.Remove(hangs)); err != nil { // this ends the read
		t.Fatal(err)
	}
	if err := sda.Free(m.writers(time.Minute)); err != nil {
		t.Errorf("when the process runs again: %v", err)
	}
}

// TestPartsAreRefused checks that parts of a LUN are rejected, since the kernel would forward their commands
// to the whole disk.
func TestPartsAreRefused(t *testing.T) {
	m := makeUp(t)
	m.scsi("sda", fc, 1, true)
	m.partition("sda", "sda1")
	m.mapper("dm-0", "LVM-x", "sda")
	m.block("nvme0n1", "nsid", "1")
	m.mapper("dm-1", "mpath-uuid.1", "nvme0n1")
	for name, says := range map[string]string{
		"sda1": "a partition", "dm-0": "not of dm-multipath", "dm-1": "not supported for NVMe", "nvme0n1": "not supported for NVMe",
	} {
		if err := (Device{m.Tree, name}).Unclaimed(); !strings.Contains(fmt.Sprint(err), says) {
			t.Errorf("Unclaimed(%s) = %v, want an error with %q", name, err, says)
		}
	}
}

func FuzzProc(f *testing.F) {
	f.Add("pos:\t0\nflags:\t0100002\n")
	f.Fuzz(func(t *testing.T, text string) {
		if writable(text) && !strings.Contains(text, "flags:") {
			t.Errorf("writable(%q) = true, want false without a flags line", text)
		}
	})
}
