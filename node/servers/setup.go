package servers

import (
	"context"
	"errors"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/link/peer"
	"quorate/node/storage"
)

// inspectTimeout limits the inspection of one server, so that one that hangs does not hide the others.
const inspectTimeout = 8 * time.Second

// newServer is the called server, or another whose enrolment is open.
type newServer struct {
	name   string
	node   apipbconnect.NodeServiceClient
	server apipbconnect.ServerServiceClient
}

// open returns the server of a --node value, or this one for an empty value.
func (h *Handlers) open(ctx context.Context, spec string) (newServer, error) {
	if spec == "" {
		return newServer{h.server.Opt.Name, h.Local, h}, nil
	}
	other, err := h.openEnrolment(ctx, spec)
	if err != nil {
		return newServer{}, err
	}
	return newServer{other.Name, other, other.Server}, nil
}

// withSelf returns an empty value for this server, followed by the values that name others.
func (h *Handlers) withSelf(ctx context.Context, specs []string) ([]string, error) {
	if err := checkNamed(specs); err != nil {
		return nil, err
	}
	all := []string{""}
	for _, spec := range specs {
		if !h.isSelf(ctx, spec) {
			all = append(all, spec)
		}
	}
	return all, nil
}

// apiAddressOf reads a host, with an optional port. It also takes the URL of the host's console, which is printed beside the code.
func (h *Handlers) apiAddressOf(typed string) (string, error) {
	host := strings.TrimSpace(typed)
	port, _ := h.server.Opt.APIPort()
	portText := strconv.Itoa(port)
	rest, isURL := strings.CutPrefix(strings.ToLower(host), "https://")
	if isURL {
		host, _, _ = strings.Cut(rest, "/")
	}
	if name, given, err := net.SplitHostPort(host); err == nil {
		host = name
		if !isURL {
			portText = given
		}
	}
	if host = strings.Trim(host, "[]"); host == "" || strings.ContainsAny(host, " ,/\t\r\n") {
		return "", rpcerr.Invalid(catalog.ServerAddressInvalid.Err(typed))
	}
	return net.JoinHostPort(host, portText), nil
}

// ServerIntroduce implements the service.
func (h *Handlers) ServerIntroduce(
	ctx context.Context, r *connect.Request[apipb.ServerIntroduceRequest],
) (*connect.Response[apipb.EnrollResponse], error) {
	address, err := h.apiAddressOf(r.Msg.Address)
	if err != nil {
		return nil, err
	}
	other, line, err := peer.Introduce(ctx, address, r.Msg.Code)
	if errors.Is(err, peer.ErrWrongClaimCode) {
		return nil, rpcerr.Refused(catalog.ClaimCodeWrong.Err())
	} else if err != nil {
		return nil, catalog.NodeWithCause.Err(address, err)
	}
	about, err := other.Describe(ctx, connect.NewRequest(&apipb.DescribeRequest{}))
	if err != nil {
		return nil, catalog.NodeWithCause.Err(address, err)
	}
	line.Name = about.Msg.Name
	return connect.NewResponse(&apipb.EnrollResponse{Line: line.String()}), nil
}

// ServersInspect implements the service.
func (h *Handlers) ServersInspect(
	ctx context.Context, r *connect.Request[apipb.ServersInspectRequest],
) (*connect.Response[apipb.ServersInspectResponse], error) {
	specs, err := h.withSelf(ctx, r.Msg.Nodes)
	if err != nil {
		return nil, err
	}
	res := &apipb.ServersInspectResponse{Servers: make([]*apipb.InspectedServer, len(specs))}
	var all sync.WaitGroup
	for i, spec := range specs {
		all.Go(func() {
			found := &apipb.InspectedServer{Name: h.server.Opt.Name}
			if spec != "" {
				found.Name = ServerNameOf(spec)
			}
			if err := h.inspect(ctx, spec, found); err != nil {
				found.Fault = rpcerr.TextOf(err).String()
			}
			res.Servers[i] = found
		})
	}
	all.Wait()
	return connect.NewResponse(res), nil
}

func (h *Handlers) inspect(ctx context.Context, spec string, into *apipb.InspectedServer) error {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	one, err := h.open(ctx, spec)
	if err != nil {
		return err
	}
	about, err := one.node.Describe(ctx, connect.NewRequest(&apipb.DescribeRequest{}))
	if err != nil {
		return err
	}
	into.Name, into.Description = about.Msg.Name, about.Msg
	server, err := one.server.ServerShow(ctx, connect.NewRequest(&apipb.ServerShowRequest{}))
	if err != nil {
		return err
	}
	into.Wwpns = server.Msg.Wwpns
	luns, err := one.node.SanList(ctx, connect.NewRequest(&apipb.SanListRequest{}))
	if err != nil {
		return err
	}
	into.Targets = luns.Msg.Targets
	return nil
}

// ServersPrepare implements the service. It changes no server's settings before all have tried them.
func (h *Handlers) ServersPrepare(
	ctx context.Context, r *connect.Request[apipb.ServersPrepareRequest],
) (*connect.Response[apipb.ServerSettingsInfo], error) {
	if h.member.Current() != nil && r.Msg.Settings != nil {
		return nil, rpcerr.Refused(catalog.ServerIsInACluster.Err(h.server.Opt.Name))
	}
	portals, err := storage.ReadPortals(r.Msg.Portals)
	if err != nil {
		return nil, err
	}
	specs, err := h.withSelf(ctx, r.Msg.Nodes)
	if err != nil {
		return nil, err
	}
	servers := make([]newServer, len(specs))
	for i, spec := range specs {
		if servers[i], err = h.open(ctx, spec); err != nil {
			return nil, err
		}
	}
	res := &apipb.ServerSettingsInfo{}
	if r.Msg.Settings != nil {
		if res, err = applySettingsTo(ctx, servers, r.Msg.Settings); err != nil {
			return nil, err
		}
	}
	var refusals []error
	for _, portal := range portals {
		for _, one := range servers {
			if _, err := one.node.SanLogin(ctx, connect.NewRequest(&apipb.SanLoginRequest{Portal: portal, Chap: r.Msg.Chap})); err != nil {
				refusals = append(refusals, catalog.PortalLoginFailed.Err(one.name, portal, err))
			}
		}
	}
	if refusals != nil {
		return nil, errors.Join(refusals...)
	}
	return connect.NewResponse(res), nil
}

func applySettingsTo(ctx context.Context, servers []newServer, typed *apipb.ServerSettings) (*apipb.ServerSettingsInfo, error) {
	wanted, err := readServerSettings(typed, nil)
	if err != nil {
		return nil, err
	}
	res := &apipb.ServerSettingsInfo{Settings: shownSettings(wanted)}
	if res.Warnings, err = trySettings(ctx, servers, wanted, false); err != nil {
		return nil, err
	}
	_, err = trySettings(ctx, servers, wanted, true)
	return res, err
}
