package cluster

import (
	"slices"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

// maxSubmissions is how many forms the database remembers. A browser repeats a request within seconds.
const maxSubmissions = 500

// applySubmission applies the commands that let only one node execute a form of the web console.
func (d *Database) applySubmission(c *pb.Command) *pb.Result {
	switch k := c.Kind.(type) {
	case *pb.Command_SubmissionBegin:
		return d.submissionBegin(k.SubmissionBegin)
	case *pb.Command_SubmissionEnd:
		return d.submissionEnd(k.SubmissionEnd)
	}
	return nil
}

func (d *Database) submissionIndex(id string) int {
	return slices.IndexFunc(d.s.Submissions, func(s *pb.Submission) bool { return s.Id == id })
}

func (d *Database) submissionBegin(k *pb.Submission) *pb.Result {
	if i := d.submissionIndex(k.Id); i >= 0 {
		return refuse(pb.Code_CODE_STALE, catalog.FormWasSubmitted.With(d.s.Submissions[i].Node))
	}
	if len(d.s.Submissions) >= maxSubmissions {
		oldestEnded := max(0, slices.IndexFunc(d.s.Submissions, (*pb.Submission).GetEnded))
		d.s.Submissions = slices.Delete(d.s.Submissions, oldestEnded, oldestEnded+1)
	}
	d.s.Submissions = append(d.s.Submissions, &pb.Submission{Id: k.Id, Node: k.Node})
	return ok()
}

// submissionEnd keeps the first result of the node that has begun the submission.
func (d *Database) submissionEnd(k *pb.Submission) *pb.Result {
	if i := d.submissionIndex(k.Id); i >= 0 && d.s.Submissions[i].Node == k.Node && !d.s.Submissions[i].Ended {
		d.s.Submissions[i] = proto.CloneOf(k)
		d.s.Submissions[i].Ended = true
	}
	return ok()
}
