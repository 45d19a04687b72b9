package api

import (
	"context"
	"slices"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
)

// upgradeGate is an interceptor that refuses the calls that change something while the database awaits its upgrade from an older release
// (cluster.AwaitsUpgrade). So no handler that changes something needs to know the older formats.
type upgradeGate struct{ h *API }

// callsBeforeUpgrade may be needed to reach the quorum for the upgrade, or to find out what prevents it.
var callsBeforeUpgrade = []string{
	apipbconnect.ClusterServiceQuorumForceProcedure, apipbconnect.ClusterServiceLogCollectProcedure,
	apipbconnect.NodeServiceSanLoginProcedure, apipbconnect.NodeServiceCertifyProcedure, apipbconnect.NodeServiceSecretProcedure,
}

func (g upgradeGate) check(ctx context.Context, call connect.Spec) error {
	m := g.h.member.Current()
	if m == nil || m.DB.CheckUpgraded() == nil || slices.Contains(callsBeforeUpgrade, call.Procedure) ||
		proto.GetExtension(call.Schema.(protoreflect.MethodDescriptor).Options(), apipb.E_Effect) == apipb.Effect_READS {
		return nil
	}
	if err := m.Barrier(ctx); err != nil { // a replica that is replaying its log may not have reached the upgrade yet
		return err
	}
	return m.DB.CheckUpgraded()
}

// WrapUnary implements connect.Interceptor.
func (g upgradeGate) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		if err := g.check(ctx, r.Spec()); err != nil {
			return nil, err
		}
		return next(ctx, r)
	}
}

// WrapStreamingClient implements connect.Interceptor.
func (upgradeGate) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}

// WrapStreamingHandler implements connect.Interceptor.
func (g upgradeGate) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return func(ctx context.Context, conn connect.StreamingHandlerConn) error {
		if err := g.check(ctx, conn.Spec()); err != nil {
			return err
		}
		return next(ctx, conn)
	}
}
