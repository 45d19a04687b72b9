package member

import (
	"errors"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/agent"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/csv/volume"
	"quorate/internal/rpcerr"
	"quorate/resources/vm/changes"
)

// ChangeOf converts a request into the change that it describes.
func (m *Member) ChangeOf(volume string, r *apipb.VmChangeRequest) (changes.Change, error) {
	switch k := r.Change.(type) {
	case *apipb.VmChangeRequest_Set:
		return settingsOf(k.Set), nil
	case *apipb.VmChangeRequest_AddDisk:
		d := k.AddDisk
		return changes.AddDisk{Path: d.Path, Format: d.Format, Size: d.Size, Bus: d.Bus}, m.fitsOn(volume, d.Size)
	case *apipb.VmChangeRequest_SetDisk:
		return changes.SetDisk{Disk: k.SetDisk.Disk, Bus: k.SetDisk.Bus}, nil
	case *apipb.VmChangeRequest_GrowDisk:
		return changes.GrowDisk{Disk: k.GrowDisk.Disk, Size: k.GrowDisk.Size}, m.fitsOn(volume, k.GrowDisk.Size)
	case *apipb.VmChangeRequest_RemoveDisk:
		return changes.RemoveDisk{Disk: k.RemoveDisk.Disk, Delete: k.RemoveDisk.Delete}, nil
	case *apipb.VmChangeRequest_AddCard:
		n := k.AddCard
		network, err := m.NetworkFor(n.Network)
		return changes.AddCard{Network: network, MAC: n.Mac, Model: n.Model, VLAN: int(n.Vlan)}, err
	case *apipb.VmChangeRequest_SetCard:
		n := k.SetCard
		c := changes.SetCard{Card: n.Card, Model: n.Model, VLAN: optionalInt(n.Vlan)}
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

// fitsOn calls Fits for the volume with this name.
func (m *Member) fitsOn(volume string, size int64) (err error) {
	m.DB.View(func(s *pb.State) { err = Fits(s.Volumes[volume], size) })
	return err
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

// Fits refuses a disk that exceeds the maximum file size of its volume. A directory volume has the limits of
// its own file system, which are not known here.
func Fits(v *pb.Volume, size int64) error {
	if v == nil || v.Directory != "" || size <= volume.MaxFileSize {
		return nil
	}
	return rpcerr.Invalidf("a disk of %d bytes is too large for %s, whose files can have at most %d bytes (8 TiB): use several disks",
		size, v.Name, int64(volume.MaxFileSize))
}
