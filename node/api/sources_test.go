package api

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/node/agent"
	"quorate/node/agent/checkpoint"
	"quorate/resources/vm"
	"quorate/test/kit/fullfs"
	"quorate/test/kit/skip"
)

// sourceUUID is the UUID of the VM that each source has.
const sourceUUID = "0b0e7c3a-5d52-4f6e-9a41-7d3f2c1b8e90"

// vmSource is one way to get the VM web on Volume1.
type vmSource struct {
	name string
	// prepare makes what the VM comes from, and returns the request for it.
	prepare func(r *sourceRig) (run func() error)
	// identity says what happens if a highly available VM has sourceUUID.
	identity identityRule
	// highlyAvailable is true if the VM joins the cluster, and incomplete if it does that before its disks are copied.
	highlyAvailable, incomplete bool
	// moves is true if the directory is only renamed, which needs no space.
	moves bool
}

type identityRule int

const (
	getsItsOwn identityRule = iota
	staysOutside
	isRefused
)

var startAtOnce = &apipb.EarlyStart{NoWait: true}

var vmSources = []vmSource{
	{name: "create", prepare: func(r *sourceRig) func() error {
		request := &apipb.VmCreateRequest{Name: "web", Volume: "Volume1", MemoryMib: 64, Cpus: 1, Image: r.image()}
		return func() error { return errorOf(r.root.VmCreate(r.t.Context(), connect.NewRequest(request))) }
	}},
	{name: "clone", prepare: func(r *sourceRig) func() error {
		r.makeVM(r.m.Agent.Folder("Volume2", ""), "original", sourceUUID)
		return r.cloning("")
	}},
	{name: "clone of a template", prepare: func(r *sourceRig) func() error {
		r.makeVM(r.m.Agent.Folder("Volume2", ""), "original", sourceUUID)
		r.must(r.root.VmTemplate(r.t.Context(), connect.NewRequest(&apipb.VmTemplateRequest{Name: "original"})))
		return r.cloning("")
	}},
	{name: "clone of a checkpoint", prepare: func(r *sourceRig) func() error {
		r.withCheckpoint("original", "first")
		return r.cloning("first")
	}},
	{name: "import", identity: staysOutside, prepare: func(r *sourceRig) func() error { return r.importing(nil) }},
	{
		name: "import with a start", identity: isRefused, highlyAvailable: true, incomplete: true,
		prepare: func(r *sourceRig) func() error { return r.importing(startAtOnce) },
	},
	{name: "restore", identity: staysOutside, highlyAvailable: true, prepare: func(r *sourceRig) func() error { return r.restoring(nil) }},
	{
		name: "restore with a start", identity: isRefused, highlyAvailable: true, incomplete: true,
		prepare: func(r *sourceRig) func() error { return r.restoring(startAtOnce) },
	},
	{name: "trash", identity: isRefused, highlyAvailable: true, moves: true, prepare: func(r *sourceRig) func() error {
		r.addVM("Volume1", "web", sourceUUID)
		return r.trashing()
	}},
	{
		name: "trash during the copy", identity: isRefused, highlyAvailable: true, incomplete: true, moves: true,
		prepare: func(r *sourceRig) func() error {
			r.stopDuringCopy()
			return r.trashing()
		},
	},
	{name: "replica test", highlyAvailable: true, prepare: func(r *sourceRig) func() error { return r.testing(nil) }},
	{
		name: "replica test with a start", highlyAvailable: true, incomplete: true,
		prepare: func(r *sourceRig) func() error { return r.testing(startAtOnce) },
	},
	{
		name: "site failover", identity: isRefused, highlyAvailable: true,
		prepare: func(r *sourceRig) func() error { return r.failingOver(nil) },
	},
	{
		name: "site failover with a start", identity: isRefused, highlyAvailable: true, incomplete: true,
		prepare: func(r *sourceRig) func() error { return r.failingOver(startAtOnce) },
	},
}

func (r *sourceRig) image() string {
	path := filepath.Join(r.t.TempDir(), "web.raw")
	write(r.t, path, diskData())
	return path
}

func (r *sourceRig) cloning(checkpointName string) func() error {
	request := &apipb.VmCloneRequest{Name: "original", NewName: "web", Volume: "Volume1", Checkpoint: checkpointName}
	return func() error { return errorOf(r.root.VmClone(r.t.Context(), connect.NewRequest(request))) }
}

// withCheckpoint makes a highly available VM whose directory has one checkpoint.
func (r *sourceRig) withCheckpoint(name, checkpointName string) {
	ctx, folder := r.t.Context(), r.m.Agent.Folder("Volume2", name)
	disk := r.makeVM(filepath.Dir(folder), name, "").Disks[0]
	list := &pb.Checkpoints{
		List: []*pb.Checkpoint{{Id: 1, Name: checkpointName, Complete: true}}, Current: 1, Top: 1, Next: 1, Revision: 1,
		Disks: []*pb.CheckpointDisk{{Path: disk.Path, Format: disk.Format, Size: disk.Size}},
	}
	r.must(nil, checkpoint.DisksOf(folder, list).NewLayer(ctx, 1, 0))
	r.must(nil, checkpoint.Server{}.WriteIndex(ctx, folder, list, false))
	r.must(r.root.VmAdd(ctx, connect.NewRequest(&apipb.VmAddRequest{Name: name})))
}

func (r *sourceRig) importing(start *apipb.EarlyStart) func() error {
	image := r.image()
	description := filepath.Join(filepath.Dir(image), "web.xml")
	write(r.t, description, []byte(`<domain type="kvm"><name>web</name><uuid>`+sourceUUID+`</uuid><memory unit="MiB">64</memory>`+
		`<vcpu>1</vcpu><os><type arch="x86_64">hvm</type></os><devices><disk type="file" device="disk"><driver type="raw"/>`+
		`<source file="web.raw"/><target dev="vda" bus="virtio"/></disk></devices></domain>`))
	request := &apipb.VmImportRequest{Files: []string{description}, Volume: "Volume1", Start: start}
	return func() error { return errorOf(r.root.VmImport(r.t.Context(), connect.NewRequest(request))) }
}

func (r *sourceRig) restoring(start *apipb.EarlyStart) func() error {
	r.storePoint(r.target, "web", sourceUUID)
	request := &apipb.BackupRestoreRequest{
		Point: &apipb.BackupChoice{Machine: "web", Point: pointID}, NewName: "web", KeepIdentity: true, Volume: "Volume1", Start: start,
	}
	return func() error { return drain(r.root.BackupRestore(r.t.Context(), connect.NewRequest(request))) }
}

// stopDuringCopy leaves the VM web off, with disks that are not copied from their restore point yet.
func (r *sourceRig) stopDuringCopy() {
	r.must(nil, r.restoring(startAtOnce)())
	r.must(r.root.VmStop(r.t.Context(), connect.NewRequest(&apipb.VmStopRequest{Name: "web", Hard: true})))
}

func (r *sourceRig) trashing() func() error {
	deleted, err := r.root.VmDelete(r.t.Context(), connect.NewRequest(&apipb.VmDeleteRequest{Name: "web"}))
	r.must(nil, err)
	request := &apipb.TrashRestoreRequest{Entry: deleted.Msg.Trash}
	return func() error { return errorOf(r.root.TrashRestore(r.t.Context(), connect.NewRequest(request))) }
}

// standBy gives the cluster the replica of a VM of its peer.
func (r *sourceRig) standBy(name string) {
	r.storePoint(filepath.Join(r.folder(agent.ReplicasFolder), peerName), name, sourceUUID)
	r.state(func(s *pb.State) {
		s.Replicas = map[string]*pb.Replica{name: {Machine: name, Peer: peerName, Role: pb.ReplicaRole_REPLICA_ROLE_STANDBY}}
	})
	r.keepState()
}

func (r *sourceRig) testing(start *apipb.EarlyStart) func() error {
	r.standBy("original")
	request := &apipb.ReplicaTestRequest{Machine: "original", NewName: "web", Start: start}
	return func() error { return drain(r.root.ReplicaTest(r.t.Context(), connect.NewRequest(request))) }
}

func (r *sourceRig) failingOver(start *apipb.EarlyStart) func() error {
	r.standBy("web")
	request := &apipb.ReplicaFailoverRequest{Machine: "web", Force: true, Start: start}
	return func() error { return drain(r.root.ReplicaFailover(r.t.Context(), connect.NewRequest(request))) }
}

// checkAbsent returns an error if the VM web exists. Hidden directories are allowed only after a crash.
func (r *sourceRig) checkAbsent(crashed bool) error {
	if _, err := os.Lstat(r.folder("web")); err == nil {
		return errors.New("the directory of web exists")
	}
	if left, _ := filepath.Glob(r.folder(".web*")); len(left) > 0 && !crashed {
		return fmt.Errorf("the files %v remain", left)
	}
	if s := r.m.DB.Clone(); len(s.Claims) > 0 {
		return fmt.Errorf("the claims %v remain", s.Claims)
	}
	return nil
}

// checkWhole returns an error unless the VM web has its data, or holds their origin while it is highly available.
func (r *sourceRig) checkWhole(s vmSource) error {
	settings, err := vm.Load(r.folder("web"))
	if err != nil {
		return err
	}
	if s.incomplete {
		if err := vm.CheckComplete(r.folder("web")); !errors.Is(err, vm.ErrIncomplete) {
			return fmt.Errorf("the directory does not say that the disks are incomplete: %w", err)
		}
		if g := r.group("web"); g != nil && g.Checkpoints.GetFill() == nil {
			return errors.New("web is highly available, but the database does not hold the origin of its disks")
		}
		return nil
	}
	data, err := os.ReadFile(filepath.Join(r.folder("web"), settings.Disks[0].Path))
	if err != nil || !bytes.Equal(data, diskData()) {
		return errors.Join(errors.New("the disk of web differs from its source"), err)
	}
	return nil
}

// checkDone returns an error unless a request has had its whole effect.
func (r *sourceRig) checkDone(s vmSource, err error) error {
	if err != nil {
		return fmt.Errorf("the request failed: %w", err)
	}
	if known := r.group("web") != nil; known != s.highlyAvailable {
		return fmt.Errorf("web is highly available: %v, want %v", known, s.highlyAvailable)
	}
	return r.checkWhole(s)
}

// checkRefused returns an error unless a request was refused with one of some words, and has changed nothing.
func (r *sourceRig) checkRefused(err error, words ...string) error {
	if err == nil || !slices.ContainsFunc(words, func(w string) bool { return strings.Contains(err.Error(), w) }) {
		return errors.Join(fmt.Errorf("want a refusal with one of %q", words), err)
	}
	return r.checkAbsent(false)
}

// trials are what each source must stand. They return what is wrong, so that a mutant can be expected to fail them.
var trials = map[string]func(t *testing.T, s vmSource) error{
	"undisturbed": func(t *testing.T, s vmSource) error {
		r := newSourceRig(t)
		return r.checkDone(s, s.prepare(r)())
	},
	"name of a group": func(t *testing.T, s vmSource) error {
		return nameTaken(t, s, func(r *sourceRig) {
			add := &pb.GroupAdd{Group: &pb.Group{Name: "WEB", Type: cluster.TypeRole, Owner: 1}}
			r.must(r.apply(&pb.Command{Kind: &pb.Command_GroupAdd{GroupAdd: add}}))
		})
	},
	"name on another volume": func(t *testing.T, s vmSource) error {
		return nameTaken(t, s, func(r *sourceRig) { r.makeVM(r.m.Agent.Folder("Volume2", ""), "Web", "") })
	},
	"name of a file": func(t *testing.T, s vmSource) error {
		return nameTaken(t, s, func(r *sourceRig) { write(t, r.folder("wEb"), nil) })
	},
	"identity taken": identityTaken,
	"volume full":    volumeFull,
	"cancel":         func(t *testing.T, s vmSource) error { return atEachStep(t, s, cancelAt) },
	"crash":          func(t *testing.T, s vmSource) error { return atEachStep(t, s, crashAt) },
}

func TestEverySourceOfAVM(t *testing.T) {
	skip.IfShort(t)
	skipWithoutQEMUImg(t)
	for _, s := range vmSources {
		for name, trial := range trials {
			t.Run(s.name+"/"+name, func(t *testing.T) {
				if err := trial(t, s); err != nil {
					t.Error(err)
				}
			})
		}
	}
}

func skipWithoutQEMUImg(t *testing.T) {
	if _, err := exec.LookPath("qemu-img"); err != nil || os.Geteuid() != 0 {
		t.Skip("it needs root, and qemu-img from Debian's qemu-utils")
	}
}

func nameTaken(t *testing.T, s vmSource, take func(*sourceRig)) error {
	r := newSourceRig(t)
	run := s.prepare(r)
	take(r)
	return r.checkRefused(run(), "there is already a VM", "the name is already in use", "is replaced there")
}

func identityTaken(t *testing.T, s vmSource) error {
	r := newSourceRig(t)
	run := s.prepare(r)
	r.addVM("Volume2", "rival", sourceUUID)
	err := run()
	switch s.identity {
	case isRefused:
		return r.checkRefused(err, "the UUID "+sourceUUID+", which rival has now")
	case staysOutside:
		s.highlyAvailable = false
	case getsItsOwn:
		if settings, _ := vm.Load(r.folder("web")); settings.UUID == sourceUUID {
			return errors.New("web has the UUID of its source")
		}
	}
	return r.checkDone(s, err)
}

func volumeFull(t *testing.T, s vmSource) error {
	r := newSourceRig(t)
	fullfs.Mount(t, r.folder(""), 96) // the trash leaves 64 MiB free
	run := s.prepare(r)
	filler := fullfs.Fill(t, r.folder(""))
	info, err := os.Stat(filler)
	r.must(nil, err)
	r.must(nil, os.Truncate(filler, info.Size()-diskSize/4))
	if s.moves {
		return r.checkDone(s, run())
	}
	if err := r.checkRefused(run(), "free some space", "o space left"); err != nil {
		return err
	}
	r.must(nil, os.Remove(filler))
	return r.checkDone(s, run())
}

// atEachStep disturbs a request before its first command, a new one before its second command, and so on until one is not reached.
func atEachStep(t *testing.T, s vmSource, disturb func(r *sourceRig, s vmSource, run func() error, at *step) error) error {
	for n := 0; ; n++ {
		r := newSourceRig(t)
		at := &step{left: n}
		err := disturb(r, s, s.prepare(r), at)
		if at.command() == nil && n < 3 {
			return fmt.Errorf("the request has only %d commands, want at least those that begin, commit and end its task", n)
		} else if err != nil {
			return fmt.Errorf("before the command %v: %w", at.command(), err)
		} else if at.command() == nil {
			return nil
		}
	}
}

// step counts commands down to the one that is to be disturbed.
type step struct {
	mu      sync.Mutex
	left    int
	reached *pb.Command
}

func (s *step) is(cmd *pb.Command) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.left--
	if s.left == -1 {
		s.reached = proto.CloneOf(cmd)
	}
	return s.left == -1
}

func (s *step) command() *pb.Command {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reached
}

// cancelClaims reports whether a claim could be taken from its holder. It spares the short claim with which a failover makes its VM
// highly available, when that is on its volume already.
func (r *sourceRig) cancelClaims() (cancelled bool) {
	for _, t := range r.m.DB.Clone().Claims {
		if t.Operation != pb.Operation_OPERATION_SETTINGS_CHANGE {
			_, err := r.apply(&pb.Command{Kind: &pb.Command_TaskCancel{TaskCancel: &pb.TaskCancel{Id: t.Id, Force: true}}})
			cancelled = err == nil
		}
	}
	return cancelled
}

// cancelAt takes the claim from the request. Before its commit that must leave nothing, and afterwards it must be refused.
func cancelAt(r *sourceRig, s vmSource, run func() error, at *step) error {
	var cancelled atomic.Bool
	r.setIntercept(func(cmd *pb.Command) {
		if at.is(cmd) {
			cancelled.Store(r.cancelClaims())
		}
	})
	err := run()
	if !cancelled.Load() {
		return r.checkDone(s, err)
	}
	if err := r.checkRefused(err, "was cancelled"); err != nil {
		return err
	}
	return r.checkDone(s, run())
}

// crashAt ends the handler without its cleanup. The VM must be whole or absent, and one more command must complete it.
func crashAt(r *sourceRig, s vmSource, run func() error, at *step) error {
	r.setIntercept(func(cmd *pb.Command) {
		if at.is(cmd) {
			panic(http.ErrAbortHandler)
		}
	})
	_ = run() // the connection breaks
	r.endClaims()
	if r.checkAbsent(true) == nil {
		if err := r.checkDone(s, run()); err != nil {
			return fmt.Errorf("when the request is repeated: %w", err)
		}
		if left, _ := filepath.Glob(r.folder(".web*")); len(left) > 0 {
			return fmt.Errorf("the files %v remain after the request was repeated", left)
		}
		return nil
	}
	if err := r.checkWhole(s); err != nil || !s.highlyAvailable || r.group("web") != nil {
		return err
	}
	if strings.HasPrefix(s.name, "site failover") { // it is continued by the same request
		return r.checkDone(s, run())
	}
	return r.checkDone(s, errorOf(r.root.VmAdd(r.t.Context(), connect.NewRequest(&apipb.VmAddRequest{Name: "web"}))))
}

// Whatever happens to a restore that replaces a VM, the previous disks exist: in their place, or in the trash.
func TestReplacementLosesNothingAtAnyStep(t *testing.T) {
	for _, crash := range []bool{false, true} {
		err := atEachStep(t, vmSource{highlyAvailable: true, prepare: (*sourceRig).replacing},
			func(r *sourceRig, s vmSource, run func() error, at *step) error {
				r.setIntercept(func(cmd *pb.Command) {
					if !at.is(cmd) {
						return
					}
					if crash {
						panic(http.ErrAbortHandler)
					}
					r.cancelClaims()
				})
				failed := run()
				r.endClaims()
				if beginsWith(filepath.Join(r.folder("web"), "disk0.raw"), previousWord) {
					if failed == nil {
						return errors.New("the restore has succeeded, but web has its previous disk")
					}
					return r.checkDone(s, run())
				}
				trashed, _ := filepath.Glob(r.folder(".trash/*/content/disk0.raw"))
				if len(trashed) != 1 || !beginsWith(trashed[0], previousWord) {
					return fmt.Errorf("web was replaced, but the trash has %v instead of its previous disk", trashed)
				}
				if !crash {
					return r.checkDone(s, failed)
				}
				return r.checkWhole(s)
			})
		if err != nil {
			t.Errorf("crash %v: %v", crash, err)
		}
	}
}

// previousWord is the disk of a VM that is to be replaced.
const previousWord = "previous"

func (r *sourceRig) replacing() func() error {
	r.storePoint(r.target, "web", sourceUUID)
	r.addVM("Volume1", "web", sourceUUID)
	write(r.t, filepath.Join(r.folder("web"), "disk0.raw"), []byte(previousWord))
	request := &apipb.BackupRestoreRequest{Point: &apipb.BackupChoice{Machine: "web", Point: pointID}, Replace: true}
	return func() error { return drain(r.root.BackupRestore(r.t.Context(), connect.NewRequest(request))) }
}

func beginsWith(path, word string) bool {
	data, err := os.ReadFile(path)
	return err == nil && bytes.HasPrefix(data, []byte(word))
}

func TestVMIsNotAddedWithoutItsImportedFiles(t *testing.T) {
	skip.IfShort(t)
	skipWithoutQEMUImg(t)
	r := newSourceRig(t)
	r.must(nil, r.importing(startAtOnce)())
	image := r.group("web").Checkpoints.Fill.Source.Import.Images["disk0.raw"].Path
	r.must(r.root.VmStop(t.Context(), connect.NewRequest(&apipb.VmStopRequest{Name: "web", Hard: true})))
	r.must(r.root.VmRemove(t.Context(), connect.NewRequest(&apipb.VmRemoveRequest{Name: "web"})))
	add := func() error {
		return errorOf(r.root.VmAdd(t.Context(), connect.NewRequest(&apipb.VmAddRequest{Name: "web"})))
	}
	r.must(nil, os.Rename(image, image+".away"))
	wantError(t, "vm add without the image", add(), connect.CodeFailedPrecondition, "the imported files are gone or changed")
	r.must(nil, os.Rename(image+".away", image))
	r.must(nil, r.checkDone(vmSource{highlyAvailable: true, incomplete: true}, add()))
}

// Before format 17, a crash in the exchange of two VMs leaves the previous one in the trash, and its name without a directory.
func TestTrashFillsThePlaceOfALostDirectory(t *testing.T) {
	r := newSourceRig(t)
	r.addVM("Volume1", "web", sourceUUID)
	restore := r.trashing()
	r.addVM("Volume1", "web", sourceUUID)
	r.must(nil, os.RemoveAll(r.folder("web")))
	r.must(nil, r.checkDone(vmSource{highlyAvailable: true}, restore()))
}

// Regression: a VM that came back during the copy of its disks did not hold its restore point, which could then be removed.
func TestReturningVMHoldsItsRestorePoint(t *testing.T) {
	skip.IfShort(t)
	skipWithoutQEMUImg(t)
	removing := func(r *sourceRig) func() error {
		r.must(r.root.VmRemove(r.t.Context(), connect.NewRequest(&apipb.VmRemoveRequest{Name: "web"})))
		return func() error {
			return errorOf(r.root.VmAdd(r.t.Context(), connect.NewRequest(&apipb.VmAddRequest{Name: "web"})))
		}
	}
	for way, leave := range map[string]func(*sourceRig) func() error{"trash": (*sourceRig).trashing, "vm add": removing} {
		for _, format := range []uint32{cluster.PreviousFormat, cluster.Format} {
			prepare := func(t *testing.T) (r *sourceRig, comeBack, removePoint func() error) {
				r = newSourceRig(t)
				r.state(func(s *pb.State) { s.Cluster.Format = format })
				r.keepState()
				r.stopDuringCopy()
				remove := &apipb.BackupRemoveRequest{Point: &apipb.BackupChoice{Machine: "web", Point: pointID}}
				return r, leave(r), func() error { return errorOf(r.root.BackupRemove(t.Context(), connect.NewRequest(remove))) }
			}
			t.Run(fmt.Sprintf("%s/format %d/held", way, format), func(t *testing.T) {
				r, comeBack, removePoint := prepare(t)
				r.must(nil, comeBack())
				wantError(t, "the removal of the restore point", removePoint(), connect.CodeFailedPrecondition, "still being copied")
			})
			t.Run(fmt.Sprintf("%s/format %d/gone", way, format), func(t *testing.T) {
				r, comeBack, removePoint := prepare(t)
				r.must(nil, removePoint())
				before, _ := filepath.Glob(r.folder("*"))
				wantError(t, "the return", comeBack(), connect.CodeFailedPrecondition, "nothing was changed", pointID+" is no longer in nas")
				if after, _ := filepath.Glob(r.folder("*")); !slices.Equal(before, after) || r.group("web") != nil {
					t.Errorf("after the refusal the volume has %v and the cluster %v, want %v and no VM", after, r.group("web"), before)
				}
			})
		}
	}
}
