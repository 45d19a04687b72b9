package cluster

import (
	"slices"
	"time"
)

// playedOutage is what the leader of a script finds on the storage.
type playedOutage struct {
	// beats has the nodes that write heartbeats.
	beats map[uint64]Heartbeat
	// ended is when the leader's node got its lease back, and blind is true while it reaches no volume.
	ended time.Time
	blind bool
}

// outageLine applies a script line about an outage. It returns false for other lines.
func (p *play) outageLine(word []string) bool {
	p.t.Helper()
	switch word[0] {
	case "isolate": // isolate s2 [no-carrier] [holds] [empty]: it reaches only the storage
		p.silence(p.node(word[1]))
		p.outage.beats[p.node(word[1])] = Heartbeat{
			NoCarrier: slices.Contains(word, "no-carrier"), Holding: slices.Contains(word, "holds"), Empty: slices.Contains(word, "empty"),
		}
	case "unplug": // it reaches nothing, and keeps its VMs
		p.silence(p.node(word[1]))
		delete(p.outage.beats, p.node(word[1]))
	case "plug":
		delete(p.off, p.node(word[1]))
		delete(p.outage.beats, p.node(word[1]))
	case "outage-ends":
		p.outage.ended = p.now
	case "storage": // storage unread, storage read
		p.outage.blind = word[1] == "unread"
	default:
		return false
	}
	return true
}

func (p *play) silence(id uint64) {
	if _, silent := p.off[id]; !silent {
		p.off[id] = p.now
	}
}

// survey returns a survey of all nodes, which takes no time.
func (p *play) survey() Survey {
	o := &p.outage
	s := Survey{Began: p.now, Read: !o.blind, Heartbeats: map[uint64]Heartbeat{}, LapseEnded: o.ended, Blackout: true}
	for _, n := range SortedNodes(p.State()) {
		s.Nodes = append(s.Nodes, SurveyedNode{Node: n.Id, Epoch: n.Epoch})
	}
	for id, h := range o.beats {
		h.Counter = uint64(p.now.UnixNano())
		s.Heartbeats[id] = h
	}
	return s
}
