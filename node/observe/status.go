package observe

import (
	"context"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/promise"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/member"
)

// checksTimeout is how long a status waits for the checks of a change that was just made. They take a fraction of it.
const checksTimeout = time.Second

// Status implements the service. Any node can respond. Without a quorum it uses its own replica, and marks
// the response as stale.
func (h *Handlers) Status(ctx context.Context, _ *connect.Request[apipb.StatusRequest]) (*connect.Response[apipb.StatusResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	res := m.StatusWithVerdict(m.Barrier(ctx) != nil)
	if res.Verdict == "unconfirmed" && awaitChecks(ctx, m) {
		res = m.StatusWithVerdict(false)
	}
	return connect.NewResponse(res), nil
}

// awaitChecks reports whether checks were due and have arrived.
func awaitChecks(ctx context.Context, m *member.Member) (arrived bool) {
	wereDue := false
	err := m.Until(ctx, checksTimeout, "the checks are reported", func(s *pb.State) (bool, error) {
		areDue := promise.ChecksAreDue(s)
		wereDue = wereDue || areDue
		return !areDue, nil
	})
	return wereDue && err == nil
}

// cleanProblemID accepts an ID as it is copied from the output of status.
func cleanProblemID(text string) string {
	return strings.ToLower(strings.Trim(text, " \t\r\n[]\u00a0"))
}

// ProblemAcknowledge implements the service.
func (h *Handlers) ProblemAcknowledge(
	ctx context.Context, r *connect.Request[apipb.ProblemAcknowledgeRequest],
) (*connect.Response[apipb.ProblemInfo], error) {
	return h.member.Respond(func(m *member.Member) (*apipb.ProblemInfo, error) {
		if err := m.Barrier(ctx); err != nil {
			return nil, err
		}
		problem := problemWithID(m, cleanProblemID(r.Msg.Problem))
		if problem == nil {
			return nil, rpcerr.NotFound(catalog.NoSuchProblem.Err(r.Msg.Problem))
		}
		known := &pb.Acknowledgement{
			Problem: problem.Id, Code: problem.CodedText.GetCode(), Why: strings.TrimSpace(r.Msg.Why), ForMs: r.Msg.ForMs,
		}
		if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_Acknowledge{Acknowledge: known}}); err != nil {
			return nil, err
		}
		if now := problemWithID(m, problem.Id); now != nil {
			return now, nil
		}
		return problem, nil // it has ended meanwhile
	})
}

func problemWithID(m *member.Member, id string) *apipb.ProblemInfo {
	problems := m.StatusWithVerdict(false).Problems
	if i := slices.IndexFunc(problems, func(p *apipb.ProblemInfo) bool { return p.Id == id }); i >= 0 {
		return problems[i]
	}
	return nil
}

// ProblemUnacknowledge implements the service.
func (h *Handlers) ProblemUnacknowledge(
	ctx context.Context, r *connect.Request[apipb.ProblemUnacknowledgeRequest],
) (*connect.Response[apipb.ProblemUnacknowledgeResponse], error) {
	return h.member.Respond(func(m *member.Member) (*apipb.ProblemUnacknowledgeResponse, error) {
		remove := &pb.AcknowledgementRemove{Problem: cleanProblemID(r.Msg.Problem)}
		_, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_AcknowledgementRemove{AcknowledgementRemove: remove}})
		return &apipb.ProblemUnacknowledgeResponse{}, err
	})
}
