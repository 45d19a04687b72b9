package member

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	pb "quorate/cluster/clusterpb"
	"quorate/node/agent"
	"quorate/node/options"
)

// silentMount creates a FUSE mount that does not respond until the test ends.
func silentMount(t *testing.T, at string) {
	t.Helper()
	fuse, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		t.Skip("needs /dev/fuse (kernel module fuse): ", err)
	}
	if err := unix.Mount("silent", at, "fuse", 0, fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0", fuse.Fd())); err != nil {
		fuse.Close()
		t.Skip("needs root, to mount: ", err)
	}
	t.Cleanup(func() {
		fuse.Close() // fails all pending requests
		if err := unix.Unmount(at, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
}

// TestHungVolumeDoesNotBlockNameLookup checks that VMs on other volumes are still found while one volume
// hangs.
func TestHungVolumeDoesNotBlockNameLookup(t *testing.T) {
	root := t.TempDir()
	volumes := map[string]*pb.Volume{}
	for _, v := range []string{"Volume1", "Volume2"} {
		volumes[v] = &pb.Volume{Name: v, Status: map[uint64]*pb.VolumeStatus{1: {State: "direct"}}}
		if err := os.MkdirAll(filepath.Join(root, v), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	m := newTestMember(1, func(s *pb.State) { s.Volumes = volumes })
	m.Server = &agent.Server{Opt: options.Node{StorageDir: root}}
	m.Agent.Server = m.Server
	if err := os.Mkdir(filepath.Join(root, "Volume2", "Web"), 0o700); err != nil {
		t.Fatal(err)
	}
	silentMount(t, filepath.Join(root, "Volume1"))
	for typed, want := range map[string]string{"web": "Web", "Web": "Web", "sql": "sql"} {
		found := make(chan string, 1)
		go func() { found <- m.MachineNamed(t.Context(), typed) }()
		select {
		case got := <-found:
			if got != want {
				t.Errorf("MachineNamed(%q) = %q, want %q", typed, got, want)
			}
		case <-time.After(10 * agent.SettingsRead):
			t.Fatalf("MachineNamed(%q) blocks on the hung volume", typed)
		}
	}
}
