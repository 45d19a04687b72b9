package api

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/node/agent"
	"quorate/node/claim"
	"quorate/node/localdb"
	"quorate/protection"
	"quorate/protection/store"
	"quorate/resources/vm"
)

// sourceRig is a cluster of one node with real handlers, files and stores. Its database applies each command at once, so a test can
// cancel a task or crash the handler at any command. No agent runs: a VM is online as soon as it is asked to start.
type sourceRig struct {
	*mediaRig
	agent.Cluster
	t *testing.T
	// target is the directory of the backup target nas.
	target string
	// commands numbers the commands, since the database applies an ID only once.
	commands atomic.Uint64

	mu sync.Mutex
	// intercept, if not nil, is called before each command of a handler is applied.
	intercept func(*pb.Command)
}

const (
	targetName = "nas"
	peerName   = "far"
	pointID    = "20260101-000000-1"
	// diskWord begins the disk of the VM that each source has.
	diskWord = "the data"
	diskSize = 4 << 20
)

func newSourceRig(t *testing.T) *sourceRig {
	r := &sourceRig{mediaRig: newMediaRig(t), t: t, target: t.TempDir()}
	r.m.Replicator, r.m.Agent.Cluster = r, r
	r.m.Agent.Claims.Cluster = r
	r.state(func(s *pb.State) {
		s.Cluster = &pb.Cluster{Name: "near", Format: cluster.Format}
		s.Nodes = map[uint64]*pb.Node{1: {
			Id: 1, Name: "s1", State: pb.NodeState_NODE_STATE_UP, Epoch: 1, Facts: &pb.NodeFacts{MemoryMib: 8192, Format: cluster.Format},
		}}
		s.BackupTargets = map[string]*pb.BackupTarget{targetName: {Name: targetName, Directory: r.target}}
		// The peer has no address, and has been silent for long enough that a forced failover does not wait for it.
		s.Peers = map[string]*pb.Peer{peerName: {Name: peerName, Volume: "Volume1", Silent: "it is lost", SilentMs: 1}}
		s.Replicas = map[string]*pb.Replica{}
	})
	r.keepState()
	return r
}

// keepState makes what state has changed the basis of all later commands.
func (r *sourceRig) keepState() {
	snapshot, err := r.m.DB.Snapshot()
	r.must(nil, err)
	r.must(nil, r.m.DB.Restore(snapshot))
}

func (r *sourceRig) must(_ any, err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *sourceRig) setIntercept(f func(*pb.Command)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.intercept = f
}

// Barrier implements agent.Cluster.
func (*sourceRig) Barrier(context.Context) error { return nil }

// Propose implements agent.Cluster.
func (r *sourceRig) Propose(ctx context.Context, cmd *pb.Command) (*pb.Result, error) {
	r.mu.Lock()
	intercept := r.intercept
	r.mu.Unlock()
	if intercept != nil {
		intercept(cmd)
	}
	cmd.Claim = claim.ID(ctx)
	res, err := r.apply(cmd)
	r.actAsOwner()
	return res, err
}

func (r *sourceRig) apply(cmd *pb.Command) (*pb.Result, error) {
	cmd.Id = r.commands.Add(1)
	cmd.AtMs = time.Now().UnixMilli()
	if err := r.m.DB.Allowed(cmd); err != nil {
		return nil, err
	}
	res, err := r.m.DB.Commit(cmd, 1)
	if err == nil && res.Code != pb.Code_CODE_OK {
		err = &localdb.RefusedError{Result: res}
	}
	return res, err
}

// actAsOwner reports each VM in the state that is wished for it, and confirms its checkpoints. A command that is refused now is
// repeated after the next one.
func (r *sourceRig) actAsOwner() {
	for name, g := range r.m.DB.Clone().Groups {
		if cluster.CheckpointsUnsettled(g) {
			begin := &pb.CheckpointsBegin{Group: name, Epoch: g.Epoch}
			if work, err := r.apply(&pb.Command{Kind: &pb.Command_CheckpointsBegin{CheckpointsBegin: begin}}); err == nil {
				end := &pb.CheckpointsEnd{Group: name, Epoch: g.Epoch, Work: work.Number, Settled: g.Checkpoints.Revision}
				_, _ = r.apply(&pb.Command{Kind: &pb.Command_CheckpointsEnd{CheckpointsEnd: end}})
			}
		}
		status := &pb.GroupStatus{State: pb.GroupState_GROUP_STATE_OFFLINE, Node: 1, Epoch: g.Epoch}
		if g.Desire == pb.Desire_DESIRE_STARTED {
			status.State = pb.GroupState_GROUP_STATE_ONLINE
		}
		if status.State != g.Status.State {
			_, _ = r.apply(&pb.Command{Kind: &pb.Command_GroupReport{GroupReport: &pb.GroupReport{Name: name, Status: status}}})
		}
	}
}

// endClaims releases all claims, as the agent does after a restart of clusterd.
func (r *sourceRig) endClaims() {
	for _, t := range r.m.DB.Clone().Claims {
		r.must(r.apply(&pb.Command{Kind: &pb.Command_TaskEnd{TaskEnd: &pb.TaskEnd{Id: t.Id, Reason: "clusterd was restarted"}}}))
	}
}

func (r *sourceRig) folder(name string) string { return r.m.Agent.Folder("Volume1", name) }

func (r *sourceRig) group(name string) *pb.Group { return r.m.DB.Clone().Groups[name] }

func diskData() []byte { return bytes.Repeat([]byte(diskWord), diskSize/len(diskWord)) }

// makeVM writes a VM to a directory without the API. It gets the UUID, unless that is empty.
func (r *sourceRig) makeVM(root, name, uuid string) vm.Settings {
	r.t.Helper()
	s, err := vm.Create(r.t.Context(), root, vm.Spec{Name: name, MemoryMiB: 64, CPUs: 1, DiskSize: diskSize})
	r.must(nil, err)
	s.UUID = cmp.Or(uuid, s.UUID)
	text, err := s.Encode()
	r.must(nil, err)
	write(r.t, vm.SettingsPath(filepath.Join(root, name)), text)
	write(r.t, filepath.Join(root, name, s.Disks[0].Path), diskData())
	return s
}

// addVM makes a highly available VM.
func (r *sourceRig) addVM(volume, name, uuid string) {
	r.t.Helper()
	r.makeVM(r.m.Agent.Folder(volume, ""), name, uuid)
	r.must(r.root.VmAdd(r.t.Context(), connect.NewRequest(&apipb.VmAddRequest{Name: name})))
}

// storePoint writes a restore point of a VM that exists nowhere else.
func (r *sourceRig) storePoint(dir, name, uuid string) {
	r.t.Helper()
	settings := r.makeVM(r.t.TempDir(), name, uuid)
	text, err := settings.Encode()
	r.must(nil, err)
	st := store.New(store.Options{Dir: dir})
	r.must(nil, errors.Join(os.MkdirAll(dir, 0o700), st.Init(r.t.Context())))
	snapshot := func(context.Context, protection.Base) (protection.Snapshot, error) {
		return oneDisk{name: settings.Disks[0].Path, settings: text}, nil
	}
	r.must(st.Write(r.t.Context(), store.Request{Machine: name, ID: pointID}, snapshot))
}

// oneDisk implements protection.Snapshot and protection.Disk.
type oneDisk struct {
	name     string
	settings []byte
}

func (d oneDisk) Moment() protection.Moment {
	return protection.Moment{Time: time.Now(), Consistency: protection.Off, Files: map[string][]byte{"settings.yaml": d.settings}}
}

func (d oneDisk) Disks() []protection.Disk        { return []protection.Disk{d} }
func (oneDisk) Close(context.Context, bool) error { return nil }
func (d oneDisk) Name() string                    { return d.name }
func (oneDisk) Size() int64                       { return diskSize }

func (oneDisk) Extents(context.Context) ([]protection.Extent, bool, error) {
	return []protection.Extent{{Length: diskSize}}, false, nil
}

func (oneDisk) Read(_ context.Context, b []byte, offset int64) error {
	copy(b, diskData()[offset:])
	return nil
}

// drain reads a stream to its end.
func drain[T any](stream *connect.ServerStreamForClient[T], err error) error {
	if err != nil {
		return err
	}
	defer stream.Close()
	for stream.Receive() {
		continue
	}
	return stream.Err()
}

func errorOf(_ any, err error) error { return err }
