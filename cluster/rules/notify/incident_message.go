package notify

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// The phases of an incident that a message can report.
const (
	begun     = "begun"
	worse     = "worse"
	continues = "continues"
	over      = "over"
)

// overKind is the kind of the event in the last message of an incident. The database has no such event.
const overKind = "incident-over"

// tell puts a message about an incident into the outbox, and begins to collect the next one.
func (k tracker) tell(in *pb.Incident, phase string) {
	for _, name := range k.stranded(in) {
		addVM(in, name)
	}
	m := &pb.IncidentMessage{Phase: phase, Event: proto.CloneOf(in.First), Events: in.Events}
	level := slices.MaxFunc(append([]*pb.Event{in.First}, in.Events...), compareLevel).Level
	switch phase {
	case continues:
		m.Event = proto.CloneOf(in.Events[len(in.Events)-1])
		m.Title = fmt.Sprintf("%s: still: %s", level, in.First.Text)
	case over:
		m.Title = "resolved: " + in.First.Text
		m.Event = &pb.Event{AtMs: k.now, Level: cluster.Info, Kind: overKind, Subject: in.First.Subject, Text: m.Title}
	default:
		m.Title = fmt.Sprintf("%s: %s", level, in.First.Text)
		if len(in.Vms) > 1 {
			m.Title += fmt.Sprintf(" (%d VMs)", len(in.Vms))
		}
	}
	m.Id = fmt.Sprintf("%s-%d.%s", phase, k.now, in.Id)
	if phase == begun {
		in.Id = idOf(k.s, k.t, in.First, 0)
		m.Id = in.Id
	}
	m.Incident = in.Id
	m.Event.Details = k.details(in, phase)
	k.p.Outbox = m
	in.Events, in.Omitted = nil, 0
	in.ToldMs, in.DueMs = k.now, 0
}

// details returns the lines of a message between its first sentence and its table.
func (k tracker) details(in *pb.Incident, phase string) string {
	var parts []string
	addList := func(title string, lines []string) {
		parts = append(parts, title+":\n  "+strings.Join(lines, "\n  ")+"\n")
	}
	if len(in.Vms) > 0 {
		addList("The VMs and groups now", k.vmLines(in))
	}
	if len(in.Events) > 1 || len(in.Events) == 1 && phase != begun {
		title := "What has happened since the last message"
		if phase == begun {
			title = "What has happened"
		}
		addList(title, eventLines(in))
	}
	switch {
	case phase == over:
		parts = append(parts, "The incident began at "+time.UnixMilli(in.BeganMs).UTC().Format(timeFormat)+".\n")
	case hasEnd(in) && in.Recurred:
		parts = append(parts, fmt.Sprintf("This fault keeps coming back. You get a message when it has stayed away for %.0f minutes.\n",
			Window.Minutes()))
	case hasEnd(in):
		parts = append(parts, "You get another message when this is over.\n")
	}
	return strings.Join(parts, "\n")
}

func (k tracker) vmLines(in *pb.Incident) (lines []string) {
	for _, name := range in.Vms {
		lines = append(lines, Line(name+" "+stateOfVM(k.s, k.s.Groups[name])))
	}
	if len(in.Vms) == maxVMs {
		lines = append(lines, "There may be more: see `clusterctl status`.")
	}
	return lines
}

func stateOfVM(s *pb.State, g *pb.Group) string {
	if g == nil {
		return "is no longer in the cluster"
	}
	owner := cluster.NodeName(s, g.Owner)
	switch st := g.Status; {
	case g.Desire == pb.Desire_DESIRE_STOPPED && (st.GetEpoch() != g.Epoch || st.GetState() == pb.GroupState_GROUP_STATE_OFFLINE):
		return "is off"
	case !isUp(s.Nodes[g.Owner]):
		return "does not run: no node has taken it over from " + owner
	case st.GetEpoch() != g.Epoch:
		return "has not started on " + owner + " yet"
	case st.Detail != "":
		return fmt.Sprintf("is %s on %s: %s", cluster.GroupStateOf(st.State), owner, shortened(st.Detail, maxEventText))
	default:
		return fmt.Sprintf("is %s on %s", cluster.GroupStateOf(st.State), owner)
	}
}

func eventLines(in *pb.Incident) (lines []string) {
	for _, e := range in.Events {
		lines = append(lines, time.UnixMilli(e.AtMs).UTC().Format(time.TimeOnly)+"  "+Line(e.Text))
	}
	if in.Omitted > 0 {
		lines = append(lines, fmt.Sprintf("%d more events: see `clusterctl events`.", in.Omitted))
	}
	return lines
}

// messageInOutbox returns the message that tell has made.
func messageInOutbox(s *pb.State, t *pb.NotifyTarget, stored *pb.IncidentMessage) *Message {
	m := newMessage(s, t, stored.Event, 0, 0)
	m.ID = stored.Id
	m.Subject = subjectOf(s, stored.Title)
	m.Incident, m.Phase = stored.Incident, stored.Phase
	m.Stored = stored
	return m
}
