package agent

import (
	"context"
	"path/filepath"
	"testing"

	"go.uber.org/zap"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/node/localdb"
	"quorate/node/noded/nodedtest"
	"quorate/test/kit/skip"
)

// reportCounter is a fake Cluster that collects proposals.
type reportCounter struct {
	timingsOnlyCluster
	proposed chan *pb.Command
}

func (c reportCounter) Propose(_ context.Context, cmd *pb.Command) (*pb.Result, error) {
	c.proposed <- cmd
	return &pb.Result{}, nil
}

// TestStopOfClusterdReportsNoHungQEMU checks a poll whose query of QEMU is cancelled before its response.
func TestStopOfClusterdReportsNoHungQEMU(t *testing.T) {
	skip.IfShort(t)
	host, settings, root := smallMachine(t)
	mc, err := host.Start(t.Context(), settings, filepath.Join(root, "web"))
	if err != nil {
		t.Fatal(err)
	}
	defer mc.Kill(context.Background())
	if err := unix.Kill(mc.PID(), unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	state, _ := proto.Marshal(&pb.State{
		Cluster: &pb.Cluster{}, Nodes: map[uint64]*pb.Node{1: {Id: 1, State: pb.NodeState_NODE_STATE_UP}},
		Groups: map[string]*pb.Group{"web": {
			Name: "web", Type: cluster.TypeVM, Owner: 1, Epoch: 1, Desire: pb.Desire_DESIRE_STARTED,
			Status: &pb.GroupStatus{State: pb.GroupState_GROUP_STATE_ONLINE, Node: 1, Epoch: 1},
		}},
	})
	stopped, stop := context.WithCancel(t.Context())
	stop()
	fake := reportCounter{proposed: make(chan *pb.Command, 100)}
	a := &Agent{
		Cluster: fake, ID: &trust.Identity{NodeID: 1}, Log: zap.NewNop(), DB: localdb.New(), Ctx: stopped, Host: host,
		Moves: &moves{}, Keeper: nodedtest.Silent{}, machines: map[string]Machine{}, failing: map[string]string{}, wake: make(chan struct{}),
	}
	if err := a.DB.Restore(state); err != nil {
		t.Fatal(err)
	}
	a.Storage, a.guests = newStorageMoves(a), newGuests(a)
	a.Roles = &roles{a: a, all: map[string]*role{}}
	a.World = World{
		Machines: machines{a}, Services: a.Roles, Guest: func(Machine, cluster.LocalMachine, bool) *cluster.LocalGuest { return nil },
	}
	a.step()
	a.runningActions.Wait()
	if len(fake.proposed) > 0 {
		t.Errorf("a clusterd that stops has proposed %v", <-fake.proposed)
	}
}
