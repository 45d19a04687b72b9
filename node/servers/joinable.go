package servers

import (
	"context"
	"fmt"
	"net"
	"strconv"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/noded/keeperpb"
)

// keeperFault returns why this server's noded could not serve a cluster, as far as that can be checked
// beforehand. noded listens for other nodes only once it is in a cluster.
func (h *Handlers) keeperFault(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, agent.KeeperTimeout)
	defer cancel()
	res, err := h.server.Keeper().Status(ctx, connect.NewRequest(&keeperpb.StatusRequest{}))
	if err != nil {
		return fmt.Sprintf("its noded does not respond: start it, and see its log (%v)", err)
	}
	_, port, err := net.SplitHostPort(res.Msg.Listen)
	if have := strconv.Itoa(h.server.Opt.KeeperPort); err == nil && port != have {
		return fmt.Sprintf("its noded listens on port %s (`listen:` in noded.yaml), but its clusterd expects it on %s (`keeper-port:` in "+
			"clusterd.yaml): make them equal, and restart both", port, have)
	}
	return ""
}

// checkNoded refuses a server whose noded could not serve a cluster.
func checkNoded(d *apipb.NodeDescription) error {
	if d.KeeperFault == "" || d.Joined {
		return nil
	}
	return rpcerr.Refused(catalog.ServerUnfit.Err(d.Name, d.KeeperFault))
}
