package changes

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"quorate/resources/vm"
)

// written makes a VM's directory with this settings file.
func written(t *testing.T, text string) string {
	t.Helper()
	folder := filepath.Join(t.TempDir(), "web1")
	if err := os.Mkdir(folder, 0o750); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(vm.SettingsPath(folder), []byte(text), 0o640); err != nil {
		t.Fatal(err)
	}
	return folder
}

const byHand = "\ufeff# The shop's machine\r\n" +
	`uuid: 383dfa46-222f-4ef5-b3d6-e6c78e54d6e4
machine_type: pc-q35-7.2
Memory-MiB: 2 GB   # was 1 GB until May
cpus: 2
cpu_model: cluster
disks:
    # the system
    - path: disk0.raw
      format: RAW
      size: 40 GiB
    # the data
    - path: data.raw
      format: raw
      size: 20GiB # enough for years
networks:
    - {name: br0, mac: 52-54-00-8F-89-C1}
`

// TestChangePreservesOtherSettings checks that a change preserves the rest of a hand-written settings file.
func TestChangePreservesOtherSettings(t *testing.T) {
	folder := written(t, byHand)
	memory, limit := int64(4096), 20*time.Minute
	apply := func(c Change) {
		t.Helper()
		was, err := vm.Load(folder)
		if err != nil {
			t.Fatal(err)
		}
		next, err := With(was, c, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := rewrite(folder, was, next); err != nil {
			t.Fatal(err)
		}
		if now, err := vm.Load(folder); err != nil || !reflect.DeepEqual(now.Disks, next.Disks) || now.MemoryMiB != next.MemoryMiB {
			t.Fatalf("Load = %+v, %v, want %+v", now, err, next)
		}
	}
	apply(Set{MemoryMiB: &memory, StopTimeout: &limit, Tags: &[]string{" shop ", "shop", ""}})
	apply(AddDisk{Path: "disk1.raw", Format: "raw", Size: 1 << 30})
	apply(GrowDisk{Disk: "DATA", Size: 30 << 30})
	apply(AddCard{Network: "br1", MAC: "525400000002"})
	apply(RemoveDisk{Disk: "disk1"})
	apply(RemoveCard{Card: "BR1"})
	text, err := os.ReadFile(vm.SettingsPath(folder))
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range []string{
		"# The shop's machine", "memory_mib: 4096 # was 1 GB until May", "# the system", "size: 40 GiB", "# the data", "# enough for years",
		"52-54-00-8F-89-C1", "stop_timeout: 20m0s", "- shop",
	} {
		if strings.Count(string(text), part) != 1 {
			t.Errorf("want %q exactly once in the changed settings:\n%s", part, text)
		}
	}
	if strings.Contains(string(text), "br1") || strings.Contains(string(text), "disk1.raw") {
		t.Errorf("the removed devices are still in the file:\n%s", text)
	}
}

// TestFileIsPutBack checks that the settings file is restored, unless it has been edited since.
func TestFileIsPutBack(t *testing.T) {
	folder := written(t, byHand)
	was, err := vm.Load(folder)
	if err != nil {
		t.Fatal(err)
	}
	next := was
	next.CPUs = 4
	putBack, err := rewrite(folder, was, next)
	if err != nil {
		t.Fatal(err)
	}
	if err := putBack(); err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(vm.SettingsPath(folder)); err != nil || string(text) != byHand {
		t.Errorf("the file contains %q, %v; want the original text", text, err)
	}
	if err := os.WriteFile(vm.SettingsPath(folder), []byte(byHand+"append: x\n"), 0o640); err != nil {
		t.Fatal(err)
	}
	if err := putBack(); err == nil {
		t.Error("putBack overwrote a later edit")
	}
}

// TestEveryChangeIsWritten checks that any change to any settings is written to the file, and that the file
// keeps its comments.
func TestEveryChangeIsWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := vm.Settings{
			Name: "web1", UUID: "383dfa46-222f-4ef5-b3d6-e6c78e54d6e4", MachineType: vm.DefaultMachineType, MemoryMiB: 64, CPUs: 1,
			CPUModel: "host", Kernel: "k",
		}
		text := "# first\nuuid: " + s.UUID + "\nmachine_type: " + s.MachineType + "\nmemory_mib: 64 # second\ncpus: 1\ncpu_model: " +
			"host\nkernel: k\n"
		for range rapid.IntRange(1, 4).Draw(t, "changes") {
			was, err := vm.Parse([]byte("name: web1\n" + text))
			if err != nil {
				t.Fatal(err)
			}
			next, err := With(was, anyChange(t, was), nil)
			if err != nil {
				continue // the change is refused before anything is written
			}
			after, err := rewritten("/web1", []byte(text), was, next) // the call compares the result
			if err != nil {
				t.Fatalf("%v\n%s\nto %+v", err, text, next)
			}
			if text = string(after); strings.Count(text, "# first") != 1 || strings.Count(text, "# second") != 1 {
				t.Fatalf("want each comment exactly once in the rewritten settings:\n%s", text)
			}
		}
	})
}

func anyChange(t *rapid.T, s vm.Settings) Change {
	n := rapid.IntRange(0, 40).Draw(t, "n")
	some := fmt.Sprintf("%d", n)
	bus := rapid.SampledFrom(append([]string{"", "VirtIO"}, vm.DiskBuses...)).Draw(t, "bus")
	disk, card := some, some
	if len(s.Disks) > 0 {
		disk = s.Disks[n%len(s.Disks)].Path
	}
	if len(s.Networks) > 0 {
		card = s.Networks[n%len(s.Networks)].MAC
	}
	size, text := int64(n), rapid.SampledFrom([]string{"", "a: b # c", "- x", "Лавка\n1", "'", "yes", "&a *a"}).Draw(t, "text")
	return rapid.SampledFrom([]Change{
		Set{MemoryMiB: &size, Description: &text},
		Set{CPUs: &n, Tags: &[]string{some, text}},
		AddDisk{Path: "d" + some, Format: "raw", Size: size << 20, Bus: bus},
		AddDisk{Path: text + some, Format: "qcow2", Size: size << 20},
		SetDisk{Disk: disk, Bus: bus},
		GrowDisk{Disk: disk, Size: size << 30},
		RemoveDisk{Disk: disk},
		AddCard{Network: "br" + some, MAC: fmt.Sprintf("52:54:00:00:00:%02d", n), VLAN: n},
		SetCard{Card: card, Network: &text, VLAN: &n},
		RemoveCard{Card: card},
	}).Draw(t, "change")
}

// TestChangesThatAreRefused checks that a refusal gives the reason and a remedy.
func TestChangesThatAreRefused(t *testing.T) {
	s, err := vm.Parse([]byte("name: web1\n" + strings.TrimPrefix(byHand, "\ufeff")))
	if err != nil {
		t.Fatal(err)
	}
	running := s
	running.Disks = append([]vm.Disk{}, s.Disks...)
	for slot := range 4 {
		running.Disks = append(running.Disks, vm.Disk{Path: fmt.Sprint(slot), Bus: vm.SATA, Slot: slot + 1})
	}
	cpus, word := 3, "sleep"
	s.Sockets = 2
	for want, c := range map[string]Change{
		`"disk9": its disks are disk0.raw, data.raw`: GrowDisk{Disk: "disk9"},
		"stop it first":                 RemoveDisk{Disk: "disk0.raw"},
		"data.raw is already one of":    AddDisk{Path: "./data.raw", Format: "raw", Size: 1},
		"stop and start it first":       AddDisk{Path: "x", Format: "raw", Size: 1, Bus: "SATA"},
		`"ide"`:                         SetDisk{Disk: "disk0", Bus: "ide"},
		"equal parts":                   Set{CPUs: &cpus},
		`"sleep"`:                       Set{OnShutdown: &word},
		"52:54:00:8f:89:c1 (br0)":       RemoveCard{Card: "br7"},
		"is used twice":                 AddCard{Network: "br0", MAC: "5254.008f.89c1"},
		"must be between 1 and 4094":    AddCard{Network: "br0", MAC: "52:54:00:00:00:01", VLAN: 4095},
		"is not a valid size in bytes":  AddDisk{Path: "x", Format: "raw"},
		"is not a valid MAC address: w": AddCard{Network: "br0", MAC: "x"},
	} {
		if _, err := With(s, c, &running); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", c, err, want)
		}
	}
}

// TestDiskGoesBackToItsPlace checks that a disk keeps its slot if its bus is changed and changed back before
// the next start.
func TestDiskGoesBackToItsPlace(t *testing.T) {
	s, err := vm.Parse([]byte("name: web1\n" + strings.TrimPrefix(byHand, "\ufeff")))
	if err != nil {
		t.Fatal(err)
	}
	s.Disks[1].Slot = 5
	next := s
	for _, bus := range []string{"scsi", "virtio"} {
		if next, err = With(next, SetDisk{Disk: "data", Bus: bus}, &s); err != nil {
			t.Fatal(err)
		}
	}
	if !reflect.DeepEqual(next.Disks, s.Disks) {
		t.Errorf("disks = %+v, want %+v", next.Disks, s.Disks)
	}
}

func TestDifferencesListPendingChanges(t *testing.T) {
	next, err := vm.Parse([]byte("name: web1\n" + strings.TrimPrefix(byHand, "\ufeff")))
	if err != nil {
		t.Fatal(err)
	}
	now := next
	now.CPUModel = "x86-64-v2"
	now.CPUFrom = "cluster"
	now.GuestAgent = true
	now.CDDrive = true
	now.VHost = true
	now.SCSIDrive, now.FixedAddressBits = 1, true
	now.Disks = []vm.Disk{next.Disks[0], {Path: "old.raw", Format: "raw", Size: 1 << 20, Bus: vm.SCSI, Slot: 3}}
	if got := Differences(now, now); len(got) != 0 {
		t.Errorf("Differences of equal settings = %+v, want none", got)
	}
	next.MemoryMiB = 4096
	next.StopTimeout = time.Minute
	next.Description = "new"
	next.Firmware = vm.BIOS
	next.Networks = []vm.Network{{Name: "br1", MAC: next.Networks[0].MAC, VLAN: 7}}
	want := []Difference{
		{"memory_mib", "2048 MiB", "4096 MiB"},
		{"disk old.raw", "1 MiB, scsi, raw", ""},
		{"disk data.raw", "", "20 GiB, virtio, raw"},
		{"card 52:54:00:8f:89:c1", "br0, virtio", "br1, virtio, VLAN 7"},
	}
	if got := Differences(now, next); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}
