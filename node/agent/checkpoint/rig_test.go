package checkpoint_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/node/agent/checkpoint"
	"quorate/node/localdb"
	"quorate/resources/vm"
	"quorate/resources/vm/changes"
)

const (
	name     = "web"
	diskSize = 8 << 20
	block    = 32 << 10 // half a cluster of qcow2, so that writes have to copy from the layer below
)

// rig is one node with a database, a real QEMU without a guest, and a worker.
type rig struct {
	t      *testing.T
	db     *localdb.Database
	ids    atomic.Uint64
	host   *vm.Host
	folder string
	second string // the path of the second disk in the settings
	m      *vm.Machine
	worker *checkpoint.Worker
	// before is called before each proposal of the worker, and may fail it.
	before func(*pb.Command) error
	// unread fails the worker's reads from the leader.
	unread error
	// want is the expected content of each disk, and at is its content at each checkpoint.
	want map[string][]byte
	at   map[uint64]map[string][]byte
}

func newRig(t *testing.T, hardware vm.Hardware) *rig {
	t.Helper()
	run, err := os.MkdirTemp("", "qc-") // a short path, because it holds sockets
	must(t, err)
	t.Cleanup(func() {
		_, err := vm.KillAll(context.Background(), run)
		must(t, err)
		must(t, os.RemoveAll(run))
	})
	r := &rig{t: t, second: "данные, 1.qcow2", want: map[string][]byte{}, at: map[uint64]map[string][]byte{}}
	r.host, err = vm.NewHost(vm.Options{RunDir: run, Accel: vm.AccelTCG})
	must(t, err)
	root := t.TempDir()
	_, err = vm.Create(t.Context(), root, vm.Spec{Name: name, MemoryMiB: 64, CPUs: 1, DiskSize: diskSize, Hardware: hardware})
	must(t, err)
	r.folder = filepath.Join(root, name)
	command(t, "qemu-img", "create", "-q", "-f", "qcow2", filepath.Join(r.folder, "данные, 1.qcow2"), fmt.Sprint(diskSize))
	_, err = changes.Run(t.Context(), r.host, r.folder, nil, changes.AddDisk{Path: "данные, 1.qcow2", Bus: vm.SCSI},
		func(_, _ vm.Settings) error { return nil })
	must(t, err)
	r.want["disk0.raw"], r.want["данные, 1.qcow2"] = make([]byte, diskSize), make([]byte, diskSize)
	r.newDatabase()
	return r
}

// annexSecondDisk moves the second disk to another volume.
func (r *rig) annexSecondDisk() {
	path := filepath.Join(r.t.TempDir(), name+"@abcdef", r.second)
	must(r.t, vm.MakeAnnex(path))
	must(r.t, os.Rename(filepath.Join(r.folder, r.second), path))
	for _, c := range []changes.Change{changes.RemoveDisk{Disk: r.second}, changes.AddDisk{Path: path, Bus: vm.SCSI}} {
		_, err := changes.Run(r.t.Context(), r.host, r.folder, nil, c, func(_, _ vm.Settings) error { return nil })
		must(r.t, err)
	}
	r.want[path] = r.want[r.second]
	delete(r.want, r.second)
	r.second = path
}

// newDatabase creates a database with the VM, stopped and without checkpoints.
func (r *rig) newDatabase() {
	d := cluster.Found(&pb.Cluster{Name: "c", Format: cluster.Format}, &pb.Node{Id: 1, Name: "s1"})
	d.State().Volumes = map[string]*pb.Volume{"v": {Name: "v"}}
	data, err := d.Snapshot()
	must(r.t, err)
	r.db = localdb.New()
	must(r.t, r.db.Restore(data))
	r.commit(&pb.Command{
		Kind: &pb.Command_GroupAdd{GroupAdd: &pb.GroupAdd{Group: &pb.Group{Name: name, Type: cluster.TypeVM, Volume: "v", Owner: 1}}},
	})
	r.worker = &checkpoint.Worker{Node: r, DB: r.db, Clock: clock{}, Folders: checkpoint.Server{
		Machine: func(string) *vm.Machine { return r.m },
		SavedBy: func(context.Context, vm.Settings, string) (*pb.SavedBy, error) { return &pb.SavedBy{}, nil },
	}}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func command(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), args[0], args[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("running %v failed: %v: %s", args, err, out)
	}
}

type clock struct{}

func (clock) WallMS() int64 { return time.Now().UnixMilli() }
func (clock) Go(f func())   { go f() }
func (clock) Wait(ctx context.Context, d time.Duration, changed, or <-chan struct{}) error {
	select {
	case <-ctx.Done():
	case <-changed:
	case <-or:
	case <-time.After(d):
	}
	return ctx.Err()
}

func (r *rig) apply(cmd *pb.Command) (*pb.Result, error) {
	res, err := r.db.Commit(proto.CloneOf(cmd), 1)
	if err == nil && res.Code != pb.Code_CODE_OK {
		err = &localdb.RefusedError{Result: res}
	}
	return res, err
}

func (r *rig) Propose(ctx context.Context, cmd *pb.Command) (*pb.Result, error) {
	cmd.Id = r.ids.Add(1)
	return r.ProposeAgain(ctx, cmd)
}

func (r *rig) ProposeAgain(ctx context.Context, cmd *pb.Command) (*pb.Result, error) {
	if r.before != nil {
		if err := r.before(cmd); err != nil {
			return nil, err
		}
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return r.apply(cmd)
}

func (r *rig) GroupNow(ctx context.Context, _ string) (*pb.Group, error) {
	return r.group(), errors.Join(r.unread, ctx.Err())
}

func (r *rig) HomeOf(string) string { return r.folder }
func (r *rig) group() *pb.Group     { return r.db.Clone().Groups[name] }

func (r *rig) commit(cmd *pb.Command) uint64 {
	r.t.Helper()
	cmd.Id = r.ids.Add(1)
	res, err := r.apply(cmd)
	must(r.t, err)
	return res.Number
}

func (r *rig) report(state pb.GroupState) {
	r.t.Helper()
	report := &pb.GroupReport{Name: name, Status: &pb.GroupStatus{State: state, Node: 1, Epoch: 1}}
	if state == pb.GroupState_GROUP_STATE_STARTING {
		report.Saved = r.group().Saved.GetId()
	}
	r.commit(&pb.Command{Kind: &pb.Command_GroupReport{GroupReport: report}})
}

func (r *rig) desire(d pb.Desire) {
	r.commit(&pb.Command{Kind: &pb.Command_GroupDesire{GroupDesire: &pb.GroupDesire{Name: name, Desire: d}}})
}

// start starts the VM as the agent does.
func (r *rig) start() {
	r.t.Helper()
	ctx := r.t.Context()
	r.desire(pb.Desire_DESIRE_STARTED)
	r.report(pb.GroupState_GROUP_STATE_STARTING)
	must(r.t, r.worker.Settle(ctx, name, r.folder))
	s, err := vm.Load(r.folder)
	must(r.t, err)
	if saved := r.group().Saved; saved != nil {
		path := filepath.Join(r.folder, vm.CheckpointFolder, fmt.Sprint(saved.Revert, ".state"))
		r.m, err = r.host.Restore(ctx, r.folder, path, vm.StateInfo{Size: saved.Size, CRC32C: saved.Crc32C})
		must(r.t, err)
		r.commit(&pb.Command{
			Kind: &pb.Command_GroupResume{GroupResume: &pb.GroupResume{Name: name, Id: saved.Id, Epoch: 1, NodeEpoch: 1, Attempt: saved.Attempt}},
		})
		must(r.t, vm.UseUp(path))
		err = r.m.Cont(ctx)
	} else {
		r.m, err = r.host.Start(ctx, s, r.folder)
	}
	must(r.t, err)
	r.report(pb.GroupState_GROUP_STATE_ONLINE)
}

// kill powers the VM off.
func (r *rig) kill() {
	r.t.Helper()
	if r.m != nil {
		must(r.t, r.m.Kill(r.t.Context()))
		r.m = nil
	}
	r.desire(pb.Desire_DESIRE_STOPPED)
	r.report(pb.GroupState_GROUP_STATE_OFFLINE)
}

// write fills a block of each disk through its device, durably.
func (r *rig) write(n int, value byte) {
	r.t.Helper()
	q, err := r.m.Monitor(r.t.Context())
	must(r.t, err)
	for path, device := range map[string]string{"disk0.raw": "disk101-dev/virtio-backend", r.second: "disk301-dev"} {
		for _, do := range []string{fmt.Sprintf("write -P %d %d %d", value, n*block, block), "flush"} {
			var said string
			must(r.t,
				q.Execute(r.t.Context(), "human-monitor-command", map[string]any{"command-line": fmt.Sprintf("qemu-io -d %s %q", device, do)}, &said))
			if said != "" {
				r.t.Fatalf("qemu-io %s on %s printed %q, want no output", do, path, said)
			}
		}
		copy(r.want[path][n*block:], bytes.Repeat([]byte{value}, block))
	}
}

func clone(disks map[string][]byte) map[string][]byte {
	out := map[string][]byte{}
	for path, data := range disks {
		out[path] = bytes.Clone(data)
	}
	return out
}

func (r *rig) askCreate(memory bool) uint64 {
	id := r.commit(&pb.Command{Kind: &pb.Command_CheckpointCreate{CheckpointCreate: &pb.CheckpointCreate{Group: name, Memory: memory}}})
	r.at[id] = clone(r.want)
	return id
}

func (r *rig) create(memory bool) uint64 {
	r.t.Helper()
	id := r.askCreate(memory)
	r.settle()
	return id
}

func (r *rig) askDelete(ids ...uint64) {
	r.commit(&pb.Command{Kind: &pb.Command_CheckpointDelete{CheckpointDelete: &pb.CheckpointDelete{Group: name, Ids: ids}}})
}

func (r *rig) revert(id uint64) {
	r.t.Helper()
	r.commit(&pb.Command{Kind: &pb.Command_CheckpointRevert{CheckpointRevert: &pb.CheckpointRevert{Group: name, Id: id, StayOff: true}}})
	r.kill()
	r.settle()
	r.want = clone(r.at[id])
}

func (r *rig) tend(ctx context.Context) error {
	return r.worker.Tend(ctx, cluster.TendCheckpoints{Group: name, Epoch: 1})
}

// settle works until nothing is left to do.
func (r *rig) settle() {
	r.t.Helper()
	for {
		g := r.group()
		if _, merge := cluster.NextMerge(g.Checkpoints); !merge && g.Checkpoints.GetWork() == 0 && g.Checkpoints.GetRequest() == nil &&
			!cluster.CheckpointsUnsettled(g) {
			return
		}
		must(r.t, r.tend(r.t.Context()))
	}
}

// check compares the current state and each checkpoint with their expected contents. It follows the qcow2
// headers, as a tool other than Quorate would.
func (r *rig) check() {
	r.t.Helper()
	cp := r.group().Checkpoints
	s, err := vm.Load(r.folder)
	must(r.t, err)
	var all sync.WaitGroup
	same := func(what string, layer uint64, want map[string][]byte) {
		for i, d := range s.Disks {
			if want[d.Path] == nil {
				continue
			}
			path := d.Path
			format := d.Format
			copied := filepath.Join(r.t.TempDir(), "disk")
			if layer != 0 {
				path, format = vm.OverlayPath(layer, i), "qcow2"
			}
			if !filepath.IsAbs(path) {
				path = filepath.Join(r.folder, path)
			}
			all.Go(func() {
				out, err := exec.Command("qemu-img", "convert", "-U", "-f", format, "-O", "raw", path, copied).CombinedOutput()
				if has, _ := os.ReadFile(copied); err != nil || !bytes.Equal(has, want[d.Path]) {
					r.t.Errorf("%s: contents of %s differ from what was written (qemu-img: %v %s)", what, path, err, out)
				}
				_ = os.Remove(copied)
			})
		}
	}
	same("the present state", cp.GetTop(), r.want)
	for _, c := range cluster.UsableCheckpoints(cp) {
		same(c.Name, c.Layer, r.at[c.Id])
	}
	all.Wait()
	overlays, _ := filepath.Glob(filepath.Join(r.folder, vm.CheckpointFolder, "*.qcow2"))
	if len(overlays) != len(cp.GetList())*len(s.Disks) {
		r.t.Errorf("overlays of %d checkpoints = %v, want one per checkpoint and disk", len(cp.GetList()), overlays)
	}
	if r.m != nil {
		if st, err := r.m.Status(r.t.Context()); err != nil || !st.Running {
			r.t.Errorf("VM status = %v, %v, want running", st.Status, err)
		}
	}
	if r.t.Failed() {
		r.t.Fatalf("checkpoints at the time of the failure: %v", cp)
	}
}
