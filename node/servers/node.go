package servers

import (
	"cmp"
	"context"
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
	"quorate/internal/catalog"
	"quorate/node/agent"
)

// Describe implements the service.
func (h *Handlers) Describe(
	ctx context.Context, _ *connect.Request[apipb.DescribeRequest],
) (*connect.Response[apipb.NodeDescription], error) {
	d, err := h.describe(ctx)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(d), nil
}

func (h *Handlers) describe(ctx context.Context) (*apipb.NodeDescription, error) {
	addrs, err := h.server.HostAddresses()
	if err != nil {
		return nil, err
	}
	facts := h.recentFacts(ctx)
	opt := &h.server.Opt
	port, _ := opt.APIPort()
	d := &apipb.NodeDescription{
		Name: opt.Name, Version: cluster.Version, Format: cluster.Format, Fingerprint: h.Self.Fingerprint(), ClockMs: time.Now().UnixMilli(),
		BootId:    facts.BootId,
		CpuVendor: facts.CpuVendor, CpuFamily: facts.CpuFamily, CpuModel: facts.CpuModel, Cpus: facts.Cpus, MemoryMib: facts.MemoryMib,
		Accelerator: facts.Accelerator, AcceleratorNote: facts.AcceleratorNote, QemuVersion: facts.QemuVersion,
		CpuModels: answer.CPUModels(facts.CpuModels), CpuGuards: facts.CpuGuards, Bridges: answer.Bridges(facts.Bridges), Os: osName(),
		Kernel:  kernelName(),
		ApiPort: uint32(port), KeeperPort: uint32(opt.KeeperPort), GossipPort: uint32(opt.GossipPort), Profile: opt.Profile,
		Instance: h.instance, Machine: agent.HashedMachineID(cmp.Or(opt.MachineID, agent.MachineIDPath)),
		Initiator: h.server.SAN.InitiatorName(), NvmeHostIds: h.server.SAN.HostIDs(), FuseLimits: agent.FuseLimits("/proc/sys/fs/fuse"),
	}
	for _, a := range addrs {
		d.Addresses = append(d.Addresses, &apipb.Address{Network: a.Network, Host: a.Host, Mtu: uint32(a.Mtu)})
	}
	if m := h.member.Current(); m == nil {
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
func (h *Handlers) recentFacts(ctx context.Context) *pb.NodeFacts {
	h.recent.Lock()
	defer h.recent.Unlock()
	if h.recent.facts == nil || time.Since(h.recent.at) > factsLife {
		facts := h.server.Facts(ctx)
		if ctx.Err() != nil { // the facts are incomplete
			return facts
		}
		h.recent.facts, h.recent.at = facts, time.Now()
	}
	facts := proto.CloneOf(h.recent.facts)
	h.server.LookBridges(facts)
	return facts
}

// Enroll implements the service.
func (h *Handlers) Enroll(_ context.Context, r *connect.Request[apipb.EnrollRequest]) (*connect.Response[apipb.EnrollResponse], error) {
	addr := r.Msg.Address
	if addr == "" {
		list, err := h.server.Addresses()
		if err != nil {
			return nil, err
		}
		if len(list) == 0 {
			return nil, connect.NewError(connect.CodeFailedPrecondition, catalog.NodeWithoutAddress.Err())
		}
		addr = list[0].Host
	}
	if _, _, err := net.SplitHostPort(addr); err != nil {
		port, _ := h.server.Opt.APIPort()
		addr = net.JoinHostPort(addr, fmt.Sprint(port))
	}
	line, err := h.Enrolment.Line(h.server.Opt.Name, addr)
	if err != nil {
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	return connect.NewResponse(&apipb.EnrollResponse{Line: line}), nil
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
