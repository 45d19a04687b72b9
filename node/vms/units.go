package vms

import (
	"context"
	"errors"
	"sync"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/node/agent"
	"quorate/node/member"
	"quorate/resources"
	"quorate/resources/service"
)

// ProbeUnit implements the service.
func (h *Handlers) ProbeUnit(
	ctx context.Context, r *connect.Request[apipb.ProbeUnitRequest],
) (*connect.Response[apipb.ProbeUnitResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	res := &apipb.ProbeUnitResponse{}
	if err := m.Agent.Roles.Err; err != nil {
		res.Error = err.Error()
	} else if err := (service.Unit{Host: m.Agent.Roles.Host, Name: r.Msg.Unit}).Validate(ctx); err != nil {
		res.Error = err.Error()
	}
	return connect.NewResponse(res), nil
}

// checkUnit refuses a systemd unit that a possible owner of the group lacks or starts by itself. The notes
// name the nodes that could not be checked.
func checkUnit(ctx context.Context, m *member.Member, set *pb.ResourceSet) (notes []message.Text, err error) {
	next := ResourceAfter(m, set)
	if next == nil || next.Type != resources.TypeService || set.Resource.Settings["unit"] == "" {
		return nil, nil
	}
	unit := next.Settings["unit"]
	var owners []*pb.Node
	m.DB.View(func(s *pb.State) {
		if g := s.Groups[set.Group]; g != nil {
			for _, n := range cluster.PossibleOwners(s, g) {
				owners = append(owners, proto.CloneOf(n)) // they are read after the lock is released
			}
		}
	})
	ctx, cancel := context.WithTimeout(ctx, agent.UnitTimeout)
	defer cancel()
	refused, unasked := make([]error, len(owners)), make([]error, len(owners))
	var all sync.WaitGroup
	for i, n := range owners {
		all.Go(func() { refused[i], unasked[i] = probeUnit(ctx, m, n, unit) })
	}
	all.Wait()
	for i, n := range owners {
		if unasked[i] != nil {
			notes = append(notes, catalog.UnitUnchecked.With(n.Name, unit, message.OfError(unasked[i])))
		}
		if refused[i] != nil {
			refused[i] = catalog.OnNodeWithCause.Err(n.Name, refused[i])
		}
	}
	return notes, errors.Join(refused...)
}

// probeUnit asks a node about a unit.
func probeUnit(ctx context.Context, m *member.Member, n *pb.Node, unit string) (refused, unasked error) {
	if !cluster.Responds(n) {
		return nil, catalog.IsNotUp.Err()
	}
	r, done, err := m.RemoteTo(n.Id)
	if err != nil {
		return nil, err
	}
	defer done()
	res, err := r.ProbeUnit(ctx, connect.NewRequest(&apipb.ProbeUnitRequest{Unit: unit}))
	switch {
	case err != nil:
		return nil, err
	case res.Msg.Error != "":
		return errors.New(res.Msg.Error), nil
	}
	return nil, nil
}
