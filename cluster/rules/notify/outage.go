package notify

import (
	"slices"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
)

// Without a quorum no event can be recorded and no leader sends anything. So each node reports its own outage, and keeps its own
// record of what it has delivered.

const (
	// OutagePatience is how long a node is cut off before it reports that.
	OutagePatience = 30 * time.Second
	// maxOutages limits the outages that are kept for a target that accepts no messages.
	maxOutages = 10
)

// Observation is what a node knows about itself at one moment.
type Observation struct {
	// HasQuorum is true if the node sees a majority and a leader.
	HasQuorum         bool
	Votes, TotalVotes int
	// The remaining fields are noded's, and are set if it responds. Active is false once it has been fenced or has stopped.
	NodedResponds, Active, Holding bool
	Epoch                          uint64
	Lapse                          Lapse
}

// Lapse is the latest period of an epoch in which a node had no lease from the leader. Its ID is 0 if there was none.
type Lapse struct {
	ID   uint64        `json:"id"`
	Age  time.Duration `json:"-"`
	Over bool          `json:"over"`
	// Held is how long the VMs were held.
	Held time.Duration `json:"held"`
	VMs  []string      `json:"vms"`
}

func (o Observation) inLapse() bool {
	return o.Active && (o.Holding || o.Lapse.ID != 0 && !o.Lapse.Over)
}

// Outage is a period in which a node was without a quorum, or without the leader's lease.
type Outage struct {
	Began time.Time `json:"began"`
	// Epoch is the epoch in which the node's VMs ran, or 0. Fenced is true if it has ended since.
	Epoch  uint64 `json:"epoch"`
	Fenced bool   `json:"fenced"`
	// Holds are the lapses in which VMs were held.
	Holds []Lapse `json:"holds"`
	// First and Last are the events of the two messages. Each is nil until it is due.
	First *pb.Event `json:"first"`
	Last  *pb.Event `json:"last"`
	// GotFirst and GotLast are the IDs of the targets that have accepted them.
	GotFirst []uint64 `json:"got_first"`
	GotLast  []uint64 `json:"got_last"`
}

// OutageLog is a node's memory of its outages. The zero value is ready for use, and its JSON form outlasts a restart of clusterd.
type OutageLog struct {
	// Current is the outage in progress. Ended are those whose last message some target has not accepted yet.
	Current *Outage   `json:"current"`
	Ended   []*Outage `json:"ended"`
	// Hold is the latest lapse with held VMs, and HoldEpoch its epoch. HoldReported is true once its event is in Unrecorded.
	Hold         Lapse  `json:"hold"`
	HoldEpoch    uint64 `json:"hold_epoch"`
	HoldReported bool   `json:"hold_reported"`
	// Unrecorded are the events about holds that are not in the database yet, the oldest first.
	Unrecorded []*pb.Note `json:"unrecorded"`
}

// Observe updates the log of a node. It must be called about once a second.
func (l *OutageLog) Observe(s *pb.State, node string, seen Observation, now time.Time) {
	l.observeHold(node, seen)
	isCutOff := !seen.HasQuorum || seen.inLapse()
	if l.Current == nil && isCutOff {
		l.Current = &Outage{Began: now}
		if seen.inLapse() { // clusterd may have started during the outage
			l.Current.Began = now.Add(-seen.Lapse.Age)
		}
	}
	if o := l.Current; o != nil {
		o.observeNoded(seen)
		length := now.Sub(o.Began)
		isPlanned := s.GetCluster().GetShutdown() != nil // the servers are switched off one by one
		switch {
		case !isCutOff && o.First != nil:
			o.Last = eventOf(node, catalog.NodeReconnected.With(node, length.Round(time.Second), o.aftermath()), now)
			l.Current, l.Ended = nil, append(l.Ended, o)
		case !isCutOff:
			l.Current = nil
		case o.First == nil && length >= OutagePatience && !isPlanned:
			text := catalog.NodeCutOff.With(node, length.Round(time.Second), seen.Votes, seen.TotalVotes, effectOf(s, node, seen))
			o.First = eventOf(node, text, now)
		}
	}
	l.Ended = slices.DeleteFunc(l.Ended, func(o *Outage) bool { return o.isDelivered(s) })
	l.Ended = l.Ended[max(len(l.Ended)-maxOutages, 0):]
}

// observeHold adds the event about a hold when its VMs have continued. VMs that were killed by a fence have the events of a failover.
func (l *OutageLog) observeHold(node string, seen Observation) {
	if !seen.Active {
		return
	}
	if seen.Epoch != l.HoldEpoch || seen.Lapse.ID != l.Hold.ID {
		if seen.Epoch == l.HoldEpoch { // the next lapse began between two observations
			l.reportHold(node)
		}
		l.HoldEpoch, l.HoldReported = seen.Epoch, false
	}
	l.Hold = seen.Lapse
	if !seen.inLapse() {
		l.reportHold(node)
	}
}

func (l *OutageLog) reportHold(node string) {
	if l.HoldReported || len(l.Hold.VMs) == 0 {
		return
	}
	l.HoldReported = true
	e := eventOf(node, catalog.NodeHeldVMs.With(node, roundedHold(l.Hold.Held), message.ListOf(l.Hold.VMs, ", ")), time.Time{})
	l.Unrecorded = append(l.Unrecorded, &pb.Note{Level: e.Level, Kind: e.Kind, Subject: node, Text: e.Text, CodedText: e.CodedText})
}

// roundedHold keeps tenths of a second, since many holds are shorter than one.
func roundedHold(held time.Duration) time.Duration { return held.Round(100 * time.Millisecond) }

func (o *Outage) observeNoded(seen Observation) {
	switch {
	case !seen.NodedResponds || o.Fenced:
		return
	case o.Epoch == 0 && seen.Active:
		o.Epoch = seen.Epoch
	case o.Epoch != 0 && (!seen.Active || seen.Epoch != o.Epoch):
		o.Fenced = true
		return
	}
	switch i := slices.IndexFunc(o.Holds, func(l Lapse) bool { return l.ID == seen.Lapse.ID }); {
	case i >= 0:
		o.Holds[i] = seen.Lapse
	case seen.inLapse() && len(seen.Lapse.VMs) > 0:
		o.Holds = append(o.Holds, seen.Lapse)
	}
}

// effectOf says what an outage in progress does to a node's VMs.
func effectOf(s *pb.State, node string, seen Observation) message.Text {
	switch {
	case !seen.NodedResponds:
		return catalog.OutageNodedSilent.With()
	case seen.Holding && len(seen.Lapse.VMs) > 0:
		return catalog.OutageVMsHeld.With(message.ListOf(seen.Lapse.VMs, ", "))
	case !seen.Active || seen.Holding || !hasStartedVM(s, node):
		return catalog.OutageNothingRuns.With()
	case seen.inLapse():
		return catalog.OutageVMsRun.With()
	}
	return catalog.OutageKeepsLease.With()
}

func hasStartedVM(s *pb.State, node string) bool {
	for _, g := range s.Groups {
		if g.Type == cluster.TypeVM && g.Desire == pb.Desire_DESIRE_STARTED && cluster.NodeName(s, g.Owner) == node {
			return true
		}
	}
	return false
}

// aftermath says what became of a node's VMs.
func (o *Outage) aftermath() message.Text {
	var held time.Duration
	var names []string
	for _, l := range o.Holds {
		held, names = held+l.Held, append(names, l.VMs...)
	}
	slices.Sort(names)
	vms := message.ListOf(slices.Compact(names), ", ")
	switch {
	case o.Fenced && len(names) > 0:
		return catalog.OutageFencedHeld.With(vms)
	case o.Fenced:
		return catalog.OutageFenced.With()
	case len(names) > 0:
		return catalog.OutageWereHeld.With(roundedHold(held), vms)
	}
	return catalog.OutageNoneHeld.With()
}

func eventOf(node string, text message.Text, now time.Time) *pb.Event {
	entry := catalog.Lookup(text.Code())
	return &pb.Event{
		AtMs: now.UnixMilli(), Level: entry.Level, Kind: entry.Kind, Subject: node, Text: text.String(), CodedText: messagepb.Of(text),
	}
}

// owesLast reports whether a target still needs the last message. A target that wants the first gets the last too, whatever its severity.
func (o *Outage) owesLast(t *pb.NotifyTarget) bool {
	return (Wants(t, o.First) || Wants(t, o.Last)) && !slices.Contains(o.GotLast, t.Id)
}

func (o *Outage) isDelivered(s *pb.State) bool {
	for _, t := range s.Notify {
		if o.owesLast(t) {
			return false
		}
	}
	return s.Cluster != nil // an empty replica does not know the targets
}

// Next returns the message that a target should get now, or nil. A first message that was not delivered during its outage is dropped,
// because it is no longer true.
func (l *OutageLog) Next(s *pb.State, t *pb.NotifyTarget) *Message {
	for _, o := range l.Ended {
		if o.owesLast(t) {
			return o.message(s, t, o.Last, over)
		}
	}
	if o := l.Current; o != nil && o.First != nil && Wants(t, o.First) && !slices.Contains(o.GotFirst, t.Id) {
		return o.message(s, t, o.First, begun)
	}
	return nil
}

func (o *Outage) message(s *pb.State, t *pb.NotifyTarget, e *pb.Event, phase string) *Message {
	m := newMessage(s, t, e, 0, 0)
	m.Incident, m.Phase = idOf(s, t, o.First, 0), phase
	return m
}

// Delivered records that a target has accepted a message that Next returned.
func (l *OutageLog) Delivered(target uint64, m *Message) {
	for _, o := range append([]*Outage{l.Current}, l.Ended...) {
		switch {
		case o == nil:
		case m.Event == o.First:
			o.GotFirst = append(o.GotFirst, target)
		case m.Event == o.Last:
			o.GotLast = append(o.GotLast, target)
		}
	}
}
