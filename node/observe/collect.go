package observe

import (
	"context"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/node/member"
	"quorate/node/member/handler"
	"quorate/node/observe/collect"
)

// logPiece is the size of the chunks in which a file is sent, in bytes.
const logPiece = 1 << 20

// LogCollect implements the service.
func (h *Handlers) LogCollect(
	ctx context.Context, r *connect.Request[apipb.LogCollectRequest], out *connect.ServerStream[apipb.LogPiece],
) error {
	m, err := h.member()
	if err != nil {
		return err
	}
	if r.Msg.UntilMs <= r.Msg.SinceMs {
		return connect.NewError(connect.CodeInvalidArgument, catalog.TimeSpanReversed.Err())
	}
	if r.Msg.Node != "" && !handler.AskedByNode(ctx) {
		id, err := m.NodeNamed(r.Msg.Node)
		if err != nil {
			return err
		}
		if id != m.ID.NodeID {
			return collectFrom(ctx, m, id, r.Msg, out)
		}
	}
	n := collect.Node{EtcDir: h.server.Opt.EtcDir, StateDir: h.server.Opt.StateDir, MachinesDir: h.server.Opt.MachinesDir()}
	m.DB.View(func(s *pb.State) { n.Secrets = answer.Secrets(s) })
	return n.Send(ctx, time.UnixMilli(r.Msg.SinceMs), time.UnixMilli(r.Msg.UntilMs), func(f collect.File) error {
		f.Name = strings.ToValidUTF8(f.Name, "?")
		for len(f.Data) > logPiece {
			if err := out.Send(&apipb.LogPiece{File: f.Name, Data: f.Data[:logPiece]}); err != nil {
				return err
			}
			f.Data = f.Data[logPiece:]
		}
		return out.Send(&apipb.LogPiece{File: f.Name, Data: f.Data, Fault: strings.ToValidUTF8(f.Fault, "?")})
	})
}

// collectFrom relays the logs of another node.
func collectFrom(
	ctx context.Context, m *member.Member, id uint64, r *apipb.LogCollectRequest, out *connect.ServerStream[apipb.LogPiece],
) error {
	c, done, err := m.ClusterOf(id)
	if err != nil {
		return err
	}
	defer done()
	in, err := c.LogCollect(ctx, connect.NewRequest(r))
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	for in.Receive() {
		if err := out.Send(in.Msg()); err != nil {
			return err
		}
	}
	return in.Err()
}
