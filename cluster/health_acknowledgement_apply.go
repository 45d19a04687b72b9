package cluster

import (
	"slices"
	"strings"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

// Limits of acknowledgements. Even an intended problem is looked at once a year.
const (
	maxAcknowledgements  = 500
	shortestAcknowledged = time.Minute
	longestAcknowledged  = 366 * 24 * time.Hour
)

// applyAcknowledgement applies commands that mark problems as known.
func (d *Database) applyAcknowledgement(c *pb.Command) *pb.Result {
	switch k := c.Kind.(type) {
	case *pb.Command_Acknowledge:
		return d.acknowledge(c, k.Acknowledge)
	case *pb.Command_AcknowledgementRemove:
		return d.acknowledgementRemove(c, k.AcknowledgementRemove.Problem)
	}
	return nil
}

func (d *Database) acknowledge(c *pb.Command, k *pb.Acknowledgement) *pb.Result {
	length := time.Duration(min(k.ForMs, 100*longestAcknowledged.Milliseconds())) * time.Millisecond
	if k.ForMs < shortestAcknowledged.Milliseconds() || length > longestAcknowledged {
		return refuse(pb.Code_CODE_INVALID, catalog.AcknowledgementTimeInvalid.With(length))
	}
	if strings.TrimSpace(k.Why) == "" {
		return refuse(pb.Code_CODE_INVALID, catalog.AcknowledgementNeedsReason.With())
	}
	kept := slices.DeleteFunc(slices.Clone(d.s.Acknowledgements), func(a *pb.Acknowledgement) bool { return a.Problem == k.Problem })
	if len(kept) >= maxAcknowledgements { // only now is the proposer's clock trusted to remove any
		kept = slices.DeleteFunc(kept, func(a *pb.Acknowledgement) bool { return !AcknowledgementCounts(a, c.AtMs) })
	}
	if len(kept) >= maxAcknowledgements {
		return refuse(pb.Code_CODE_REFUSED, catalog.TooManyAcknowledgements.With(len(kept)))
	}
	kept = append(kept, &pb.Acknowledgement{Problem: k.Problem, Code: k.Code, Why: k.Why, ForMs: k.ForMs, AtMs: c.AtMs, By: c.AskedBy})
	d.s.Acknowledgements = kept
	d.event(c, d.s.Cluster.Name, catalog.ProblemAcknowledged.With(k.Problem, k.Code, length, k.Why))
	return ok()
}

func (d *Database) acknowledgementRemove(c *pb.Command, problem string) *pb.Result {
	i := slices.IndexFunc(d.s.Acknowledgements, func(a *pb.Acknowledgement) bool { return a.Problem == problem })
	if i < 0 {
		return notFound(catalog.ProblemNotAcknowledged.With(problem))
	}
	d.s.Acknowledgements = slices.Delete(d.s.Acknowledgements, i, i+1)
	d.event(c, d.s.Cluster.Name, catalog.ProblemReopened.With(problem))
	return ok()
}

// AcknowledgementCounts reports whether an acknowledgement is in force. One with a date in the future is not, since it could hide a
// problem for years.
func AcknowledgementCounts(a *pb.Acknowledgement, nowMS int64) bool {
	return !inFuture(a.AtMs, nowMS) && nowMS < a.AtMs+a.ForMs
}
