package agent

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"

	"connectrpc.com/connect"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
	"quorate/node/noded/keeperpb"
	"quorate/resources"
	"quorate/resources/filesystem"
	"quorate/resources/name"
	"quorate/resources/service"
	"quorate/resources/share"
)

var (
	_ Runner = service.Command{}
	_ Runner = service.Agent{}
	_ Runner = service.Unit{}
	_ Runner = filesystem.Filesystem{}
	_ Runner = name.Name{}
	_ Runner = share.Share{}
	_ Runner = addressRunner{}
	_ Runner = OwnLUN{}
	_ Runner = internalName{}
	_ Runner = unsupportedRunner{}
)

// Runner implements Services.
func (r *roles) Runner(group string, res *pb.Resource, all []*pb.Resource, nodeEpoch uint64) Runner {
	set := res.Settings
	switch {
	case res.Type == resources.TypeAddress:
		return addressRunner{a: r.a, ip: set["ip"], nodeEpoch: nodeEpoch}
	case res.Type == resources.TypeName && set["server"] == "":
		return internalName{a: r.a, addresses: cluster.AddressesOf(res, all)}
	case res.Type == resources.TypeName:
		return dnsName(res, cluster.AddressesOf(res, all))
	case res.Type == resources.TypeDisk && set["lun"] != "":
		return OwnLUN{A: r.a, Group: group, Res: res, NodeEpoch: nodeEpoch}
	case res.Type == resources.TypeDisk:
		return filesystem.Filesystem{Image: r.a.ImageOf(group, res), Mount: set["mount"]}
	case res.Type == resources.TypeShare:
		clients, _ := resources.ShareClients(set["clients"]) // validated when it was set
		return share.Share{
			Server: share.Local(), Path: set["path"], Clients: clients, Options: cmp.Or(set["options"], resources.ShareOptions),
			Disk: DiskOf(set["path"], all),
		}
	case r.Err != nil:
		return unsupportedRunner{r.Err}
	case res.Type == resources.TypeService && set["unit"] != "":
		return service.Unit{Host: r.Host, Group: group, Resource: res.Name, Name: set["unit"], CheckWith: set["check"]}
	case res.Type == resources.TypeService:
		return service.Command{
			Host: r.Host, Group: group, Resource: res.Name, StartWith: set["start"], StopWith: set["stop"], CheckWith: set["check"],
		}
	case res.Type == resources.TypeOCF:
		return OcfAgent(r.Host, group, res)
	}
	return unsupportedRunner{catalog.ResourceTypeUnsupported.Err(res.Type)}
}

// DiskOf returns the mount point of the disk among a group's resources that has a path, or an empty string.
func DiskOf(path string, all []*pb.Resource) (disk string) {
	for _, res := range all {
		mount := resources.ValueOf(res.Type, res.Settings, resources.UseMount)
		if len(mount) > len(disk) && IsBelow(mount, path+"/") {
			disk = mount
		}
	}
	return disk
}

// dnsName returns the runner that registers these addresses in DNS.
func dnsName(res *pb.Resource, addresses []string) name.Name {
	out := name.Name{Host: res.Settings["host"], Zone: res.Settings["zone"], Server: res.Settings["server"], Key: res.Settings["key"]}
	for _, text := range addresses {
		if a, err := netip.ParseAddr(text); err == nil { // validated when it was set
			out.Addresses = append(out.Addresses, a)
		}
	}
	return out
}

// ImageOf returns the path of the image file of a group's disk.
func (a *Agent) ImageOf(group string, res *pb.Resource) string {
	return filepath.Join(a.Server.Opt.StorageDir, res.Settings["volume"], group, res.Name+".img")
}

// OcfAgent returns the runner of an OCF resource. All settings except the agent's name and the check level
// become parameters.
func OcfAgent(h service.Host, group string, res *pb.Resource) service.Agent {
	out := service.Agent{
		Host: h, Group: group, Resource: res.Name, Name: res.Settings["agent"], Parameters: maps.Clone(res.Settings),
		CheckLevel: res.Settings[service.CheckLevelSetting],
	}
	delete(out.Parameters, "agent")
	delete(out.Parameters, service.CheckLevelSetting)
	return out
}

// withInterval sets the monitor interval of an OCF agent for a recurring operation.
func withInterval(it Runner, res *pb.Resource, op resources.Op) Runner {
	agent, is := it.(service.Agent)
	if !is {
		return it
	}
	every := cluster.ResourceOf(res)
	switch op {
	case resources.LooksAlive:
		agent.Interval = every.LooksAlive
	case resources.IsAlive:
		agent.Interval = every.IsAlive
	}
	return agent
}

// unsupportedRunner is the runner of a resource that cannot run on this node.
type unsupportedRunner struct{ why error }

func (i unsupportedRunner) Start(context.Context) error { return i.why }

func (i unsupportedRunner) Stop(context.Context) error { return nil }

func (i unsupportedRunner) Force(context.Context) error { return nil }

func (i unsupportedRunner) Check(context.Context, bool) (bool, error) { return false, nil }

// addressRunner runs an IP address resource, which noded configures on an interface of this node.
type addressRunner struct {
	a         *Agent
	ip        string
	nodeEpoch uint64
}

func (h addressRunner) Start(ctx context.Context) error {
	var subnet string
	var silenced []string
	h.a.DB.View(func(s *pb.State) { subnet, silenced = cluster.SubnetOf(s, h.ip), cluster.SilencedMACs(s) })
	_, err := h.a.Keeper.HoldAddress(ctx,
		connect.NewRequest(&keeperpb.HoldAddressRequest{Address: h.ip, Subnet: subnet, ToleratedMacs: silenced, NodeEpoch: h.nodeEpoch}))
	return Plain(err)
}

func (h addressRunner) Stop(ctx context.Context) error {
	_, err := h.a.Keeper.DropAddress(ctx, connect.NewRequest(&keeperpb.DropAddressRequest{Address: h.ip}))
	return Plain(err)
}

func (h addressRunner) Force(ctx context.Context) error { return h.Stop(ctx) }

// Check reports a failure if the address is configured but no other node can reach it.
func (h addressRunner) Check(ctx context.Context, _ bool) (bool, error) {
	st, err := h.a.Keeper.Status(ctx, connect.NewRequest(&keeperpb.StatusRequest{}))
	if err != nil {
		return true, Plain(err)
	}
	if !slices.Contains(st.Msg.Addresses, h.ip) {
		return false, nil
	}
	lost := message.Text{}
	h.a.DB.View(func(s *pb.State) { lost = cluster.AddressLost(s, h.ip, h.a.ID.NodeID) })
	if !lost.IsZero() {
		return true, lost.Err()
	}
	return true, nil
}

// Plain returns noded's error message without the RPC error code.
func Plain(err error) error {
	if said, ok := errors.AsType[*connect.Error](err); ok {
		return rpcerr.TextOf(said).Err()
	}
	return err
}

// internalName is a name resource that exists only in the cluster's database. It runs wherever one of its
// addresses does, and needs no action.
type internalName struct {
	a         *Agent
	addresses []string
}

func (k internalName) Start(context.Context) error { return nil }

func (k internalName) Stop(context.Context) error { return nil }

func (k internalName) Force(context.Context) error { return nil }

func (k internalName) Check(ctx context.Context, quick bool) (bool, error) {
	for _, ip := range k.addresses {
		if is, _ := (addressRunner{a: k.a, ip: ip}).Check(ctx, quick); is { // the address resource reports its own health
			return true, nil
		}
	}
	return false, nil
}
