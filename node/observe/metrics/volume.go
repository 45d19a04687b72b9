package metrics

import (
	"time"

	"quorate/csv"
	"quorate/node/noded/keeperpb"
)

var (
	volumeState = desc("volume_state", "1 for this node's current access mode for a volume, 0 for the other modes.", "volume", "state")
	coordinates = desc("volume_coordinator", "1 if this node coordinates a volume.", "volume")
	volumeIO    = desc("volume_io_seconds", "Duration of reads, writes and syncs of files of a volume on this node.", "volume", "operation")
	volumeBytes = desc("volume_io_bytes_total", "Data that this node has read from files of a volume, and written to them.",
		"volume", "operation")
	volumePause = desc("volume_pause_seconds", "Time for which operations of this node on a volume waited for a coordinator.", "volume")
	redirected  = desc("volume_redirected_seconds_total", "Time for which I/O of this node went through the coordinator of a volume.",
		"volume")
)

// states are all that a volume can be in on a node that has it.
var states = []csv.Access{csv.Direct, csv.Redirected, csv.Paused, csv.Fenced}

func (s *sample) volume(v *keeperpb.VolumeStatus) {
	for _, state := range states {
		s.gauge(volumeState, boolValue(v.State == state.String()), v.Name, state.String())
	}
	s.gauge(coordinates, boolValue(v.Coordinator), v.Name)
	if p := v.Pauses; p != nil {
		histogram(s, volumePause, csv.PauseBounds[:], p.Counts, time.Duration(p.TimeMs)*time.Millisecond, v.Name)
	}
	if v.Traffic == nil {
		return // a directory, or a noded of an earlier version
	}
	s.counter(redirected, (time.Duration(v.RedirectedMs) * time.Millisecond).Seconds(), v.Name)
	for name, o := range map[string]*keeperpb.Operations{"read": v.Traffic.Reads, "write": v.Traffic.Writes, "sync": v.Traffic.Syncs} {
		histogram(s, volumeIO, csv.LatencyBounds[:], o.GetCounts(), time.Duration(o.GetTimeUs())*time.Microsecond, v.Name, name)
		if name != "sync" {
			s.counter(volumeBytes, float64(o.GetBytes()), v.Name, name)
		}
	}
}
