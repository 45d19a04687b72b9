package member

import (
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/host/disk/san"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
)

// TargetsOf converts SAN targets into API messages.
func TargetsOf(list []san.Target) []*apipb.SanTarget {
	var out []*apipb.SanTarget
	for _, t := range list {
		st := &apipb.SanTarget{Iqn: t.IQN, Portals: t.Portals, Error: t.Error, Favourite: t.Favourite, Withheld: t.Withheld}
		for _, l := range t.LUNs {
			st.Luns = append(st.Luns, lunOf(l))
		}
		out = append(out, st)
	}
	return out
}

func lunOf(l san.LUN) *apipb.Lun {
	return &apipb.Lun{
		Url: l.URL, Id: l.ID, Serial: l.Serial, Vendor: l.Vendor, Product: l.Product, Size: l.Size, BlockSize: int32(l.BlockSize),
		Holds: l.Holds, HostId: l.HostID,
	}
}

// NodeNamed finds a node by its name.
func (m *Member) NodeNamed(name string) (uint64, error) {
	var found uint64
	m.DB.View(func(s *pb.State) {
		for id, n := range s.Nodes {
			if n.Name == name {
				found = id
			}
		}
	})
	if found == 0 {
		return 0, rpcerr.NotFound(catalog.NoSuchNode.Err(name))
	}
	return found, nil
}
