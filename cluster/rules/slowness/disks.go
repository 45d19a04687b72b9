package slowness

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"quorate/cluster/rules/series"
	"quorate/internal/catalog"
)

const (
	// dominant is the share of a volume's operations or bytes from which one user is named.
	dominant = 0.4
	// busy is the mean number of other requests in flight from which they can delay the VM's own.
	busy = 0.8
	// deepQueue is the mean number of requests in flight from which a latency is explained by their number alone.
	deepQueue = 4
	// farApart is the ratio of two nodes' latencies from which the slower node's path is named.
	farApart = 10
)

// The kinds of users of a volume.
const (
	userVM     = "vm"
	userBackup = "backup"
	userMove   = "storage-move"
	userOther  = "other"
)

// User is a VM, or the work of a node that is not a guest's, with its part of a volume's traffic.
type User struct {
	Kind string // vm, backup, storage-move or other
	// VM is the VM itself, or the one that is backed up or moved. It is empty if that is not known.
	VM, Node               string
	Operations, Throughput float64

	key series.Key
}

func milliseconds(seconds float64) string {
	if seconds < 0.010 {
		return strconv.FormatFloat(1000*seconds, 'f', 1, 64)
	}
	return strconv.FormatFloat(1000*seconds, 'f', 0, 64)
}

func isSlow(v *series.Values) bool {
	return v.Operations() >= minOperations && v.Latency() >= SlowLatency
}

func isFast(v *series.Values) bool {
	return v.Operations() >= minOperations && v.Latency() < SlowLatency/2
}

func (d *diagnosis) checkDisks() Check {
	v := &d.own.Values
	if math.IsNaN(v.Operations()) {
		return Check{"disks", Unknown, catalog.CheckNotMeasured.With()}
	} else if v.Operations() < minOperations {
		return Check{"disks", Fine, catalog.CheckDisksIdle.With()}
	}
	here := d.volumeOn(d.own.Node)
	limited := v[series.LimitUse] >= saturated
	if limited {
		d.name("limit", catalog.SlowLimit.With(d.vm), catalog.SlowLimitRemedy.With(d.vm))
	}
	// A guest's latency includes the wait for its limit, and the volume's does not.
	if isSlow(v) && (!limited || isSlow(&here)) && !math.IsNaN(here.Operations()) {
		d.explainVolume(&here)
	}
	check := Check{"disks", Fine, catalog.CheckDisks.With(milliseconds(v.Latency()), int(math.Round(v.Operations())))}
	if limited || isSlow(v) {
		check.State = Slow
	}
	return check
}

// volumeOn returns a node's own traffic on the VM's volume.
func (d *diagnosis) volumeOn(node uint64) series.Values {
	for _, s := range d.in.Samples {
		if s.Key == d.own.Volume && s.Node == node {
			return s.Values
		}
	}
	return series.Unknown()
}

// explainVolume names why the VM's volume was slow. here is the traffic of the VM's node.
func (d *diagnosis) explainVolume(here *series.Values) {
	d.Volume = d.nameOf(d.own.Volume)
	whole, _ := SampleOf(d.own.Volume, d.in.Samples)
	all, own := &whole.Values, &d.own.Values
	d.Users = d.users(all)
	if here[series.Redirected] >= 0.5 {
		d.name("redirected", catalog.SlowRedirected.With(d.node, d.Volume), catalog.SlowPathRemedy.With())
		return
	}
	// The load explains nothing if the volume has served as much quickly before.
	loaded := !slices.ContainsFunc(d.in.Earlier, func(s series.Sample) bool {
		return isFast(&s.Values) && s.Values.Operations() >= all.Operations() && s.Values.Throughput() >= all.Throughput()
	})
	heaviest := slices.IndexFunc(d.Users, func(u User) bool {
		return u.key != d.in.VM && (dominates(u.Operations, own.Operations(), all.Operations()) ||
			dominates(u.Throughput, own.Throughput(), all.Throughput()))
	})
	switch {
	case loaded && heaviest >= 0 && d.othersInFlight(all, here) >= busy:
		d.nameUser(d.Users[heaviest])
	case loaded && own[series.DiskTime] >= deepQueue && own.Operations() >= all.Operations()/2:
		d.name("own-io", catalog.SlowOwnIO.With(d.vm, d.Volume), catalog.SlowVolumeRemedy.With(d.vm))
	case !isSlow(here): // the delay is between the guest and the volume
	case d.fasterNode(here) != "":
		text := catalog.SlowPath.With(d.node, d.Volume, milliseconds(here.Latency()), d.fasterNode(here))
		d.name("san-path", text, catalog.SlowPathRemedy.With())
	case loaded && all[series.DiskTime] >= deepQueue:
		d.name("busy-volume", catalog.SlowBusyVolume.With(d.Volume), catalog.SlowVolumeRemedy.With(d.vm))
	case d.slowerNode(here) != "":
		// A synced write to new space waits for the coordinator's journal. The history does not say which node that was.
		text := catalog.SlowOtherPath.With(d.Volume, milliseconds(here.Latency()), d.node, d.slowerNode(here))
		d.name("san", text, catalog.SlowPathRemedy.With())
	default:
		d.name("san", catalog.SlowSAN.With(d.Volume, milliseconds(here.Latency()), d.node), catalog.SlowPathRemedy.With())
	}
}

func dominates(other, own, all float64) bool { return other >= dominant*all && other >= 2*own }

// othersInFlight returns the mean number of requests at the volume that were not the VM's.
func (d *diagnosis) othersInFlight(all, here *series.Values) float64 {
	own := &d.own.Values
	// QEMU's time may include waits before the volume, so it is at most the VM's operations at the volume's latency.
	return all[series.DiskTime] - min(own[series.DiskTime], own.Operations()*here.Latency())
}

// fasterNode returns a node for which the VM's volume was fast, or far faster than here, or "".
func (d *diagnosis) fasterNode(here *series.Values) string {
	return d.otherNode(func(there *series.Values) bool { return isFast(there) || farApart*there.Latency() <= here.Latency() })
}

// slowerNode returns a node for which the VM's volume was far slower than here, or "". A redirected node has no path of its own.
func (d *diagnosis) slowerNode(here *series.Values) string {
	return d.otherNode(func(there *series.Values) bool {
		return there[series.Redirected] == 0 && there.Latency() >= farApart*here.Latency()
	})
}

// otherNode returns another node that used the VM's volume and whose traffic matches, or "".
func (d *diagnosis) otherNode(matches func(*series.Values) bool) string {
	for _, s := range d.in.Samples {
		if s.Key != d.own.Volume || s.Node == d.own.Node {
			continue
		}
		if s.Values.Operations() >= minOperations && matches(&s.Values) {
			return d.nameOf(series.OfNode(s.Node))
		}
	}
	return ""
}

func (d *diagnosis) nameUser(u User) {
	rate, operations, move := int64(u.Throughput), int(math.Round(u.Operations)), catalog.SlowVolumeRemedy.With(d.vm)
	switch {
	case u.Kind == userVM && u.VM != "":
		d.name("neighbour", catalog.SlowNeighbour.With(u.VM, d.Volume, operations, rate), catalog.SlowNeighbourRemedy.With(d.vm))
	case u.Kind == userVM:
		d.name("neighbour", catalog.SlowRemovedNeighbour.With(d.Volume, operations, rate), move)
	case u.Kind == userBackup && u.VM != "":
		d.name("backup", catalog.SlowBackupOf.With(u.VM, d.Volume, rate), catalog.SlowBackupRemedy.With())
	case u.Kind == userBackup:
		d.name("backup", catalog.SlowBackup.With(d.Volume, u.Node, rate), catalog.SlowBackupRemedy.With())
	case u.Kind == userMove:
		d.name("storage-move", catalog.SlowStorageMove.With(d.Volume, u.Node, rate), catalog.SlowWorkRemedy.With())
	default:
		d.name("other-io", catalog.SlowOtherIO.With(d.Volume, u.Node, rate), catalog.SlowWorkRemedy.With())
	}
}

// users divides the traffic of the VM's volume among the VMs and the nodes' own work. All traffic of a VM is attributed to the volume for
// which it waited longest.
func (d *diagnosis) users(all *series.Values) (users []User) {
	for _, onNode := range d.in.Samples {
		if onNode.Key == d.own.Volume && !math.IsNaN(onNode.Values.Operations()) {
			users = append(users, d.usersOn(onNode)...)
		}
	}
	share := func(u User) float64 {
		return max(u.Operations/max(1, all.Operations()), u.Throughput/max(1, all.Throughput()))
	}
	slices.SortStableFunc(users, func(a, b User) int { return cmp.Compare(share(b), share(a)) })
	return slices.DeleteFunc(users, func(u User) bool { return share(u) < 0.01 && u.key != d.in.VM })
}

func (d *diagnosis) usersOn(volume series.Sample) (users []User) {
	node := d.nameOf(series.OfNode(volume.Node))
	rest := User{Kind: userOther, Node: node, Operations: volume.Values.Operations(), Throughput: volume.Values.Throughput()}
	var work series.Metric
	switch backup, moving := volume.Values[series.Backup], volume.Values[series.Moving]; {
	case backup > 0 && backup >= moving:
		rest.Kind, work = userBackup, series.Backup
	case moving > 0:
		rest.Kind, work = userMove, series.Moving
	}
	longest := 0.0
	for _, s := range d.in.Samples {
		if s.Volume != volume.Key || s.Node != volume.Node || math.IsNaN(s.Values.Operations()) {
			continue
		}
		part := min(1, float64(s.Seconds)/float64(volume.Seconds))
		u := User{userVM, d.in.Names[s.Key], node, part * s.Values.Operations(), part * s.Values.Throughput(), s.Key}
		users = append(users, u)
		rest.Operations = max(0, rest.Operations-u.Operations)
		rest.Throughput = max(0, rest.Throughput-u.Throughput)
		if rest.Kind != userOther && s.Values[work] > longest {
			longest, rest.VM = s.Values[work], u.VM
		}
	}
	return append(users, rest)
}
