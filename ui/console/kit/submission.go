package kit

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/ui/console/i18n"
)

// maxResult limits the result of a form in the database, in characters of each language.
const maxResult = 400

// errSubmitted ends a job whose form another node has begun first.
var errSubmitted = errors.New("the form was already submitted")

// submissionID identifies a form in the cluster. Only its user can find it.
func submissionID(user, form string) string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q %q", user, form)))
}

// once runs the work of a job, unless a node has already begun its form.
func (s *Server) once(ctx context.Context, j *job, u User, do Work) (_ Outcome, err error) {
	defer Recover(s.Log, &err)
	if s.Submissions != nil && !s.Submissions.Begin(ctx, &pb.Submission{Id: submissionID(j.user, j.ID), Node: s.Node}) {
		return Outcome{}, errSubmitted
	}
	return do(ctx, s.Client(u), j.setStep)
}

// submittedElsewhere returns what the cluster knows about a form, or nil if no node has begun it.
func (s *Server) submittedElsewhere(ctx context.Context, u User, form string) *pb.Submission {
	if s.Submissions == nil {
		return nil
	}
	id := submissionID(u.Name, form)
	if known := s.Submissions.Find(id); known != nil {
		return known
	}
	s.Submissions.CatchUp(ctx)
	return s.Submissions.Find(id)
}

// publish tells the other nodes the result of a job that has ended. The facts of an outcome may be secret, and stay on this node.
func (s *Server) publish(ctx context.Context, j *job) {
	j.mu.Lock()
	end, err := j.end, j.err
	j.mu.Unlock()
	if s.Submissions == nil {
		return
	}
	result := &pb.Submission{Id: submissionID(j.user, j.ID), Node: s.Node, Failed: err != nil || end.Partial}
	for _, l := range i18n.Languages() {
		text := end.Text.In(l.Tag)
		if errors.Is(err, errSubmitted) { // this node may have begun it before a restart
			break
		} else if err != nil {
			text = Page{Lang: l.Tag}.formError(err, j.fields)
		}
		result.Results = append(result.Results, &pb.SubmissionResult{Language: l.Tag, Text: fmt.Sprintf("%.*s", maxResult, text)})
	}
	s.Submissions.End(ctx, result)
}

// endSubmissions repeats a result that the database has missed, and ends the submissions that a restart of this node has interrupted.
func endSubmissions(ctx context.Context, s *Server, _ time.Time) {
	if s.Submissions == nil {
		return
	}
	for _, id := range s.Submissions.Unfinished(s.Node) {
		switch j := s.Jobs.withSubmission(id); {
		case j == nil:
			s.Submissions.End(ctx, &pb.Submission{Id: id, Node: s.Node})
		case j.Ended():
			s.publish(ctx, j)
		}
	}
}

func (all *jobs) withSubmission(id string) *job {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, j := range all.all {
		if submissionID(j.user, j.ID) == id {
			return j
		}
	}
	return nil
}

// showSubmission is the page of a job that this node does not have.
func showSubmission(a Request, form string) error {
	known := a.Server.submittedElsewhere(a.Ctx, a.User, form)
	if known == nil {
		return i18n.Fault("this node does not know the task: if another node started it, the other pages show its effect")
	}
	a.View = &jobView{Back: "/", Next: []Link{{Path: "/tasks", Text: "Tasks"}}}
	first := []string{a.T("%s has received this form first, so it was not executed again.", known.Node)}
	if known.Node == a.Node { // it has restarted since
		first = nil
	}
	state := NodeNamed(a.Status, known.Node).GetState()
	switch {
	case len(known.Results) > 0:
		i := slices.IndexFunc(known.Results, func(r *pb.SubmissionResult) bool { return r.Language == a.Lang })
		a.Health = Health{Sign: "well", Title: known.Results[max(0, i)].Text, Texts: first}
		if known.Failed {
			a.Health.Sign = "bad"
		}
	case known.Ended || known.Node == a.Node || state == "down":
		unknown := a.T("%s has stopped before it reported the result. Check the tasks and the events before you repeat the form.", known.Node)
		a.Health = Health{Sign: "risk", Title: a.T("The result is not known."), Texts: []string{unknown}}
	default:
		a.Health = Health{Sign: "busy", Title: a.T("%s is executing the form.", known.Node), Texts: first}
	}
	return nil
}
