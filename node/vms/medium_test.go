package vms

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "quorate/cluster/clusterpb"
	"quorate/node/member"
	"quorate/resources/vm"
)

// TestMediumMayChange checks that the ISO image of a saved VM cannot be changed.
func TestMediumMayChange(t *testing.T) {
	s := &pb.State{Groups: map[string]*pb.Group{
		"sql01": {Type: "vm"}, "slept": {Type: "vm", Saved: &pb.SavedState{}}, "sleeps": {Type: "vm", Saving: &pb.Saving{}},
		"shop": {Type: "role"},
	}}
	for _, c := range []struct{ name, want string }{
		{"sql01", ""},
		{"created-not-added", ""},
		{"slept", "start it first"},
		{"sleeps", "start it first"},
		{"shop", "is not a VM"},
	} {
		err := mediumMayChange(s, c.name)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}

func TestAnswerFileInALockedDriveStaysInTheSettings(t *testing.T) {
	const settings = "uuid: 383dfa46-222f-4ef5-b3d6-e6c78e54d6e4\nmachine_type: pc-q35-7.2\nmemory_mib: 64\ncpus: 1\ncpu_model: cluster\n" +
		"disks: [{path: disk0.raw, format: raw, size: 1MiB}]\niso: " + vm.AnswerFile
	folder := filepath.Join(t.TempDir(), "app1")
	answers := filepath.Join(folder, vm.AnswerFile)
	if err := errors.Join(
		os.Mkdir(folder, 0o750), os.WriteFile(vm.SettingsPath(folder), []byte(settings), 0o600), os.WriteFile(answers, nil, 0o600),
	); err != nil {
		t.Fatal(err)
	}
	for _, refusal := range []error{vm.ErrMediumInUse, nil} {
		err := exchangeMedium("app1", folder, "", func() error { return refusal })
		_, missing := os.Stat(answers)
		iso, stays := member.PlaceOf(folder).ISO, refusal != nil
		if !errors.Is(err, refusal) || (iso == vm.AnswerFile) != stays || (missing == nil) != stays {
			t.Errorf("the eject = %v, the settings name %q and Stat = %v; want %v, and the file and its name to stay: %v",
				err, iso, missing, refusal, stays)
		}
	}
}
