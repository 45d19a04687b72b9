package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/host/disk/iscsi"
	"quorate/host/disk/san"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/member"
)

var refusalCodes = map[pb.Code]connect.Code{
	pb.Code_CODE_NOT_FOUND: connect.CodeNotFound, pb.Code_CODE_REFUSED: connect.CodeFailedPrecondition,
	pb.Code_CODE_STALE: connect.CodeFailedPrecondition, pb.Code_CODE_INVALID: connect.CodeInvalidArgument,
}

// Describe implements the service.
func (h *API) Describe(ctx context.Context, _ *connect.Request[apipb.DescribeRequest]) (*connect.Response[apipb.NodeDescription], error) {
	d, err := h.describe(ctx)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(d), nil
}

func (h *API) describe(ctx context.Context) (*apipb.NodeDescription, error) {
	addrs, err := h.HostAddresses()
	if err != nil {
		return nil, err
	}
	facts := h.recentFacts(ctx)
	port, _ := h.Opt.APIPort()
	d := &apipb.NodeDescription{
		Name: h.Opt.Name, Version: cluster.Version, Format: cluster.Format, Fingerprint: h.Self.Fingerprint(), ClockMs: time.Now().UnixMilli(),
		BootId:    facts.BootId,
		CpuVendor: facts.CpuVendor, CpuFamily: facts.CpuFamily, CpuModel: facts.CpuModel, Cpus: facts.Cpus, MemoryMib: facts.MemoryMib,
		Accelerator: facts.Accelerator, AcceleratorNote: facts.AcceleratorNote, QemuVersion: facts.QemuVersion,
		CpuModels: answer.CPUModels(facts.CpuModels), CpuGuards: facts.CpuGuards, Bridges: answer.Bridges(facts.Bridges), Os: osName(),
		Kernel:  kernelName(),
		ApiPort: uint32(port), KeeperPort: uint32(h.Opt.KeeperPort), GossipPort: uint32(h.Opt.GossipPort), Profile: h.Opt.Profile,
		Instance: h.instance, Machine: agent.HashedMachineID(cmp.Or(h.Opt.MachineID, agent.MachineIDPath)), Initiator: h.SAN.InitiatorName(),
		NvmeHostIds: h.SAN.HostIDs(), FuseLimits: agent.FuseLimits("/proc/sys/fs/fuse"),
	}
	for _, a := range addrs {
		d.Addresses = append(d.Addresses, &apipb.Address{Network: a.Network, Host: a.Host, Mtu: uint32(a.Mtu)})
	}
	if m := h.current(); m == nil {
		d.KeeperFault = h.keeperFault(ctx)
		if d.SigningRequest, err = h.Self.Request(); err != nil {
			return nil, err
		}
		logKey, err := h.Self.LogKey()
		if err != nil {
			return nil, err
		}
		d.LogKey = logKey.PublicKey().Bytes()
	} else {
		d.Joined = true
		d.ClusterId = m.ID.ClusterID
		d.NodeId = m.ID.NodeID
		m.DB.View(func(s *pb.State) {
			d.ClusterName = s.GetCluster().GetName()
			d.ClusterCpuModel = cluster.CPUSetting(s)
			d.VirtualNetworks = answer.VirtualNetworks(s)
			d.Disks, d.Profile = answer.UsedDisks(s), cmp.Or(s.GetCluster().GetSensitivity(), d.Profile)
			d.AuthorityEverywhere = len(s.GetCluster().GetTrust().GetAuthorities()) == 0
		})
	}
	return d, nil
}

// factsLife is how long this server's facts are cached. Collecting them starts several QEMU processes.
const factsLife = 3 * time.Second

// recentFacts returns this server's cached facts; concurrent requests share one refresh. Bridges are always
// listed again, because an administrator may just have created one.
func (h *API) recentFacts(ctx context.Context) *pb.NodeFacts {
	h.recent.Lock()
	defer h.recent.Unlock()
	if h.recent.facts == nil || time.Since(h.recent.at) > factsLife {
		facts := h.Facts(ctx)
		if ctx.Err() != nil { // the facts are incomplete
			return facts
		}
		h.recent.facts, h.recent.at = facts, time.Now()
	}
	facts := proto.CloneOf(h.recent.facts)
	h.LookBridges(facts)
	return facts
}

// Enroll implements the service.
func (h *API) Enroll(_ context.Context, r *connect.Request[apipb.EnrollRequest]) (*connect.Response[apipb.EnrollResponse], error) {
	addr := r.Msg.Address
	if addr == "" {
		list, err := h.Addresses()
		if err != nil {
			return nil, err
		}
		if len(list) == 0 {
			return nil, connect.NewError(connect.CodeFailedPrecondition, catalog.NodeWithoutAddress.Err())
		}
		addr = list[0].Host
	}
	if _, _, err := net.SplitHostPort(addr); err != nil {
		port, _ := h.Opt.APIPort()
		addr = net.JoinHostPort(addr, fmt.Sprint(port))
	}
	line, err := h.Enrolment.Line(h.Opt.Name, addr)
	if err != nil {
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	return connect.NewResponse(&apipb.EnrollResponse{Line: line}), nil
}

// Migrations implements the service.
func (h *API) Migrations(
	_ context.Context, r *connect.Request[apipb.MigrationsRequest],
) (*connect.Response[apipb.MigrationsResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.MigrationsResponse{Moves: m.Moves.List(r.Msg.Id)}), nil
}

// StorageProgress implements the service.
func (h *API) StorageProgress(
	_ context.Context, r *connect.Request[apipb.StorageProgressRequest],
) (*connect.Response[apipb.StorageProgressResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	done, total := m.Storage.Progress(r.Msg.Name, r.Msg.Move)
	return connect.NewResponse(&apipb.StorageProgressResponse{Copied: done, Total: total}), nil
}

func chapOf(c *apipb.Chap) iscsi.CHAP {
	return iscsi.CHAP{User: c.GetUser(), Password: c.GetPassword(), PeerUser: c.GetPeerUser(), PeerPassword: c.GetPeerPassword()}
}

// SanDiscover implements the service.
func (h *API) SanDiscover(
	ctx context.Context, r *connect.Request[apipb.SanDiscoverRequest],
) (*connect.Response[apipb.SanDiscoverResponse], error) {
	portal, err := iscsi.ReadPortal(r.Msg.Portal)
	if err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	list, err := h.SAN.Discover(ctx, portal, chapOf(r.Msg.Chap))
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.SanDiscoverResponse{Targets: member.TargetsOf(list)}), nil
}

// SanLogin implements the service.
func (h *API) SanLogin(ctx context.Context, r *connect.Request[apipb.SanLoginRequest]) (*connect.Response[apipb.SanLoginResponse], error) {
	portal, err := iscsi.ReadPortal(r.Msg.Portal)
	if err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	list, err := h.SAN.Login(ctx, portal, r.Msg.Target, chapOf(r.Msg.Chap))
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.SanLoginResponse{Targets: member.TargetsOf(list)}), nil
}

// SanList implements the service.
func (h *API) SanList(ctx context.Context, r *connect.Request[apipb.SanListRequest]) (*connect.Response[apipb.SanListResponse], error) {
	list, err := h.Targets(ctx, r.Msg.Device)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.SanListResponse{Targets: member.TargetsOf(list)}), nil
}

// ProbeLun implements the service.
func (h *API) ProbeLun(ctx context.Context, r *connect.Request[apipb.ProbeLunRequest]) (*connect.Response[apipb.ProbeLunResponse], error) {
	res, err := h.SAN.Probe(ctx, san.ProbeRequest{
		URL: r.Msg.Url, Step: r.Msg.Step, Key: r.Msg.Key, Victim: r.Msg.Victim, Type: uint8(r.Msg.Type), Session: r.Msg.Session,
		Initiator: r.Msg.Initiator,
	})
	if errors.Is(err, san.ErrUnknownStep) {
		return nil, rpcerr.WithReason(connect.CodeUnimplemented, rpcerr.UnknownStep, err)
	}
	if err != nil {
		return nil, err
	}
	out := &apipb.ProbeLunResponse{
		Conflict: res.Conflict, Error: res.Error, Keys: res.Keys, Holder: res.Holder, Type: uint32(res.Type), Generation: res.Generation,
		Reservations: res.Reservations, Persist: res.Persist, PreemptAbort: res.PreemptAbort, Spared: res.Spared, NoUnmap: res.NoUnmap,
	}
	if res.Reservations && res.Type == 0 { // a LUN reserved by another node does not report these (SPC-4 5.13)
		out.TaskAborted = &res.TaskAborted
		if res.CacheReported {
			out.WriteCache, out.Fua = &res.WriteCache, &res.FUA
		}
	}
	for _, d := range res.Latency {
		out.LatencyUs = append(out.LatencyUs, d.Microseconds())
	}
	return connect.NewResponse(out), nil
}

func osName() string {
	text, err := os.ReadFile("/etc/os-release")
	if err != nil {
		return "unknown"
	}
	for line := range strings.Lines(string(text)) {
		if v, ok := strings.CutPrefix(strings.TrimSpace(line), "PRETTY_NAME="); ok {
			return strings.Trim(v, `"`)
		}
	}
	return "unknown"
}

func kernelName() string {
	var u unix.Utsname
	if unix.Uname(&u) != nil {
		return "unknown"
	}
	return unix.ByteSliceToString(u.Release[:])
}
