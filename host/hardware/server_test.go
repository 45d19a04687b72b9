package hardware

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

var testNow = time.Date(2026, 3, 10, 12, 0, 0, 0, time.UTC)

// fakeServer has its own sysfs and its own tools.
type fakeServer struct {
	Server
	t *testing.T
}

func newFakeServer(t *testing.T) fakeServer {
	return fakeServer{Server{Root: t.TempDir(), Tools: t.TempDir()}, t}
}

func (f fakeServer) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// write creates files in dir, each given as "name=content".
func (f fakeServer) write(dir string, files ...string) {
	for _, file := range files {
		name, content, _ := strings.Cut(file, "=")
		path := f.path(dir, name)
		f.must(os.MkdirAll(filepath.Dir(path), 0o755))
		f.must(os.WriteFile(path, []byte(content+"\n"), 0o644))
	}
}

func (f fakeServer) link(name, target string) {
	f.must(os.MkdirAll(filepath.Dir(f.path(name)), 0o755))
	f.must(os.Symlink(f.path(target), f.path(name)))
}

func (f fakeServer) tool(name, script string) {
	f.must(os.WriteFile(filepath.Join(f.Tools, name), []byte("#!/bin/sh\ncd '"+f.Root+"'\n"+script+"\n"), 0o755))
}

func (f fakeServer) disk(name, device string, files ...string) {
	f.write("/sys/devices/"+device, append(files, "model=M1   ")...)
	f.write("/sys/block/"+name, "size=8")
	f.link("/sys/block/"+name+"/device", "/sys/devices/"+device)
}

func (f fakeServer) addDisksOfAllKinds() {
	const pci = "pci0000:00/0000:00:01.0/"
	f.disk("sda", pci+"ata1/host0/target0:0:0/0:0:0:0", "vendor=ATA     ", "vpd_pg80=\x00\x80\x00\x24  S1")
	f.disk("sdb", pci+"host1/session1/target1:0:0/1:0:0:0")
	f.disk("sdc", pci+"host2/rport-2:0-0/target2:0:0/2:0:0:0")
	f.disk("sdd", pci+"usb1/1-1/host3/target3:0:0/3:0:0:0")
	f.disk("sde", pci+"virtio1/host4/target4:0:0/4:0:0:0")
	f.disk("sdf", pci+"host5/port-5:0/target5:0:0/5:0:0:0")
	f.write("/sys/block", "sdf/holders/dm-0=", "dm-0/dm/uuid=mpath-36001")
	f.disk("sdg", "tcm_loop_0/host6/target6:0:0/6:0:0:0")
	f.disk("sdh", pci+"host7/target7:0:0/7:0:0:0")
	f.disk("vda", pci+"virtio2")
	f.disk("nvme0n1", "virtual/nvme-subsystem/nvme-subsys0", "nvme3=", "serial=N1")
	f.disk("nvme0c3n1", pci+"nvme/nvme3")
	f.disk("nvme1n1", "virtual/nvme-fabrics/ctl/nvme1")
	f.write("/sys/class", "srp_host/host7=", "nvme/nvme3/transport=pcie", "nvme/nvme1/transport=tcp")
}

func wantFindings(t *testing.T, got []Finding, want ...Finding) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("findings:\n got %+v\nwant %+v", got, want)
	}
}

func TestServerWithoutPartsReportsNothing(t *testing.T) {
	f := newFakeServer(t)
	for _, check := range []func(context.Context) (Result, error){f.Disks, f.RAID, f.Bonds, f.Sensors, f.Memory} {
		if result, err := check(t.Context()); err != nil || !reflect.DeepEqual(result, Result{}) {
			t.Errorf("got %+v, %v", result, err)
		}
	}
	if inventory := f.Inventory(); !reflect.DeepEqual(inventory, Inventory{}) {
		t.Errorf("got %+v", inventory)
	}
}

func TestMissingToolIsNamed(t *testing.T) {
	f := newFakeServer(t)
	f.addDisksOfAllKinds()
	f.write("/dev", "ipmi0=")
	for tool, check := range map[string]func(context.Context) (Result, error){"smartctl": f.Disks, "ipmitool": f.Sensors} {
		if result, err := check(t.Context()); err != nil || !result.Present || result.Missing != tool {
			t.Errorf("%s: got %+v, %v", tool, result, err)
		}
	}
}

func TestDisksReadsOnlyLocalDisks(t *testing.T) {
	f := newFakeServer(t)
	f.addDisksOfAllKinds()
	f.tool("smartctl", `case "$*" in
*--scan) echo '{"devices":[{"name":"/dev/sdb","type":"scsi"},
  {"name":"/dev/bus/0","type":"megaraid,1"},{"name":"/dev/bus/0","type":"megaraid,2"}]}';;
*standby,3\ --device=sat*/dev/sda|*megaraid,1*) [ -e asleep ] && exit 3
  echo '{"model_name":"M1","serial_number":"S1","smart_status":{"passed":false}}'; exit 8;;
*megaraid,2*) echo '{"scsi_percentage_used_endurance_indicator":91}';;
*=nvme*/dev/nvme3) [ -e dead ] && { echo '{"smartctl":{"messages":[{"string":"Smartctl open device: failed"}]}}'; exit 2; }
  echo '{}'; exit 4;;
*) echo "unexpected: $*";;
esac`)
	for _, state := range []string{"awake", "asleep", "dead"} {
		f.write("/", state+"=")
		result, err := f.Disks(t.Context())
		if (err != nil) != (state == "dead") {
			t.Errorf("%s: error %v", state, err)
		}
		wantFindings(t, result.Findings,
			Finding{DiskFailing, "sda (M1, serial S1)", "SMART health check failed", true},
			Finding{DiskWorn, "bus/0 megaraid,2", "91%", false})
	}
}

func TestBondsNamesFailedMembers(t *testing.T) {
	f := newFakeServer(t)
	const net = "/sys/class/net/"
	f.write(net, "bonding_masters=bond0 bond1 bond2")
	f.write(net+"bond0", "flags=0x1403", "bonding/slaves=a b c", "bonding/ad_aggregator=1")
	f.write(net+"bond1", "flags=0x1403", "bonding/slaves=d")
	f.write(net+"bond2", "flags=0x1402", "bonding/slaves=e")
	f.write(net+"a", "carrier=1", "bonding_slave/mii_status=up", "bonding_slave/ad_aggregator_id=1")
	f.write(net+"b", "carrier=1", "bonding_slave/mii_status=up", "bonding_slave/ad_aggregator_id=2")
	f.write(net+"c", "carrier=1", "bonding_slave/mii_status=down", "bonding_slave/ad_aggregator_id=1")
	f.write(net+"d", "carrier=0", "bonding_slave/mii_status=up")
	result, err := f.Bonds(t.Context())
	f.must(err)
	wantFindings(t, result.Findings,
		Finding{BondDegraded, "bond1", "d", true}, Finding{BondDegraded, "bond0", "b", false}, Finding{BondDegraded, "bond0", "c", false})
}

func TestMemoryAppliesThresholdPerDIMM(t *testing.T) {
	f := newFakeServer(t)
	f.write("/sys/devices/system/edac/mc", "mc0/ce_count=199", "mc0/ue_count=1", "mc0/dimm0/dimm_ce_count=100",
		"mc0/dimm0/dimm_label=DIMM_A1", "mc0/dimm1/dimm_ce_count=99", "mc1/ue_count=1", "mc1/rank0/dimm_ue_count=1")
	result, err := f.Memory(t.Context())
	f.must(err)
	wantFindings(t, result.Findings,
		Finding{MemoryErrors, "mc0", "uncorrected errors", true},
		Finding{MemoryErrors, "mc1 rank0", "uncorrected errors", true},
		Finding{MemoryErrors, "mc0 DIMM_A1", "corrected errors", false})
}

func TestInventory(t *testing.T) {
	f := newFakeServer(t)
	f.addDisksOfAllKinds()
	f.write("/proc", "uptime=90.50 300.00")
	f.write("/sys/class/dmi/id", "sys_vendor=V", "product_name=P", "product_serial=S", "bios_version=1.2")
	f.write("/sys/class/fc_host", "host2/port_name=0x21000024ff010203")
	f.write("/sys/class/net", "lo/mtu=65536", "vf0/device/physfn=")
	f.write("/sys/class/net/eno1", "address=02:01", "bonding_slave/perm_hwaddr=02:02", "carrier=1", "speed=-1", "mtu=9000")
	f.link("/sys/class/net/eno1/device/driver", "/sys/bus/pci/drivers/ice")
	f.link("/sys/class/net/eno1/master", "/sys/class/net/bond0")
	want := Inventory{
		Uptime: 90500 * time.Millisecond, Vendor: "V", Model: "P", Serial: "S", Firmware: "1.2",
		NICs:  []NIC{{"eno1", "02:02", "ice", "bond0", true, 0, 9000}},
		Disks: []Disk{{"nvme0n1", "M1", "N1", 4096}, {"sda", "M1", "S1", 4096}},
		WWPNs: []string{"21:00:00:24:ff:01:02:03"},
	}
	if got := f.Inventory(); !reflect.DeepEqual(got, want) {
		t.Errorf("\n got %+v\nwant %+v", got, want)
	}
}

func TestFailingToolIsAnError(t *testing.T) {
	f := newFakeServer(t)
	f.write("/dev", "ipmi0=")
	for _, script := range []string{"echo 'Could not open device' >&2; exit 1", "kill -9 $$", "exec yes"} {
		f.tool("ipmitool", script)
		if _, err := f.Sensors(t.Context()); err == nil {
			t.Errorf("%s: no error for the sensors", script)
		}
		if _, err := f.EventLog(t.Context(), testNow); err == nil {
			t.Errorf("%s: no error for the event log", script)
		}
	}
}

func TestHangingToolIsKilledAndDelaysNoOtherCheck(t *testing.T) {
	f := newFakeServer(t)
	f.write("/dev", "ipmi0=")
	f.must(syscall.Mkfifo(f.path("/started"), 0o600))
	f.must(syscall.Mkfifo(f.path("/never"), 0o600))
	f.tool("ipmitool", `[ "$*" = "-I open sdr elist" ] && [ ! -e recovered ] && { echo >started; cat never; }; exit 0`)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	failed := make(chan error, 1)
	go func() {
		_, err := f.Sensors(ctx)
		failed <- err
	}()
	_, err := os.ReadFile(f.path("/started"))
	f.must(err)
	_, err = f.EventLog(t.Context(), testNow)
	f.must(err)
	cancel()
	if err := <-failed; !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	f.write("/", "recovered=")
	_, err = f.Sensors(t.Context())
	f.must(err)
}

func TestCheckThatCannotBeCanceledIsNotStartedAgain(t *testing.T) {
	f := newFakeServer(t)
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		defer close(release)
		starts := make(chan struct{}, 3)
		for range cap(starts) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			_, err := f.runCheck(ctx, "disks", func(context.Context) (Result, error) {
				starts <- struct{}{}
				<-release
				return Result{}, nil
			})
			cancel()
			if !errors.Is(err, context.DeadlineExceeded) || len(starts) != 1 {
				t.Errorf("got %v after %d starts", err, len(starts))
			}
		}
	})
}
