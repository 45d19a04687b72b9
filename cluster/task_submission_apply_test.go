package cluster

import (
	"fmt"
	"testing"

	pb "quorate/cluster/clusterpb"
)

func TestOnlyOneNodeGetsASubmission(t *testing.T) {
	d := &Database{s: &pb.State{}}
	begins := func(id, node string) bool {
		return d.submissionBegin(&pb.Submission{Id: id, Node: node}).Code == pb.Code_CODE_OK
	}
	if !begins("drain", "s1") || begins("drain", "s2") || begins("drain", "s1") {
		t.Fatalf("submissions = %v, want only the first attempt to succeed", d.s.Submissions)
	}
	d.submissionEnd(&pb.Submission{Id: "drain", Node: "s2"})
	for i := range 2 * maxSubmissions {
		begins(fmt.Sprint(i), "s2")
		d.submissionEnd(&pb.Submission{Id: fmt.Sprint(i), Node: "s2"})
	}
	if first := d.s.Submissions[0]; len(d.s.Submissions) != maxSubmissions || first.Id != "drain" || first.Ended {
		t.Fatalf("%d submissions begin with %v, want %d, and the one that still runs", len(d.s.Submissions), first, maxSubmissions)
	}
	d.submissionEnd(&pb.Submission{Id: "drain", Node: "s1", Failed: true})
	d.submissionEnd(&pb.Submission{Id: "drain", Node: "s1"})
	if first := d.s.Submissions[0]; !first.Ended || !first.Failed {
		t.Errorf("the submission is %v after two ends, want the first result", first)
	}
}
