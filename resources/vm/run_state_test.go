package vm

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"quorate/resources/vm/vmsetting"
)

// TestEveryFieldIsASettingOrRunState finds a new field that flags, pending differences and the manual would miss.
func TestEveryFieldIsASettingOrRunState(t *testing.T) {
	for f := range reflect.TypeFor[Settings]().Fields() {
		_, hasRow := vmsetting.ByKey(vmsetting.KeyOf(f))
		_, isState := reflect.TypeFor[runState]().FieldByName(f.Name)
		if hasRow == isState && f.Name != "Disks" && f.Name != "Networks" {
			t.Errorf("Settings.%s needs either a row in resources/vm/vmsetting/table.go, or a field in runState", f.Name)
		}
	}
}

func TestSettingsFileCannotSetRunState(t *testing.T) {
	state := runState{
		DIMMs: []DIMM{{MiB: 128}}, AddedCPUs: []int{1}, CPUFrom: ClusterCPU, GuestAgent: true, CDDrive: true, VHost: true, SCSIDrive: 1,
		FixedAddressBits: true, IOPorts: []int{2}, Revision: newestRevision,
		Overlays: map[string][]string{"disk0.raw": {CheckpointFolder + "/1-0.qcow2"}},
	}
	want := Spec{Name: "web", MemoryMiB: 256, CPUs: 2, DiskSize: 1 << 20, Hardware: Hardware{MaxCPUs: 2, MaxMemoryMiB: 512}}.settings()
	running := want.withRunState(state)
	for f, value := range reflect.ValueOf(state).Fields() {
		if got := reflect.ValueOf(running).FieldByName(f.Name); value.IsZero() || !reflect.DeepEqual(got.Interface(), value.Interface()) {
			t.Errorf("runState.%s is %v in this test, and %v after withRunState; want the same value, and not zero", f.Name, value, got)
		}
	}
	text, err := running.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := Parse(text); err != nil || !reflect.DeepEqual(got, running) {
		t.Errorf("Parse of a running VM's settings = %+v, %v; want %+v", got, err, running)
	}
	folder := filepath.Join(t.TempDir(), "web")
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(SettingsPath(folder), text, 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := Load(folder); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("Load = %+v, %v; want %+v", got, err, want)
	}
}
