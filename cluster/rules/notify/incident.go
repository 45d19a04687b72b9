package notify

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// Warnings and errors that come together are one incident, since the cause is often reported after its effects. Once a target was
// told of an incident, only events that its faults explain still join it. It is over when none of its faults lasts.

// The times of an incident.
const (
	// quietAfterLoss and quiet are how long no event must have joined before a message is made. The loss of a node is a chain of
	// commits, whereas each node notices other faults by its own timeouts.
	quietAfterLoss = 10 * time.Second
	quiet          = 30 * time.Second
	// longestWait bounds that wait.
	longestWait = 90 * time.Second
	// aftermath is how long further faults of the storage are attributed to the same incident.
	aftermath = 5 * time.Minute
	// calm is how long no fault must have lasted before an incident is over. For one that has come back it is Window.
	calm = 30 * time.Second
	// remembered is how long an incident is kept when nothing is known to last.
	remembered = time.Hour
	// remindAfter is the longest time for which a target does not hear of events that have joined.
	remindAfter = 24 * time.Hour
	// lookInterval is how often incidents are compared with the database.
	lookInterval = 2 * time.Second
)

// Bounds of what the database keeps for a target.
const (
	maxIncidents = 16
	maxFaults    = 100
	maxEvents    = 40
	maxVMs       = 200
	maxEventText = 400
)

// tracker updates the incidents in the progress of a target.
type tracker struct {
	s   *pb.State
	t   *pb.NotifyTarget
	p   *pb.NotifyProgress
	now int64
}

// getsIncidents reports whether a target gets one message for several events. A webhook for events of all levels is the feed of a
// program, which gets each.
func getsIncidents(t *pb.NotifyTarget) bool {
	return t.Mail != nil || t.Severity != cluster.Info
}

// since returns the time since a leader's stamp. Another leader's clock may differ either way, which must hold no message back.
func (k tracker) since(atMs int64) time.Duration {
	const longest = 1000 * 24 * time.Hour // a Duration overflows after 292 years
	return time.Duration(min(max(k.now-atMs, atMs-k.now), longest.Milliseconds())) * time.Millisecond
}

func wasTold(in *pb.Incident) bool { return in.Id != "" }

// take adds an event to an incident, and reports whether it did.
func (k tracker) take(e *pb.Event) bool {
	if !getsIncidents(k.t) || standsAlone(e) {
		return false
	}
	wanted, f := Wants(k.t, e), faultOf(k.s, e)
	in := k.explaining(e, f)
	if !wanted || e.Level == cluster.Info {
		// It begins no incident, but the first message says what happened to the VMs whatever the target's filter.
		if in == nil || wasTold(in) || !wanted && e.Level == cluster.Info {
			return false
		}
		list(in, e)
		return true
	}
	if in == nil {
		if f == nil && matchingRepeat(k.p.Repeats, e) != nil {
			return false
		}
		if in = k.collecting(e, f); in == nil {
			return false
		}
		if f == nil {
			countRepeats(k.p, e)
		}
	}
	k.join(in, e, f)
	return true
}

// explaining returns the open incident to which an event belongs by its content, or nil. f is the event's fault, if it has one.
func (k tracker) explaining(e *pb.Event, f *pb.IncidentFault) *pb.Incident {
	for _, in := range k.p.Incidents {
		if !in.Over && faultIn(in, f) != nil {
			return in
		}
	}
	for _, in := range k.p.Incidents {
		isStorage := faultKinds[f.GetKind()].storage && k.since(in.BeganMs) < aftermath
		explains := func(have *pb.IncidentFault) bool {
			return causes(k.s, have, e) || isStorage && faultKinds[have.Kind].storage
		}
		isAboutItsVM := e.Level == cluster.Info && slices.Contains(in.Vms, e.Subject)
		if !in.Over && (isAboutItsVM || slices.ContainsFunc(in.Faults, explains)) {
			return in
		}
	}
	return nil
}

// faultIn returns an incident's fault of the same kind and object as f, or nil.
func faultIn(in *pb.Incident, f *pb.IncidentFault) *pb.IncidentFault {
	for _, have := range in.Faults {
		if f != nil && have.Kind == f.Kind && have.Object == f.Object {
			return have
		}
	}
	return nil
}

// collecting returns the incident for an event that no fault explains: one whose first message is not made yet, or a new one. It
// returns nil if there are too many.
func (k tracker) collecting(e *pb.Event, f *pb.IncidentFault) *pb.Incident {
	for _, in := range k.p.Incidents {
		isListed := len(in.Events) < maxEvents || f.GetKind() == ofVM
		if !wasTold(in) && isListed && graceOf(in) == 0 && faultKinds[f.GetKind()].grace == 0 {
			return in
		}
	}
	if len(k.p.Incidents) >= maxIncidents {
		k.p.Incidents = slices.DeleteFunc(k.p.Incidents, func(in *pb.Incident) bool { return in.Over })
	}
	if len(k.p.Incidents) >= maxIncidents {
		return nil
	}
	in := &pb.Incident{First: e, BeganMs: k.now, DueMs: max(k.now, 1)}
	k.p.Incidents = append(k.p.Incidents, in)
	return in
}

func graceOf(in *pb.Incident) time.Duration {
	if len(in.Faults) == 0 {
		return 0
	}
	return faultKinds[in.Faults[0].Kind].grace
}

// join adds a warning or an error that the target wants.
func (k tracker) join(in *pb.Incident, e *pb.Event, f *pb.IncidentFault) {
	list(in, e)
	in.ChangedMs = k.now
	if f != nil && k.addFault(in, f) && wasTold(in) && in.DueMs == 0 {
		in.DueMs = max(k.now, 1)
		in.First = e
	}
	if in.DueMs != 0 && k.compareWeight(e, in.First) > 0 {
		in.First = e
	}
}

// addFault records a fault, and reports whether the incident is worse for it.
func (k tracker) addFault(in *pb.Incident, f *pb.IncidentFault) (isWorse bool) {
	cameBack := func(earlier *pb.Incident) bool { return earlier.CalmMs != 0 && faultIn(earlier, f) != nil }
	in.Recurred = in.Recurred || slices.ContainsFunc(k.p.Incidents, cameBack)
	in.CalmMs = 0
	if have := faultIn(in, f); have != nil {
		isWorse = f.Stage > have.Stage
		have.Stage = max(have.Stage, f.Stage)
		return isWorse
	}
	isWorse = !slices.ContainsFunc(in.Faults, func(have *pb.IncidentFault) bool { return have.Stage >= f.Stage })
	if len(in.Faults) < maxFaults {
		in.Faults = append(in.Faults, f)
	}
	return isWorse
}

// compareWeight orders events by how well they name an incident.
func (k tracker) compareWeight(a, b *pb.Event) int {
	ofA, ofB := faultOf(k.s, a), faultOf(k.s, b)
	return cmp.Or(cmp.Compare(ofA.GetStage(), ofB.GetStage()), cmp.Compare(faultKinds[ofA.GetKind()].depth, faultKinds[ofB.GetKind()].depth),
		compareLevel(a, b))
}

func compareLevel(a, b *pb.Event) int {
	return cmp.Compare(slices.Index(Levels, a.Level), slices.Index(Levels, b.Level))
}

// list keeps an event for the next message.
func list(in *pb.Incident, e *pb.Event) {
	if family, _, _ := strings.Cut(e.Kind, "-"); family == "group" || family == "guest" || family == "resource" {
		addVM(in, e.Subject)
	}
	if len(in.Events) >= maxEvents {
		in.Omitted++
		return
	}
	in.Events = append(in.Events,
		&pb.Event{Id: e.Id, AtMs: e.AtMs, Level: e.Level, Kind: e.Kind, Subject: e.Subject, Text: shortened(e.Text, maxEventText)})
}

func addVM(in *pb.Incident, name string) {
	if at, has := slices.BinarySearch(in.Vms, name); !has && len(in.Vms) < maxVMs {
		in.Vms = slices.Insert(in.Vms, at, name)
	}
}

// advance compares the incidents with the database and the time. It puts at most one message into the outbox.
func (k tracker) advance() {
	k.p.Incidents = slices.DeleteFunc(k.p.Incidents, func(in *pb.Incident) bool { return k.p.Outbox == nil && !k.advanceOne(in) })
}

// advanceOne reports whether the incident is kept.
func (k tracker) advanceOne(in *pb.Incident) (keep bool) {
	switch {
	case in.Over:
		return k.since(in.ToldMs) < remembered
	case !wasTold(in) && graceOf(in) > 0 && !k.lasts(in):
		return false
	case in.DueMs != 0 && !k.isComplete(in):
		return true
	case !wasTold(in):
		k.tell(in, begun)
		return len(in.Faults) > 0
	case in.DueMs != 0:
		k.tell(in, worse)
		return true
	case !hasEnd(in) && k.since(in.ChangedMs) >= remembered:
		if len(in.Events) > 0 {
			k.tell(in, continues)
		}
		return false
	}
	if hasEnd(in) && k.hasCalmedDown(in) {
		k.tell(in, over)
		in.Over, in.Vms = true, nil
	} else if len(in.Events) > 0 && k.since(in.ToldMs) >= remindAfter {
		k.tell(in, continues)
	}
	return true
}

// hasEnd reports whether the database can tell that an incident is over.
func hasEnd(in *pb.Incident) bool {
	return slices.ContainsFunc(in.Faults, func(f *pb.IncidentFault) bool { return faultKinds[f.Kind].lasts != nil })
}

func (k tracker) lasts(in *pb.Incident) bool {
	return slices.ContainsFunc(in.Faults, func(f *pb.IncidentFault) bool {
		lasts := faultKinds[f.Kind].lasts
		return lasts != nil && lasts(k.s, f.Object)
	})
}

// hasCalmedDown tracks since when no fault has lasted, and reports whether that is long enough.
func (k tracker) hasCalmedDown(in *pb.Incident) bool {
	if k.lasts(in) {
		in.CalmMs = 0
		return false
	}
	in.CalmMs = cmp.Or(in.CalmMs, k.now, 1)
	if in.Recurred {
		return k.since(in.CalmMs) >= Window
	}
	return k.since(in.CalmMs) >= calm
}

// isComplete reports whether the message that is being collected can be made. After the loss of a node it waits for the VMs.
func (k tracker) isComplete(in *pb.Incident) bool {
	waited := k.since(in.DueMs)
	if grace := graceOf(in); grace > 0 {
		return waited >= grace
	}
	if waited >= longestWait {
		return true
	}
	if !slices.ContainsFunc(in.Faults, isLoss) {
		return k.since(in.ChangedMs) >= quiet
	}
	awaited := func(name string) bool { return isAwaited(k.s, k.s.Groups[name]) }
	return k.since(in.ChangedMs) >= quietAfterLoss && !slices.ContainsFunc(in.Vms, awaited) && !slices.ContainsFunc(k.stranded(in), awaited)
}

func isLoss(f *pb.IncidentFault) bool { return f.Kind == ofNode && f.Stage == broken }

// stranded returns the groups that should run on a lost node or a broken volume of an incident. No event need name them.
func (k tracker) stranded(in *pb.Incident) (names []string) {
	for _, f := range in.Faults {
		if f.Stage != broken || f.Kind != ofNode && f.Kind != ofVolume {
			continue
		}
		for name, g := range k.s.Groups {
			onNode := f.Kind == ofNode && k.s.Nodes[g.Owner].GetName() == f.Object
			onVolume := f.Kind == ofVolume && slices.Contains(cluster.VolumesOf(g), f.Object)
			if g.Desire == pb.Desire_DESIRE_STARTED && (onNode || onVolume) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return names
}
