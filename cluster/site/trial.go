package site

import (
	"cmp"
	"context"
	"fmt"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/names"
	"quorate/internal/rpcerr"
	"quorate/internal/shell"
	"quorate/resources/vm"
	"quorate/resources/vm/changes"
)

// ReplicaTest implements the service. It creates an ordinary VM with its own identity, independent of the
// replication.
func (h *Sites) ReplicaTest(
	ctx context.Context, r *connect.Request[apipb.ReplicaTestRequest], out *connect.ServerStream[apipb.ReplicaUpdate],
) error {
	k, err := h.making(ctx, r.Msg.Machine, out)
	if err != nil {
		return err
	}
	name, network := cmp.Or(names.Clean(r.Msg.NewName), r.Msg.Machine+"-test"), r.Msg.Network
	if err := vm.CheckName(name); err != nil {
		return invalid(fmt.Errorf("%w: choose another name with --as", err))
	}
	taken := false
	k.m.DB.View(func(s *pb.State) { taken = s.Groups[name] != nil || s.Replicas[name] != nil })
	if taken {
		return rpcerr.Refusedf("there is already a VM %s: delete it with `clusterctl vm delete %s`, or choose another name with --as",
			name, shell.Quote(name))
	}
	if network != "" {
		if network, err = k.m.NetworkFor(network); err != nil {
			return err
		}
	}
	point, err := k.point(ctx, r.Msg.Point)
	if err != nil {
		return err
	}
	if err := k.startEarly(r.Msg.Start); err != nil {
		return err
	}
	task := &pb.TaskBegin{Operation: pb.Operation_OPERATION_RESTORE, Machine: name, Detail: "as a test of the replica of " + r.Msg.Machine}
	err = k.m.Claims.Run(ctx, task, func(ctx context.Context) error {
		p, err := k.withCurrentTags(ctx, point, k.m.Folder(k.peer.Volume, name))
		if err != nil {
			return err
		}
		p.Renew = true
		// The NICs are changed before the VM is created, so that a crash cannot leave it on a production
		// network.
		if p, err = isolated(p, network); err != nil {
			return err
		}
		return k.makeMachine(ctx, p, point)
	})
	if err != nil {
		return withRPCCode(err)
	}
	k.m.Moves.TellEvent(cluster.Info, "replica-tested", r.Msg.Machine,
		fmt.Sprintf("%s was created from the restore point %s of the replica of %s", name, point.ID, r.Msg.Machine))
	return k.run(ctx, &apipb.ReplicaUpdate{Machine: name, Point: pointInfo(point)}, k.peer.Volume, true)
}

// isolated connects a VM's NICs to a network, or removes them if the name is empty.
func isolated(p vm.FromPoint, network string) (vm.FromPoint, error) {
	return p.WithSettings(func(s vm.Settings) (vm.Settings, error) { return changes.Isolate(s, network) })
}
