package provision

import (
	"context"

	pb "quorate/cluster/clusterpb"
	"quorate/resources/vm"
)

// Node is the node that runs the procedure.
type Node interface {
	Cluster
	Storage
}

// Cluster is a node's access to the database.
type Cluster interface {
	// View calls read with the local replica.
	View(read func(*pb.State))
	// Claim calls do under a claim. The context of do ends if the task is cancelled.
	Claim(ctx context.Context, task *pb.TaskBegin, do func(context.Context) error) error
	// Commit begins the last step of the claim of ctx, which cannot be cancelled. Afterwards the local replica is current.
	Commit(ctx context.Context) error
	// Add makes the VM in a directory highly available. The same command adopts the checkpoints, unless they are nil.
	Add(ctx context.Context, name, volume string, checkpoints *pb.Checkpoints) error
	// Adopt gives the database the checkpoints in the directory of a highly available VM, if they are newer than those it has.
	Adopt(ctx context.Context, name string) error
	// Settle waits a moment until a VM's owner has confirmed its adopted checkpoints. Until then some operations are refused.
	Settle(ctx context.Context, name string)
	// Start starts a VM, and waits until it runs.
	Start(ctx context.Context, name string) error
}

// Storage is a node's access to the volumes and to the stores of restore points.
type Storage interface {
	// Folder returns the path of a VM's directory.
	Folder(volume, name string) string
	// Entries returns the files and directories with a name, in any letter case. It searches the given volume, and all others that
	// respond.
	Entries(ctx context.Context, name, volume string) []Entry
	// CheckReserved refuses the name of a standby replica, unless uuid is that of its VM.
	CheckReserved(ctx context.Context, name, uuid string) error
	// SharedWithOthers returns a highly available VM other than self that has the UUID, a MAC address or a disk of place.
	SharedWithOthers(place vm.Place, self string) (other, shared string, err error)
	// SpaceForCopies returns how many bytes may be written to a volume without evicting its trash or pausing its VMs.
	SpaceForCopies(volume string) (int64, error)
	// GuardSpace returns a context that ends as soon as that space is used up. end lifts the guard, and returns a refusal if it has acted.
	// It may be called again.
	GuardSpace(ctx context.Context, volume string) (guarded context.Context, end func() error)
	// Displace refuses to replace a VM whose files another VM uses. cleanUp is called once the VM is replaced.
	Displace(old Target) (cleanUp func(context.Context) error, err error)
	// Checkpoints returns the list of checkpoints in a directory, or nil.
	Checkpoints(ctx context.Context, folder string) (*pb.Checkpoints, error)
	// PinOrigin returns an error if the origin of incomplete disks is known to be gone. One that does not respond is not gone. A
	// restore point that responds cannot be removed until unpin is called. unpin is nil if nothing was pinned.
	PinOrigin(ctx context.Context, origin *pb.FillSource) (unpin func(), err error)
}

// Entry is a file or directory at the top of a volume.
type Entry struct {
	Volume, Name string
	// IsVM is true for a directory with settings.
	IsVM bool
}
