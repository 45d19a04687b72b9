package agent

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/qemu/qga"
)

// guestInfoEvery is the interval at which a guest agent is asked for its addresses. It also limits how fast a guest that changes
// them can fill the database's log. A guest without addresses is probably booting, and is asked at guestEvery.
const guestInfoEvery = 30 * time.Second

// guestBootTime is how long a guest is assumed to boot.
const guestBootTime = 3 * time.Minute

// refreshGuestInfo commits what the agent of a running guest reports about it, if that has changed.
func (a *Agent) refreshGuestInfo(name string, epoch uint64, mc Machine, au *audit) error {
	var known *pb.GuestInfo
	free := false
	a.DB.View(func(s *pb.State) {
		g := s.Groups[name]
		known = proto.CloneOf(g.GetGuest())
		// The agent's socket serves one client at a time, and a freeze must not wait for it.
		free = g.GetStatus().GetState() == pb.GroupState_GROUP_STATE_ONLINE && !cluster.CaptureOpen(g) && g.Checkpoints.GetRequest() == nil
	})
	if au.guestPID != mc.PID() {
		au.guestPID = mc.PID()
		au.guestSeen = a.now()
		au.guestAsked = time.Time{}
	}
	interval := guestInfoEvery
	if len(known.GetAddresses()) == 0 && a.since(au.guestSeen) < guestBootTime {
		interval = guestEvery
	}
	if !free || mc.AgentPath() == "" || a.since(au.guestAsked) < interval {
		return nil
	}
	au.guestAsked = a.now()
	info := a.QueryGuestInfo(mc)
	if info == nil || proto.Equal(info, known) {
		return nil
	}
	_, err := a.Propose(a.Ctx, &pb.Command{Kind: &pb.Command_GroupGuest{GroupGuest: &pb.GroupGuest{Name: name, Epoch: epoch, Guest: info}}})
	return err
}

// QueryGuestInfo asks the guest agent of a VM about its guest. It returns nil if the guest has no agent, or the agent does not
// respond. That is no fault of this node.
func (a *Agent) QueryGuestInfo(mc Machine) *pb.GuestInfo {
	ctx, cancel := context.WithTimeout(a.Ctx, guestTimeout)
	defer cancel()
	if there, err := mc.AgentThere(ctx); err != nil || !there {
		return nil
	}
	agent, err := qga.Dial(ctx, mc.AgentPath())
	if err != nil {
		return nil
	}
	defer agent.Close()
	d, answered := agent.Describe(ctx, identityOf(mc.Settings()).Macs)
	if !answered {
		return nil
	}
	return &pb.GuestInfo{HostName: d.HostName, System: d.System, Addresses: d.Addresses}
}
