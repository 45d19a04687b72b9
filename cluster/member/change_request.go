package member

import (
	"cmp"
	"errors"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/agent"
	"quorate/cluster/api/apipb"
	"quorate/internal/rpcerr"
	"quorate/resources/vm/changes"
)

// ChangeOf converts a request into the change that it describes.
func (m *Member) ChangeOf(volume string, r *apipb.VmChangeRequest) (changes.Change, error) {
	switch k := r.Change.(type) {
	case *apipb.VmChangeRequest_Set:
		c := settingsOf(k.Set)
		var err error
		c.Hardware, err = m.hardwareChange(k.Set.Hardware)
		return c, err
	case *apipb.VmChangeRequest_AddDisk:
		d := k.AddDisk
		c := changes.AddDisk{Path: d.Path, Format: d.Format, Size: d.Size, Bus: d.Bus, MaxIOPS: d.MaxIops, MaxThroughput: d.MaxThroughput}
		if c.NoBackup = d.NoBackup; d.Volume != "" && d.Path != "" {
			return nil, rpcerr.Invalidf("the file %s is used where it is: leave out the volume", d.Path)
		}
		on := cmp.Or(d.Volume, m.VolumeOf(d.Path), volume)
		if c.Volume = d.Volume; on != volume {
			if err := m.checkDiskVolume(on); err != nil {
				return nil, err
			}
		}
		return c, m.DiskSizeCheck(on)(d.Size)
	case *apipb.VmChangeRequest_SetDisk:
		d := k.SetDisk
		return changes.SetDisk{Disk: d.Disk, Bus: d.Bus, MaxIOPS: d.MaxIops, MaxThroughput: d.MaxThroughput, NoBackup: d.NoBackup}, nil
	case *apipb.VmChangeRequest_GrowDisk:
		c := changes.GrowDisk{Disk: k.GrowDisk.Disk, Size: k.GrowDisk.Size}
		if other := m.VolumeOf(changes.DiskPath(m.Folder(volume, r.Name), c.Disk)); other != "" {
			volume = other
		}
		return c, m.DiskSizeCheck(volume)(c.Size)
	case *apipb.VmChangeRequest_RemoveDisk:
		return changes.RemoveDisk{Disk: k.RemoveDisk.Disk, Delete: k.RemoveDisk.Delete}, nil
	case *apipb.VmChangeRequest_AddCard:
		n := k.AddCard
		network, err := m.NetworkFor(n.Network)
		return changes.AddCard{Network: network, MAC: n.Mac, Model: n.Model, VLAN: int(n.Vlan)}, err
	case *apipb.VmChangeRequest_SetCard:
		n := k.SetCard
		c := changes.SetCard{Card: n.Card, Model: n.Model, VLAN: optionalInt(n.Vlan), Disconnected: n.Disconnected}
		if n.Network == nil {
			return c, nil
		}
		network, err := m.NetworkFor(*n.Network)
		c.Network = &network
		return c, err
	case *apipb.VmChangeRequest_RemoveCard:
		return changes.RemoveCard{Card: k.RemoveCard.Card}, nil
	}
	return nil, connect.NewError(connect.CodeInvalidArgument, errors.New("the request contains no change that this node's version supports"))
}

func settingsOf(s *apipb.VmSet) changes.Set {
	c := changes.Set{
		MemoryMiB: s.MemoryMib, CPUs: optionalInt(s.Cpus), Sockets: optionalInt(s.Sockets), Description: s.Description, OnShutdown: s.OnShutdown,
		Boot: s.Boot,
	}
	if s.CpuModel != nil {
		model := agent.ModelNamed(*s.CpuModel)
		c.CPUModel = &model
	}
	c.MaxMemoryMiB, c.MaxCPUs = s.MaxMemoryMib, optionalInt(s.MaxCpus)
	if s.Tags != nil {
		c.Tags = &s.Tags.All
	}
	if s.StopTimeoutMs != nil {
		limit := time.Duration(*s.StopTimeoutMs) * time.Millisecond
		c.StopTimeout = &limit
	}
	return c
}

func optionalInt[T int32 | uint32](n *T) *int {
	if n == nil {
		return nil
	}
	out := int(*n)
	return &out
}
