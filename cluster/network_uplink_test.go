package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
)

var uplinkStateWords = map[string]pb.UplinkState{
	"host-only": pb.UplinkState_UPLINK_STATE_UNSPECIFIED, "up": pb.UplinkState_UPLINK_STATE_UP,
	"lost": pb.UplinkState_UPLINK_STATE_NO_CARRIER, "removed": pb.UplinkState_UPLINK_STATE_REMOVED,
	"flaps": pb.UplinkState_UPLINK_STATE_FLAPPING, "bridge-down": pb.UplinkState_UPLINK_STATE_UP,
}

func bridgeIn(name, state string) *pb.Bridge {
	b := &pb.Bridge{Name: name, Up: state != "bridge-down", UplinkState: uplinkStateWords[state]}
	if state != "host-only" {
		b.Uplinks = []string{"eth1"}
	}
	return b
}

// reportBridge commits the facts of a node with one bridge added or changed.
func (d *db) reportBridge(node uint64, b *pb.Bridge) {
	facts := &pb.NodeFacts{Bridges: &pb.Bridges{}}
	proto.Merge(facts, d.State().Nodes[node].Facts)
	facts.Bridges.Bridges = append(slices.DeleteFunc(facts.Bridges.Bridges, func(old *pb.Bridge) bool { return old.Name == b.Name }), b)
	d.must(&pb.Command{Kind: &pb.Command_NodeReport{NodeReport: &pb.NodeReport{Node: node, Facts: facts}}})
}

// networkLine executes a line of a script that is about VM networks. It returns false for other lines.
func (p *play) networkLine(word []string) bool {
	switch word[0] {
	case "uplink": // uplink lan lost s1 s2
		for _, node := range word[3:] {
			p.reportBridge(p.node(node), bridgeIn(word[1], word[2]))
		}
	case "nics": // nics web lan backup
		g := p.State().Groups[word[1]]
		status := proto.CloneOf(g.Status)
		status.Cards = &pb.Cards{Networks: word[2:]}
		p.must(&pb.Command{Kind: &pb.Command_GroupReport{GroupReport: &pb.GroupReport{Name: g.Name, Status: status}}})
	case "cut-off":
		for _, vm := range CutOffVMs(p.State(), p.now) {
			p.says("%s: %s", vm.Name, vm.Why)
		}
	case "place-start": // place-start web [s1]
		var wish StartWish
		if len(word) > 2 {
			wish.Node = p.node(word[2])
		}
		plan, err := PlanStart(p.State(), word[1], wish, p.now)
		if err != nil {
			p.says("refused: %v", err)
			break
		}
		for _, c := range plan.Commands {
			p.do(c)
		}
	default:
		return false
	}
	p.events()
	return true
}

// TestUplinksAreIgnoredInAnOlderFormat guards the rule that all versions apply a command alike.
func TestUplinksAreIgnoredInAnOlderFormat(t *testing.T) {
	for format, wantRefusal := range map[uint32]bool{OutageFormat - 1: false, OutageFormat: true} {
		d := newDB(t)
		d.State().Cluster.Format = format
		d.State().Groups["sql"].Cards = &pb.Cards{Networks: []string{"lan"}}
		d.reportBridge(2, bridgeIn("lan", "up"))
		events := d.State().NextEvent
		d.reportBridge(1, bridgeIn("lan", "lost"))
		if logged := d.State().NextEvent != events; logged != wantRefusal {
			t.Errorf("format %d: the loss was logged: %v, want %v", format, logged, wantRefusal)
		}
		res := d.do(&pb.Command{Kind: &pb.Command_MigrationStart{MigrationStart: &pb.MigrationStart{Group: "sql", To: 1}}})
		if refused := res.Code != pb.Code_CODE_OK; refused != wantRefusal {
			t.Errorf("format %d: a migration to the node without an uplink gave %v, want a refusal: %v", format, res, wantRefusal)
		}
	}
}

func TestLateMigrationForAnUplinkIsRefusedWhileDisarmed(t *testing.T) {
	d := newDB(t)
	d.must(disarmFor(time.Hour))
	d.refused(&pb.Command{Kind: &pb.Command_MigrationStart{MigrationStart: &pb.MigrationStart{Group: "sql", To: 1, LostNetwork: "lan"}}},
		"disarmed")
}

func TestUplinkWatch(t *testing.T) {
	// Each step is 10 s after the previous one, and has the form POLLED or POLLED>REPORTED.
	for _, c := range []struct{ name, other, steps string }{
		{"a bridge that never had an uplink", "up", "host-only host-only"},
		{"one loss", "up", "up lost up up"},
		{"a flapping carrier", "up", "up lost up lost up>flaps lost up>flaps up>flaps up"},
		{"two losses far apart", "up", "up lost" + strings.Repeat(" up", 13) + " lost up"},
		{"a removed uplink", "host-only", "up host-only>removed restart host-only>removed up"},
		{"a NIC that is gone after a reboot", "up", "up reboot host-only>removed"},
		{"a reboot when no node has an uplink", "removed", "up reboot host-only"},
		{"a bridge that is created again", "up", "up host-only>removed deleted host-only"},
	} {
		d := newDB(t)
		d.reportBridge(2, bridgeIn("lan", c.other))
		var watch UplinkWatch
		now, boot := time.Unix(1000, 0), "first"
		for i, step := range strings.Fields(c.steps) {
			now = now.Add(10 * time.Second)
			if step == "reboot" {
				boot = "second"
			}
			if step == "restart" || step == "reboot" {
				watch = UplinkWatch{}
				continue
			}
			words := strings.Split(step, ">")
			facts := &pb.NodeFacts{Format: Format, BootId: boot, Bridges: &pb.Bridges{}}
			if step != "deleted" {
				facts.Bridges.Bridges = []*pb.Bridge{bridgeIn("lan", words[0])}
			}
			watch.Complete(d.State(), 1, facts, now)
			if got, want := bridgeNamed(facts.Bridges, "lan"), bridgeIn("lan", words[len(words)-1]); got != nil && !proto.Equal(got, want) {
				t.Errorf("%s, step %d: the node reports %v, want %v", c.name, i, got, want)
			}
			d.must(&pb.Command{Kind: &pb.Command_NodeReport{NodeReport: &pb.NodeReport{Node: 1, Facts: facts}}})
		}
	}
}
