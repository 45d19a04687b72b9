package kit

import (
	"context"

	pb "quorate/cluster/clusterpb"
)

// SubmissionBook records which node executes a form, so that a repeated request executes it only once.
type SubmissionBook interface {
	// Begin reports false if a node has already begun the submission.
	Begin(ctx context.Context, s *pb.Submission) bool
	// End notes the result. It can fail silently, so the caller repeats it for those of Unfinished.
	End(ctx context.Context, s *pb.Submission)
	// CatchUp makes Find see all submissions that have begun until now.
	CatchUp(ctx context.Context)
	// Find returns nil for an unknown submission.
	Find(id string) *pb.Submission
	// Unfinished returns the IDs of a node's submissions that have not ended.
	Unfinished(node string) []string
}
