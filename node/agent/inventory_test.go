package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/localdb"
	"quorate/node/options"
	"quorate/resources/vm"
	"quorate/test/kit/skip"
)

const sharedISO = "/ClusterStorage/Volume1/vm0/shared.iso"

// agentWithVMs returns an agent with one volume, whose highly available VMs all have sharedISO in their drives.
func agentWithVMs(t *testing.T, count int) (a *Agent, volume string) {
	t.Helper()
	a = &Agent{
		Server: &Server{Opt: options.Node{StorageDir: t.TempDir()}}, ID: &trust.Identity{NodeID: 1}, Log: zap.NewNop(), DB: localdb.New(),
	}
	volume, groups := a.Folder("Volume1", ""), map[string]*pb.Group{}
	if err := os.Mkdir(volume, 0o700); err != nil {
		t.Fatal(err)
	}
	for i := range count {
		name := fmt.Sprint("vm", i)
		if _, err := vm.Create(t.Context(), volume, vm.Spec{Name: name, MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20}); err != nil {
			t.Fatal(err)
		}
		appendToSettings(t, a.Folder("Volume1", name), "iso: "+sharedISO+"\n")
		groups[name] = &pb.Group{Name: name, Type: cluster.TypeVM, Volume: "Volume1", Folder: name}
	}
	a.DB.View(func(s *pb.State) { s.Groups = groups })
	setVolumeState(a, "direct")
	return a, volume
}

func appendToSettings(t *testing.T, folder, lines string) {
	t.Helper()
	text, err := os.ReadFile(vm.SettingsPath(folder))
	if err == nil {
		err = os.WriteFile(vm.SettingsPath(folder), append(text, lines...), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func setVolumeState(a *Agent, state string) {
	a.DB.View(func(s *pb.State) {
		s.Volumes = map[string]*pb.Volume{"Volume1": {Name: "Volume1", Status: map[uint64]*pb.VolumeStatus{1: {State: state}}}}
	})
}

func TestUnreadVMMayUseAnyFile(t *testing.T) {
	a, _ := agentWithVMs(t, 3)
	if users, err := a.FileUsers("vm0"); err != nil || !slices.Equal(users[sharedISO], []string{"vm1", "vm2"}) {
		t.Errorf("the other users of the image = %v, %v; want vm1 and vm2", users[sharedISO], err)
	}
	appendToSettings(t, a.Folder("Volume1", "vm1"), "no YAML\n")
	if _, err := a.FileUsers("vm0"); !catalog.FilesOfVMUnknown.Is(rpcerr.TextOf(err)) {
		t.Errorf("beside a VM with invalid settings, FileUsers = %v, want a refusal that names it", err)
	}
	if _, err := a.FileUsers("vm1"); err != nil {
		t.Errorf("for the VM with invalid settings, FileUsers = %v, want no refusal: it must be possible to delete it", err)
	}
	setVolumeState(a, "path-lost")
	if _, err := a.FileUsers("vm1"); !catalog.VMsOfVolumesUnknown.Is(rpcerr.TextOf(err)) {
		t.Errorf("without the volume, FileUsers = %v, want a refusal that names it", err)
	}
}

func TestVMOnAnotherNodesOwnDisksMayUseASharedImage(t *testing.T) {
	a, _ := agentWithVMs(t, 1)
	image := filepath.Join(a.MediaOn("Volume1").Folder, "base.qcow2")
	if err := a.Unused(image); err != nil {
		t.Fatalf("Unused = %v for an image that no VM names, want nil", err)
	}
	a.DB.View(func(s *pb.State) { s.Volumes["Own"] = &pb.Volume{Name: "Own", LocalNode: "s2"} })
	if err := a.Unused(image); !catalog.ImageMaybeInUseOnNode.Is(rpcerr.TextOf(err)) {
		t.Errorf("beside a volume that only s2 can read, Unused = %v, want a refusal that names it", err)
	}
}

func TestVMOnALostVolumeKeepsItsIdentity(t *testing.T) {
	a, _ := agentWithVMs(t, 1)
	original := a.Machines()["vm0"]
	a.DB.View(func(s *pb.State) { s.Groups["vm0"].Identity = identityOf(original.Settings) })
	setVolumeState(a, "path-lost")
	if all, err := a.Identities(); err != nil || original.Shares(all["vm0"]) == "" {
		t.Errorf("Identities = %v, %v; want vm0 with the UUID %s", all, err, original.UUID)
	}
}

// slowFile is a file of a volume on a busy SAN.
type slowFile struct {
	*fs.LoopbackNode
	wait *atomic.Pointer[func()]
}

func (f *slowFile) WrapChild(_ context.Context, child fs.InodeEmbedder) fs.InodeEmbedder {
	return &slowFile{child.(*fs.LoopbackNode), f.wait}
}

func (f *slowFile) Open(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	(*f.wait.Load())()
	return f.LoopbackNode.Open(ctx, flags)
}

// TestInventoryOutlastsABusyVolume reads more VMs than fit into ReadTimeout, and then lets the volume hang.
func TestInventoryOutlastsABusyVolume(t *testing.T) {
	skip.IfShort(t)
	t.Parallel()
	const rounds = 6
	a, volume := agentWithVMs(t, rounds*concurrentReads)
	stored := filepath.Join(t.TempDir(), "stored")
	if err := errors.Join(os.Rename(volume, stored), os.Mkdir(volume, 0o700)); err != nil {
		t.Fatal(err)
	}
	root, err := fs.NewLoopbackRoot(stored)
	if err != nil {
		t.Fatal(err)
	}
	var wait atomic.Pointer[func()]
	wait.Store(new(func() { time.Sleep(ReadTimeout / (rounds - 1)) }))
	mount, err := fs.Mount(volume, &slowFile{root.(*fs.LoopbackNode), &wait}, &fs.Options{
		DirectMountStrict: true,
	})
	if err != nil {
		t.Skip("needs root and /dev/fuse: ", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(volume, syscall.MNT_DETACH); mount.Wait() })
	if all, err := a.Identities(); err != nil || len(all) != rounds*concurrentReads {
		t.Errorf("on a busy volume, Identities returns %d VMs and %v, want all %d", len(all), err, rounds*concurrentReads)
	}
	wait.Store(new(func() { <-t.Context().Done() }))
	if _, err := a.Identities(); !catalog.VMsOfVolumesUnknown.Is(rpcerr.TextOf(err)) {
		t.Errorf("on a volume that hangs, Identities = %v, want a refusal that names it", err)
	}
}
