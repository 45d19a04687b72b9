package cluster

import (
	"fmt"
	"slices"
	"strings"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

const (
	// RoomToResume is the free space, in bytes, required before a VM that was paused by a full volume
	// resumes. Less would be used up before the next check.
	RoomToResume = 16 << 20
	// spaceHysteresis is how many percent a volume's usage must fall below a threshold before the warning is
	// cleared.
	spaceHysteresis = 2
	// alarming is the threshold, in percent, above which an event is an error.
	alarming  = 95
	maxWarnAt = 8
)

var warnAt = [...]uint32{80, 90, 95, 99}

// WarnAt returns the thresholds for warnings about a volume, in percent.
func WarnAt(v *pb.Volume) []uint32 {
	if len(v.WarnAt) > 0 {
		return v.WarnAt
	}
	return warnAt[:]
}

// checkWarnAt validates a list of thresholds.
func checkWarnAt(at []uint32) error {
	if len(at) > maxWarnAt {
		return catalog.TooManyThresholds.Err(len(at), maxWarnAt)
	}
	for i, p := range at {
		if p < 1 || p > 100 || i > 0 && p <= at[i-1] {
			return catalog.ThresholdInvalid.Err(p)
		}
	}
	return nil
}

// fullness returns how full a volume is, in percent: 100 means that files cannot grow.
func fullness(size, free int64) uint32 {
	if size <= 0 {
		return 0
	}
	return uint32((size - min(max(free, 0), size)) * 100 / size)
}

// warnLevel returns the highest threshold that a volume has reached, or 0. before is the previous result.
func warnLevel(at []uint32, percent, before uint32) uint32 {
	level := uint32(0)
	for _, t := range at {
		if percent >= t || t <= before && percent+spaceHysteresis > t {
			level = t
		}
	}
	return level
}

// spaceNews reports whether a change of the free space must be reported at once.
func spaceNews(v *pb.Volume, size, free int64) bool {
	return size > 0 &&
		(v.Free == 0 && free > 0 || warnLevel(WarnAt(v), fullness(size, free), v.Warned) != v.Warned || free < RoomToResume != v.Full)
}

// recordFreeSpace records the free space of a volume.
func (d *Database) recordFreeSpace(c *pb.Command, v *pb.Volume, free int64) {
	v.Free = free
	d.warn(c, v)
	switch full := free < RoomToResume; {
	case full && !v.Full:
		d.event(c, v.Name, catalog.VolumeFull.With(v.Name, RoomToResume>>20, helpWithSpace(v)))
		v.Full = true
	case !full && v.Full:
		d.event(c, v.Name, catalog.VolumeFullOver.With(v.Name, free>>20))
		v.Full = false
	}
}

// warn adds an event if a volume has reached another threshold.
func (d *Database) warn(c *pb.Command, v *pb.Volume) {
	percent := fullness(v.Size, v.Free)
	level := warnLevel(WarnAt(v), percent, v.Warned)
	switch {
	case level > v.Warned:
		how := Warning
		if level >= alarming {
			how = Error
		}
		d.eventAt(c, how, v.Name, catalog.VolumeSpace.With(v.Name, percent, v.Free>>20, helpWithSpace(v)))
	case level < v.Warned:
		d.event(c, v.Name, catalog.VolumeSpaceBelow.With(v.Name, percent, v.Warned, v.Free>>20))
	}
	v.Warned = level
}

func helpWithSpace(v *pb.Volume) message.Text {
	return catalog.SpaceAdvice.With(v.Name)
}

// volumeSet changes the thresholds for warnings about a volume.
func (d *Database) volumeSet(c *pb.Command, k *pb.VolumeSet) *pb.Result {
	v := d.s.Volumes[k.Name]
	if v == nil {
		return notFound(catalog.NoSuchVolume.With(k.Name))
	}
	if err := checkWarnAt(k.WarnAt); err != nil {
		return refuse(pb.Code_CODE_INVALID, message.OfError(err))
	}
	if !slices.Equal(v.WarnAt, k.WarnAt) {
		v.WarnAt = k.WarnAt
		d.event(c, v.Name, catalog.VolumeSet.With(v.Name, strings.Trim(strings.Join(strings.Fields(fmt.Sprint(WarnAt(v))), ", "), "[]")))
		d.warn(c, v)
	}
	return ok()
}
