package cluster

import (
	"fmt"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
)

// TestFailoverIsRecorded checks the failover record of a lost node with two VMs, one of which is stopped
// before it restarts.
func TestFailoverIsRecorded(t *testing.T) {
	p := newPlay(t)
	for _, line := range []string{
		"cluster s1=8192 s2=8192", "vm a 512 s2", "vm b 512 s2", "vm off 512 s2 off", "fails b@s1",
		"wait 2s", "kill s2",
	} {
		p.line(line)
	}
	killed := p.now.UnixMilli()
	for _, line := range []string{"wait 10s", "stop b", "heals b@s1", "wait 60s", "start b", "wait 5s"} {
		p.line(line)
	}
	if p.running["a"] != 1 || p.running["b"] != 1 || len(p.State().Failovers) != 1 {
		t.Fatalf("running VMs = %v with %d failover records, want a and b on node 1 and one record", p.running, len(p.State().Failovers))
	}
	r := p.State().Failovers[0]
	if r.Name != "s2" || r.Found.AtMs-r.SilentMs != killed || r.Fenced.GetAtMs() < r.Found.AtMs || len(r.Proofs) < 2 || r.Count != 2 ||
		len(r.Groups) != 2 {
		t.Fatalf("failover record = %v, want s2 silent since %d, then fenced with at least 2 proofs, and 2 groups", r, killed)
	}
	for i, want := range []string{"a online", "b stopped before it ran"} {
		f := r.Groups[i]
		if got := f.Name + " " + FailoverStanding(p.State(), f); got != want || f.To != 1 || f.Placed.GetAtMs() < r.Fenced.AtMs ||
			f.Starting.GetAtMs() < f.Placed.AtMs {
			t.Errorf("%q, not %q: %v", got, want, f)
		}
	}
	var parts string
	for _, part := range FailoverParts(r, normal) {
		parts += fmt.Sprintf("%s %s/", part.What, part.Group)
		if part.Target <= 0 {
			t.Errorf("target duration of phase %s = %v, want a positive one", part.What, part.Target)
		}
		if ran := time.Duration(r.Groups[0].Online.GetAtMs()-killed) * ms; part.What == "whole" && part.Took != ran {
			t.Errorf("the whole failover took %v, want %v", part.Took, ran)
		}
	}
	if want := "detect /fence /place a/start a/whole a/place b/"; parts != want {
		t.Errorf("the parts are %s, not %s", parts, want)
	}
}

// TestFailoverRecordsAreBounded checks that only the newest records are kept, each with a limited number of
// VMs.
func TestFailoverRecordsAreBounded(t *testing.T) {
	p := newPlay(t)
	p.line("cluster s1=8192 s2=8192")
	for i := range maxRecorded + 1 {
		p.line(fmt.Sprintf("vm m%d 1 s2", i))
	}
	p.line("kill s2")
	p.line("wait 10s")
	if r := p.State().Failovers[0]; len(r.Groups) != maxRecorded || r.Count != maxRecorded+1 {
		t.Errorf("the failover record counts %d VMs and lists %d, want %d and %d", r.Count, len(r.Groups), maxRecorded+1, maxRecorded)
	}
	n := p.State().Nodes[2]
	for range maxRecords {
		n.Fence.DoneMs, n.State = 1, pb.NodeState_NODE_STATE_UP
		n.Epoch++
		p.must(down(2, n.Epoch))
	}
	all := p.State().Failovers
	if len(all) != maxRecords || all[0].Id != 2 || all[maxRecords-1].Id != maxRecords+1 {
		t.Errorf("%d records are kept, with IDs from %d to %d; want %d, from 2 to %d",
			len(all), all[0].Id, all[len(all)-1].Id, maxRecords, maxRecords+1)
	}
}

// TestForcedQuorumIsNoFailoverOfItsOwnNode checks that the node on which quorum is forced gets no failover
// record.
func TestForcedQuorumIsNoFailoverOfItsOwnNode(t *testing.T) {
	d := newDB(t)
	d.Force(1, 1000)
	all := d.State().Failovers
	if len(all) != 1 || all[0].Node != 2 {
		t.Fatalf("failover records after Force on node 1 = %v, want only one for node 2", all)
	}
	for _, part := range FailoverParts(all[0], normal) {
		if part.What == "detect" || part.What == "arbitrate" {
			t.Errorf("the record of a forced quorum has the phase %s, which took %v; want no such phase", part.What, part.Took)
		}
	}
}
