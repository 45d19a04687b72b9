package sampler

import (
	"context"
	"time"

	"connectrpc.com/connect"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/series"
	"quorate/node/member"
	"quorate/node/noded/keeperpb"
	"quorate/node/observe/vmcounters"
)

// volumeFacts is what the database says about a volume.
type volumeFacts struct {
	key         series.Key
	size, free  int64
	isDirectory bool
}

func knownVolumes(m *member.Member) map[string]volumeFacts {
	all := map[string]volumeFacts{}
	m.DB.View(func(db *pb.State) {
		for name, v := range db.Volumes {
			all[name] = volumeFacts{series.OfVolume(v), v.Size, v.Free, v.Directory != ""}
		}
	})
	return all
}

// volumeCounters are noded's counters of this node's I/O, by volume. There are none if noded did not respond.
type volumeCounters struct {
	at     time.Time
	status map[string]*keeperpb.VolumeStatus
}

func readVolumes(m *member.Member) volumeCounters {
	ctx, cancel := context.WithTimeout(m.Ctx, readTimeout)
	defer cancel()
	c := volumeCounters{time.Now(), map[string]*keeperpb.VolumeStatus{}}
	if res, err := m.Agent.Keeper.Status(ctx, connect.NewRequest(&keeperpb.StatusRequest{})); err == nil {
		for _, v := range res.Msg.Volumes {
			c.status[v.Name] = v
		}
	}
	return c
}

func volumeSample(name string, facts volumeFacts, from, to volumeCounters, vms []series.Sample) series.Sample {
	between := span(to.at.Sub(from.at))
	s := series.Sample{Key: facts.key, Seconds: between.seconds(), Values: series.Unknown()}
	switch before, now := from.status[name], to.status[name]; {
	case facts.isDirectory: // the kernel mounts it, so only the I/O of VMs is known
		s.Values.AddTraffic(&series.Values{})
		for i := range vms {
			if vms[i].Volume == facts.key {
				s.Values.AddTraffic(&vms[i].Values)
			}
		}
	case before.GetTraffic() != nil && now.GetTraffic() != nil:
		s.Values = trafficBetween(asDisk(before.Traffic), asDisk(now.Traffic), between)
		s.Values[series.Redirected] = between.rate(float64(before.RedirectedMs), float64(now.RedirectedMs)) / 1000
	}
	if facts.size > 0 {
		s.Values[series.SpaceSize] = float64(facts.size)
		s.Values[series.Space] = float64(facts.size - facts.free)
	}
	return s
}

func asDisk(t *keeperpb.Traffic) vmcounters.Disk {
	convert := func(o *keeperpb.Operations) vmcounters.Operations {
		sum := vmcounters.Operations{Bytes: o.GetBytes(), Time: time.Duration(o.GetTimeUs()) * time.Microsecond}
		for _, count := range o.GetCounts() {
			sum.Count += count
		}
		return sum
	}
	return vmcounters.Disk{Reads: convert(t.Reads), Writes: convert(t.Writes), Flushes: convert(t.Syncs)}
}
