package sites

import (
	"cmp"
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/names"
	"quorate/internal/catalog"
	"quorate/internal/message/messagepb"
	"quorate/node/provision"
	"quorate/protection"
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
		return invalid(catalog.ChooseAnotherNameAs.Err(err))
	}
	detail := catalog.TaskAsReplicaTest.With(r.Msg.Machine)
	request := provision.Request{
		Task: &pb.TaskBegin{Operation: pb.Operation_OPERATION_RESTORE, Machine: name, Detail: detail.String(), CodedDetail: messagepb.Of(detail)},
		Name: name, Volume: k.peer.Volume, HighlyAvailable: true, Start: true,
		IfTaken: catalog.TrialNameAdvice.With(name),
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
	result, err := provision.Run(ctx, k.node(name), request, &trial{vmBuilder: k, point: point, network: network})
	if err != nil {
		return withRPCCode(err)
	}
	return k.finish(ctx, request, result, &apipb.ReplicaUpdate{Machine: name, Point: pointInfo(point)})
}

// trial is the provision.Source of a test of a replica.
type trial struct {
	*vmBuilder
	point   protection.Point
	network string
	from    vm.FromPoint
}

// Plan implements provision.Source.
func (t *trial) Plan(ctx context.Context, to provision.Target) (provision.Plan, error) {
	p, err := t.withCurrentTags(ctx, t.point, to.Folder)
	if err != nil {
		return provision.Plan{}, err
	}
	p.Renew = true
	// The NICs are changed before the VM is created, so that a crash cannot leave it on a production network.
	if t.from, err = isolated(p, t.network); err != nil {
		return provision.Plan{}, err
	}
	return t.planFor(ctx, t.from, t.point)
}

// Build implements provision.Source.
func (t *trial) Build(ctx context.Context, to provision.Target, commit func() error) error {
	if err := t.build(ctx, t.from, t.point, commit); err != nil {
		return err
	}
	t.m.Agent.Note(t.replica.Machine, catalog.ReplicaTested.With(to.Name, t.point.ID, t.replica.Machine))
	return nil
}

// isolated connects a VM's NICs to a network, or removes them if the name is empty.
func isolated(p vm.FromPoint, network string) (vm.FromPoint, error) {
	return p.WithSettings(func(s vm.Settings) (vm.Settings, error) { return changes.Isolate(s, network) })
}
