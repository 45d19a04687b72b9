// Package checkpoint carries out on a machine's owner what the database wants of its checkpoints: it
// makes them, returns to them, and merges those that were deleted.
//
// It is called by cluster/agent. It reaches files and QEMU through the interfaces of this file, so that
// the simulator runs it too.
//
// Traps: the database is the authority, and the index in the machine's folder follows it before the
// machine writes anything. Only a database that was restored or forced is behind the index, and then
// adopts it. The answer to a proposal may be lost, so whatever fails is repaired by what is committed.
package checkpoint

import (
	"context"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// Progress is told how many of how many bytes were merged.
type Progress func(done, total int64)

// Folders are the folders of machines, with the files of their checkpoints. Each change is durable.
type Folders interface {
	// Index returns what a folder has, or nil.
	Index(ctx context.Context, folder string) (*pb.Checkpoints, error)
	// WriteIndex makes the machine start with the present layers. If reverted is set, its TPM first gets
	// the state of the current checkpoint.
	WriteIndex(ctx context.Context, folder string, cp *pb.Checkpoints, reverted bool) error
	// NewLayer makes the empty layer of the request and its other files, and returns the disks that it is of.
	NewLayer(ctx context.Context, g *pb.Group, folder string) ([]*pb.CheckpointDisk, error)
	// Merge does a merge of layers that no process uses. It is also called after Process.Merge, for the
	// layers that the process does not have.
	Merge(ctx context.Context, folder string, cp *pb.Checkpoints, m cluster.Merge, merged bool, progress Progress) error
	// Sweep removes the files that a machine does not need any more.
	Sweep(ctx context.Context, g *pb.Group, folder string) error
	// Used returns the space that the files take, in bytes.
	Used(ctx context.Context, folder string) (int64, error)
	// Process returns the process of a machine on this node, or nil.
	Process(group string) Process
}

// Process is the QEMU of a machine.
type Process interface {
	// Follow ends whatever earlier work has left, and makes it write to the top layer. That is the layer
	// to which it writes now, or the one above it, which is empty or equal.
	Follow(ctx context.Context, cp *pb.Checkpoints) error
	// Remember is Follow for a new checkpoint with the machine's memory.
	Remember(ctx context.Context, cp *pb.Checkpoints) (*pb.SavedState, error)
	// Merge does a merge of layers that it uses. After one of the top layer it is paused.
	Merge(ctx context.Context, cp *pb.Checkpoints, m cluster.Merge, progress Progress) error
	// Resume continues the machine if one of the other methods has paused it.
	Resume(ctx context.Context) error
	Gone() bool
}

// Node is the node on which the work is done.
type Node interface {
	Propose(ctx context.Context, cmd *pb.Command) (*pb.Result, error)
	ProposeAgain(ctx context.Context, cmd *pb.Command) (*pb.Result, error)
	// GroupNow returns a copy of a group, with all that was committed before the call.
	GroupNow(ctx context.Context, name string) (*pb.Group, error)
	HomeOf(group string) string
}

// Clock is the part of the agent's clock that is needed here.
type Clock interface {
	WallMS() int64
	Wait(ctx context.Context, d time.Duration, changed, or <-chan struct{}) error
	Go(f func())
}
