package imports

import (
	"context"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/report"
	"quorate/internal/catalog"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
	"quorate/node/member"
	"quorate/node/member/handler"
)

const (
	// rehearsalListTimeout is how long a node may take to list its reports, until it is considered silent.
	rehearsalListTimeout = 3 * time.Second
	// rehearsalCallTimeout limits the other calls, which may wait for VMs to exit.
	rehearsalCallTimeout = time.Minute
)

type (
	rehearsalClient         = apipbconnect.RehearsalServiceClient
	rehearsalCall[Q, R any] = func(rehearsalClient, context.Context, *connect.Request[Q]) (*connect.Response[R], error)
)

// rehearsalNode is another node with the summaries of its reports. Those of a silent node are made from its tasks.
type rehearsalNode struct {
	id      uint64
	name    string
	silent  bool
	reports []*apipb.Rehearsal
}

func (n *rehearsalNode) connect(m *member.Member) (_ rehearsalClient, done func(), _ error) {
	if n.silent {
		return nil, nil, rpcerr.Refused(catalog.RehearsalNodeSilent.Err(n.name))
	}
	client, url, err := m.HTTPTo(n.id)
	if err != nil {
		return nil, nil, err
	}
	return apipbconnect.NewRehearsalServiceClient(client, url), client.CloseIdleConnections, nil
}

func callRehearsalNode[Q, R any](ctx context.Context, m *member.Member, n *rehearsalNode, call rehearsalCall[Q, R], q *Q) (*R, error) {
	client, done, err := n.connect(m)
	if err != nil {
		return nil, err
	}
	defer done()
	ctx, cancel := context.WithTimeout(ctx, rehearsalCallTimeout)
	defer cancel()
	res, err := call(client, ctx, connect.NewRequest(q))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}

// onRehearsalNode executes a request here if this node has the rehearsal, and otherwise forwards it.
func onRehearsalNode[R any](ctx context.Context, h *Handlers, q *apipb.RehearsalRequest, there rehearsalCall[apipb.RehearsalRequest, R],
	here func(*member.Member) (*R, error),
) (*connect.Response[R], error) {
	return h.member.Respond(func(m *member.Member) (*R, error) {
		if h.Rehearsals.Has(m, q.Id) {
			return here(m)
		}
		node, _, err := locateRehearsal(ctx, m, q.Id)
		if err != nil {
			return nil, err
		}
		return callRehearsalNode(ctx, m, node, there, q)
	})
}

// locateRehearsal finds a rehearsal that this node does not have. A report outlives its task, after which all nodes are asked.
func locateRehearsal(ctx context.Context, m *member.Member, id uint64) (*rehearsalNode, *apipb.Rehearsal, error) {
	var only uint64
	m.DB.View(func(s *pb.State) { only = cluster.TaskByID(s, id).GetNode() })
	for _, node := range rehearsalsElsewhere(ctx, m, only) {
		if at := slices.IndexFunc(node.reports, func(r *apipb.Rehearsal) bool { return r.Id == id }); at >= 0 {
			return node, node.reports[at], nil
		}
	}
	return nil, nil, rpcerr.NotFound(catalog.NoSuchRehearsal.Err(id))
}

// rehearsalsElsewhere asks one other node for its reports, or all if only is 0. A request from a node is not forwarded again.
func rehearsalsElsewhere(ctx context.Context, m *member.Member, only uint64) (nodes []*rehearsalNode) {
	if handler.AskedByNode(ctx) {
		return nil
	}
	m.DB.View(func(s *pb.State) {
		for _, n := range cluster.SortedNodes(s) {
			if n.Id != m.ID.NodeID && (only == 0 || n.Id == only) {
				nodes = append(nodes, &rehearsalNode{id: n.Id, name: n.Name, silent: !cluster.Responds(n)})
			}
		}
	})
	ctx, cancel := context.WithTimeout(ctx, rehearsalListTimeout)
	defer cancel()
	var all sync.WaitGroup
	for _, n := range nodes {
		all.Go(func() {
			res, err := callRehearsalNode(ctx, m, n, rehearsalClient.RehearsalList, &apipb.RehearsalListRequest{})
			n.reports = res.GetRehearsals()
			if n.silent = err != nil; n.silent {
				m.DB.View(func(s *pb.State) { n.reports = rehearsalsFromTasks(s, n.id) })
			}
		})
	}
	all.Wait()
	return nodes
}

// rehearsalsFromTasks returns what the database knows of a node's rehearsals.
func rehearsalsFromTasks(s *pb.State, node uint64) (reports []*apipb.Rehearsal) {
	for _, t := range slices.Concat(s.Claims, s.EndedTasks) {
		if t.Operation != pb.Operation_OPERATION_REHEARSAL || t.Node != node {
			continue
		}
		info := member.TaskInfo(s, t)
		if t.Outcome == pb.TaskOutcome_TASK_OUTCOME_NONE {
			info.State = report.Running
		}
		reports = append(reports, markUnavailable(&apipb.Rehearsal{
			Id: t.Id, State: info.State, Reason: t.Reason, CodedReason: t.CodedReason, Node: info.Node, By: t.By,
			BegunMs: t.BegunMs, EndedMs: t.EndedMs,
		}))
	}
	return reports
}

func markUnavailable(r *apipb.Rehearsal) *apipb.Rehearsal {
	reason := catalog.RehearsalNodeSilent.With(r.Node)
	if r.Reason != "" {
		reason = catalog.TwoClauses.With(r.CodedReason.Text(r.Reason), reason)
	}
	r.Unavailable = true
	r.Reason, r.CodedReason = reason.String(), messagepb.Of(reason)
	return r
}
