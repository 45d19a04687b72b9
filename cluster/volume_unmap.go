package cluster

import (
	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

const (
	// DefaultUnmapRate is in bytes per second, as are the limits of the rate.
	DefaultUnmapRate = 256 << 20
	minUnmapRate     = 1 << 20
	maxUnmapRate     = 1 << 40
	// sweptGrain is the step, in percent, in which the progress of a sweep is reported.
	sweptGrain = 10
)

// LocalUnmap is how the coordinator on this node returns a volume's free space to the SAN.
type LocalUnmap struct {
	// Rate and Fenceable are its settings, as in pb.VolumeUnmap.
	Rate      int64
	Fenceable bool
	// SweptPercent, Withheld and Fault are its state, as in pb.UnmapStatus.
	SweptPercent uint32
	Withheld     int64
	Fault        string
}

// SetUnmap passes a volume's settings for returning free space to the coordinator on this node.
type SetUnmap struct {
	Volume    string
	Rate      int64
	Fenceable bool
}

// Lane implements Action.
func (a SetUnmap) Lane() string { return "unmap/" + a.Volume }

// volumeUnmap starts, changes or stops returning a volume's free space to the SAN.
func (d *Database) volumeUnmap(c *pb.Command, k *pb.VolumeUnmap) *pb.Result {
	v := d.s.Volumes[k.Name]
	switch {
	case v == nil:
		return notFound(catalog.NoSuchVolume.With(k.Name))
	case v.Directory != "":
		return refuse(pb.Code_CODE_INVALID, catalog.UnmapOfDirectory.With(v.Name, v.Directory))
	case k.Rate != 0 && (k.Rate < minUnmapRate || k.Rate > maxUnmapRate):
		return refuse(pb.Code_CODE_INVALID, catalog.UnmapRateRange.With(k.Rate, minUnmapRate, maxUnmapRate))
	case k.Rate != 0 && k.Disk != v.Disk:
		return refuse(pb.Code_CODE_STALE, catalog.VolumeDiskChanged.With(v.Name))
	case k.Rate == v.UnmapRate:
	case k.Rate == 0:
		d.event(c, v.Name, catalog.VolumeUnmapOff.With(v.Name))
	default:
		d.event(c, v.Name, catalog.VolumeUnmapOn.With(v.Name, k.Rate))
	}
	v.UnmapRate, v.UnmapFenceable = k.Rate, k.Fenceable && k.Rate != 0
	return ok()
}

// recordUnmapStatus records a report of the volume's coordinator.
func (d *Database) recordUnmapStatus(c *pb.Command, v *pb.Volume, st *pb.UnmapStatus) {
	if st.Fault != "" && v.UnmapStatus.GetFault() == "" {
		d.event(c, v.Name, catalog.VolumeUnmapFailed.With(v.Name, st.Fault))
	}
	v.UnmapStatus = st
}

// unmapActions keeps the coordinator on this node in line with the volume's settings, and reports its state.
func unmapActions(me *pb.Node, v *pb.Volume, have LocalUnmap) []Action {
	if have.Rate != v.UnmapRate || have.Fenceable != v.UnmapFenceable {
		return []Action{SetUnmap{Volume: v.Name, Rate: v.UnmapRate, Fenceable: v.UnmapFenceable}}
	}
	if v.UnmapStatus == nil && have == (LocalUnmap{}) {
		return nil
	}
	st := &pb.UnmapStatus{SweptPercent: have.SweptPercent / sweptGrain * sweptGrain, Withheld: have.Withheld, Fault: have.Fault}
	if proto.Equal(st, v.UnmapStatus) {
		return nil
	}
	report := &pb.VolumeReport{Name: v.Name, Node: me.Id, NodeEpoch: me.Epoch, Unmap: st}
	return []Action{Report{What: "unmap/" + v.Name, Command: &pb.Command{Kind: &pb.Command_VolumeReport{VolumeReport: report}}}}
}
