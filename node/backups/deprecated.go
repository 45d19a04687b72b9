package backups

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

// AddMachine makes a VM on a volume highly available.
//
// Deprecated: New ignores it.
type AddMachine func(context.Context, *connect.Request[apipb.VmAddRequest]) (*connect.Response[apipb.VmAddResponse], error)

// Starter has the calls that start a restored VM.
//
// Deprecated: Handlers ignores it.
type Starter interface {
	VmStart(context.Context, *connect.Request[apipb.VmStartRequest]) (*connect.Response[apipb.VmStartResponse], error)
	BackupUnlock(context.Context, *connect.Request[apipb.BackupUnlockRequest]) (*connect.Response[apipb.BackupUnlockResponse], error)
}

// Replaceable is CheckReplacement for a group without its database.
//
// Deprecated: use CheckReplacement, which also knows the claims on the machine, and names the task in the way.
func Replaceable(g *pb.Group, volume string) error {
	return CheckReplacement(context.Background(), &pb.State{Groups: map[string]*pb.Group{g.Name: g}}, g.Name, volume)
}
