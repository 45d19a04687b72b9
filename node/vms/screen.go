package vms

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/host/qemu/qmp"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/member/handler"
	"quorate/resources/vm"
)

// onItsNode runs an operation on a running VM: locally if its process is on this node, and otherwise through
// its node.
func onItsNode[T any](
	ctx context.Context, h *Handlers, name string, here func(*vm.Machine) (*T, error),
	there func(apipbconnect.ClusterServiceClient) (*connect.Response[T], error),
) (*connect.Response[T], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	var owner uint64
	m.DB.View(func(s *pb.State) { owner = s.Groups[name].GetOwner() })
	if owner != 0 && owner != m.ID.NodeID && !handler.AskedByNode(ctx) {
		c, done, err := m.ClusterOf(owner)
		if err != nil {
			return nil, err
		}
		defer done()
		return there(c)
	}
	mc, err := m.RunningMachine(ctx, name)
	if err != nil {
		return nil, err
	}
	if mc == nil {
		return nil, rpcerr.Refused(catalog.StartVMFirst.Err(name))
	}
	res, err := here(mc)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(res), nil
}

// VmScreenshot implements the service.
func (h *Handlers) VmScreenshot(
	ctx context.Context, r *connect.Request[apipb.VmScreenshotRequest],
) (*connect.Response[apipb.VmScreenshotResponse], error) {
	return onItsNode(ctx, h, r.Msg.Name, func(mc *vm.Machine) (*apipb.VmScreenshotResponse, error) {
		png, err := mc.Screenshot(ctx)
		return &apipb.VmScreenshotResponse{Png: png}, err
	}, func(c apipbconnect.ClusterServiceClient) (*connect.Response[apipb.VmScreenshotResponse], error) {
		return c.VmScreenshot(ctx, connect.NewRequest(r.Msg))
	})
}

// maxCombinations is the maximum number of key combinations in one request. QEMU queues up to 1024 events.
const maxCombinations = 100

// VmSendKeys implements the service.
func (h *Handlers) VmSendKeys(
	ctx context.Context, r *connect.Request[apipb.VmSendKeysRequest],
) (*connect.Response[apipb.VmSendKeysResponse], error) {
	if n := len(r.Msg.Keys); n == 0 || n > maxCombinations {
		return nil, rpcerr.Invalid(catalog.KeyCombinationCount.Err(n, maxCombinations))
	}
	var all [][]string
	for _, text := range r.Msg.Keys {
		keys, err := qmp.ParseKeys(text)
		if err != nil {
			return nil, connect.NewError(connect.CodeInvalidArgument, err)
		}
		all = append(all, keys)
	}
	return onItsNode(ctx, h, r.Msg.Name, func(mc *vm.Machine) (*apipb.VmSendKeysResponse, error) {
		for _, keys := range all {
			if err := mc.SendKeys(ctx, keys); err != nil {
				return nil, err
			}
		}
		return &apipb.VmSendKeysResponse{}, nil
	}, func(c apipbconnect.ClusterServiceClient) (*connect.Response[apipb.VmSendKeysResponse], error) {
		return c.VmSendKeys(ctx, connect.NewRequest(r.Msg))
	})
}
