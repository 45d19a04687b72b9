package validate

import (
	"context"

	"quorate/cluster/api/apipb"
	"quorate/host/disk/iscsi"
	"quorate/host/disk/san"
)

// onSAN is a fake node with a real view of a SAN.
type onSAN struct {
	*fake
	san *san.San
}

func (o onSAN) SanDiscover(ctx context.Context, portal string) ([]*apipb.SanTarget, error) {
	found, err := o.san.Discover(ctx, portal, iscsi.CHAP{})
	var out []*apipb.SanTarget
	for _, f := range found {
		t := &apipb.SanTarget{Iqn: f.IQN, Error: f.Error}
		for _, l := range f.LUNs {
			t.Luns = append(t.Luns, &apipb.Lun{
				Url: l.URL, Id: l.ID, Serial: l.Serial, Vendor: l.Vendor, Product: l.Product, Size: l.Size, BlockSize: int32(l.BlockSize),
				Holds: l.Holds,
			})
		}
		out = append(out, t)
	}
	return out, err
}

func (o onSAN) SanList(context.Context) ([]*apipb.SanTarget, error) { return nil, nil }

func (o onSAN) ProbeLun(ctx context.Context, q *apipb.ProbeLunRequest) (*apipb.ProbeLunResponse, error) {
	r, err := o.san.Probe(ctx, san.ProbeRequest{
		URL: q.Url, Step: q.Step, Key: q.Key, Victim: q.Victim, Type: uint8(q.Type), Session: q.Session,
	})
	res := &apipb.ProbeLunResponse{
		Conflict: r.Conflict, Error: r.Error, Keys: r.Keys, Holder: r.Holder, Type: uint32(r.Type), Generation: r.Generation,
		Reservations: r.Reservations, Persist: r.Persist, PreemptAbort: r.PreemptAbort, Spared: r.Spared, NoUnmap: r.NoUnmap,
	}
	if r.CacheReported {
		res.WriteCache, res.Fua = &r.WriteCache, &r.FUA
	}
	for _, d := range r.Latency {
		res.LatencyUs = append(res.LatencyUs, d.Microseconds())
	}
	return res, err
}
