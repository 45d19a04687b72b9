package member

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/host/disk/san"
	"quorate/node/agent"
	"quorate/node/localdb"
	"quorate/node/noded/nodedtest"
	"quorate/resources"
)

// newTestMember returns a member that has only a node ID and a database filled by change.
func newTestMember(node uint64, change func(*pb.State)) *Member {
	m := New(&agent.Agent{
		ID: &trust.Identity{NodeID: node, NodeName: fmt.Sprintf("s%d", node)}, DB: localdb.New(), Log: zap.NewNop(),
	})
	m.DB.View(change) // no other goroutine uses the state yet
	return m
}

// withLUN returns a node and a group's disk resource that is a LUN.
func withLUN(t *testing.T) (*nodedtest.LUN, *Member, *pb.Resource) {
	t.Helper()
	s, err := san.Open(san.Options{StateDir: t.TempDir(), Log: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	k := &nodedtest.LUN{File: filepath.Join(t.TempDir(), "lun")}
	if err := os.WriteFile(k.File, make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	m := newTestMember(2, func(s *pb.State) {
		s.Cluster = &pb.Cluster{Id: "c", Sensitivity: "normal"}
		s.Nodes = map[uint64]*pb.Node{2: {Id: 2, Epoch: 7}}
		s.Disks = map[string]*pb.Disk{
			"naa.1": {Id: "naa.1", Name: "Cluster Disk 1", Url: "/dev/there", NodeUrls: map[uint64]string{2: "/dev/here"}},
		}
	})
	m.Server, m.Agent.Keeper = &agent.Server{SAN: s}, k
	m.Agent.Server = m.Server
	return k, m, &pb.Resource{
		Name: "data", Type: resources.TypeDisk, Settings: map[string]string{"lun": "Cluster Disk 1", "mount": filepath.Join(t.TempDir(), "db")},
	}
}

// TestLUNIsRefusedWithRemedy checks that the refusal of a LUN says what to do instead.
func TestLUNIsRefusedWithRemedy(t *testing.T) {
	k, m, res := withLUN(t)
	holds := connect.NewError(connect.CodeAlreadyExists, errors.New("it bears a GPT partition table"))
	for _, c := range []struct {
		format string
		refuse error
		says   string
	}{
		{
			"", connect.NewError(connect.CodeNotFound, errors.New("nothing is on it")),
			"Cluster Disk 1 is empty: choose a file system for it, as in format=ext4",
		},
		{
			"", holds, "Cluster Disk 1 cannot be a group's disk: it bears a GPT partition table, and a group's disk needs ext4 or XFS. " +
				"With format=ext4 and --force",
		},
		{
			"ext4", holds, "Cluster Disk 1 is not empty: it bears a GPT partition table. Without format=, an existing ext4 or XFS file system is " +
				"used as it is. --force formats the LUN",
		},
		{
			"ext4", connect.NewError(connect.CodeFailedPrecondition, errors.New("another cluster uses that LUN")),
			"Cluster Disk 1 cannot be a group's disk: another cluster uses that LUN",
		},
	} {
		res.Settings["format"], k.Refuse = c.format, c.refuse
		err := m.prepareLUN(t.Context(), &pb.ResourceSet{Group: "shop", Resource: res}, false)
		if connect.CodeOf(err) != connect.CodeFailedPrecondition || !strings.Contains(err.Error(), c.says) {
			t.Errorf("prepareLUN with format=%s and the refusal %v = %v, want FailedPrecondition that contains %q", c.format, c.refuse, err, c.says)
		}
		if k.Asked.Empty != (c.format != "") || k.Asked.Force {
			t.Errorf("request to noded = %v, want Empty = %v and no Force", k.Asked, c.format != "")
		}
	}
}

// TestAddDisksNeedsAllNodesUp checks that a node that is down causes an immediate error with a remedy,
// instead of a wait.
func TestAddDisksNeedsAllNodesUp(t *testing.T) {
	m := newTestMember(1, func(s *pb.State) {
		s.Nodes = map[uint64]*pb.Node{
			1: {Id: 1, Name: "s1", State: pb.NodeState_NODE_STATE_UP}, 2: {Id: 2, Name: "s2", State: pb.NodeState_NODE_STATE_DOWN},
		}
	})
	_, _, err := m.AddDisks(t.Context(), "")
	if connect.CodeOf(err) != connect.CodeFailedPrecondition || !strings.Contains(err.Error(), "s2 is not up") {
		t.Errorf("AddDisks with s2 down = %v, want FailedPrecondition that s2 is not up", err)
	}
}

// TestSavedMachineWaitsForClosedVolume checks that for a saved VM on a closed volume no node is checked, and
// discarding the state is not suggested.
func TestSavedMachineWaitsForClosedVolume(t *testing.T) {
	m := newTestMember(1, func(s *pb.State) {
		s.Volumes = map[string]*pb.Volume{"Volume1": {Name: "Volume1", Maintenance: true}}
		s.Groups = map[string]*pb.Group{"db": {Name: "db", Volume: "Volume1", Saved: &pb.SavedState{}}}
	})
	if err := m.Settle(t.Context(), "db"); err != nil {
		t.Error(err)
	}
}
