package sites

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/node/member"
	"quorate/node/provision/provisioner"
)

// Machines are the requests of the API that a failover once used.
//
// Deprecated: New ignores it.
type Machines interface {
	VmAdd(context.Context, *connect.Request[apipb.VmAddRequest]) (*connect.Response[apipb.VmAddResponse], error)
	VmStart(context.Context, *connect.Request[apipb.VmStartRequest]) (*connect.Response[apipb.VmStartResponse], error)
}

// CheckName refuses the name of a standby replica for anything but that replica's VM, identified by uuid.
//
// Deprecated: every call that adds a VM or a group checks that by itself.
func CheckName(ctx context.Context, m *member.Member, name, uuid string) error {
	return (&provisioner.Node{Member: m}).CheckReserved(ctx, name, uuid)
}
