package api

import (
	"cmp"
	"context"
	"slices"
	"time"
	"unicode/utf8"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
	"quorate/node/member"
	"quorate/resources"
)

// cancelWait is how long TaskCancel waits for a task to clean up. After that a claim is taken from its holder, whose volume or
// clusterd may hang.
const cancelWait = 1500 * time.Millisecond

// withTasks returns this node's membership after a barrier, or an error if the database format has no tasks.
func (h *API) withTasks(ctx context.Context) (*member.Member, error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if err := m.Barrier(ctx); err != nil {
		return nil, err
	}
	m.DB.View(func(s *pb.State) { err = cluster.Has(s, cluster.TaskFormat) })
	if err != nil {
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	return m, nil
}

// TaskList implements the service.
func (h *API) TaskList(ctx context.Context, r *connect.Request[apipb.TaskListRequest]) (*connect.Response[apipb.TaskListResponse], error) {
	m, err := h.withTasks(ctx)
	if err != nil {
		return nil, err
	}
	res, name := &apipb.TaskListResponse{}, r.Msg.Machine
	length := utf8.RuneCountInString(name) // SameLabel decodes both names in full, which would repeat for each task
	isMeant := func(other string) bool {
		return utf8.RuneCountInString(other) == length && resources.SameLabel(other, name)
	}
	m.DB.View(func(s *pb.State) {
		for _, t := range slices.Concat(cluster.OpenTasks(s), s.EndedTasks) {
			if name == "" || isMeant(t.Machine) || isMeant(t.NewName) {
				res.Tasks = append(res.Tasks, taskInfo(s, t))
			}
		}
	})
	slices.SortFunc(res.Tasks, func(a, b *apipb.TaskInfo) int { return cmp.Compare(a.Id, b.Id) })
	return connect.NewResponse(res), nil
}

// TaskShow implements the service.
func (h *API) TaskShow(ctx context.Context, r *connect.Request[apipb.TaskRequest]) (*connect.Response[apipb.TaskInfo], error) {
	m, err := h.withTasks(ctx)
	if err != nil {
		return nil, err
	}
	info, _, err := findTask(m, r.Msg.Id)
	return connect.NewResponse(info), err
}

// TaskCancel implements the service.
func (h *API) TaskCancel(ctx context.Context, r *connect.Request[apipb.TaskRequest]) (*connect.Response[apipb.TaskInfo], error) {
	m, err := h.withTasks(ctx)
	if err != nil {
		return nil, err
	}
	id := r.Msg.Id
	info, op, err := findTask(m, id)
	if err != nil {
		return nil, err
	}
	var tags []string
	m.DB.View(func(s *pb.State) { tags = slices.Clone(s.Groups[info.Machine].GetTags()) })
	if access.CallerOf(ctx).RoleFor(tags) == access.Operator && !cluster.OperatorMayCancel(op) {
		err := catalog.CancelNeedsAdministrator.Err(id, info.Operation)
		return nil, connect.NewError(connect.CodePermissionDenied, err)
	}
	cancel := func(force bool) error {
		_, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_TaskCancel{TaskCancel: &pb.TaskCancel{Id: id, Force: force}}})
		return err
	}
	if err := cancel(false); err != nil {
		return nil, err
	}
	claim := false
	err = m.Until(ctx, cancelWait, "the task has ended", func(s *pb.State) (bool, error) {
		t := cluster.TaskByID(s, id)
		claim = slices.Contains(s.Claims, t)
		postponed := op == pb.Operation_OPERATION_MERGE && t != nil && !cluster.TaskWaits(s, t).IsZero()
		return t == nil || postponed || t.Outcome != pb.TaskOutcome_TASK_OUTCOME_NONE, nil
	})
	if err != nil && claim {
		_ = cancel(true) // refused if the task has ended meanwhile; the response has the task's state either way
	}
	info, _, err = findTask(m, id)
	return connect.NewResponse(info), err
}

func findTask(m *member.Member, id uint64) (info *apipb.TaskInfo, op pb.Operation, err error) {
	m.DB.View(func(s *pb.State) {
		if t := cluster.TaskByID(s, id); t != nil {
			info, op = taskInfo(s, t), t.Operation
		}
	})
	if info == nil {
		return nil, 0, rpcerr.NotFound(catalog.NoSuchTask.Err(id))
	}
	return info, op, nil
}

func taskInfo(s *pb.State, t *pb.Task) *apipb.TaskInfo {
	info := &apipb.TaskInfo{
		Id: t.Id, Operation: cluster.OperationName(t.Operation), Machine: t.Machine, Detail: t.Detail, CodedDetail: t.CodedDetail,
		Reason: t.Reason, CodedReason: t.CodedReason, By: t.By,
		Node: cluster.NodeName(s, t.Node), Done: t.Done, Total: t.Total, Percent: uint32(cluster.TaskPercent(t)),
		BegunMs: t.BegunMs, EndedMs: t.EndedMs, CancelledBy: t.CancelledBy,
	}
	switch {
	case t.Outcome == pb.TaskOutcome_TASK_OUTCOME_DONE:
		info.State, info.Percent = "done", 100
	case t.Outcome == pb.TaskOutcome_TASK_OUTCOME_FAILED:
		info.State = "failed"
	case t.Outcome == pb.TaskOutcome_TASK_OUTCOME_CANCELLED:
		info.State = "cancelled"
	case t.CancelledBy != "":
		info.State = "cancelling"
	default:
		reason := cluster.TaskWaits(s, t)
		info.State = "running"
		info.Reason, info.CodedReason = reason.String(), messagepb.Of(reason)
		if info.Reason != "" {
			info.State = "waiting"
		} else if t.Operation == pb.Operation_OPERATION_DISK_COPY && t.Done > 0 {
			info.LeftMs = int64(float64(max(0, time.Now().UnixMilli()-t.BegunMs)) * float64(t.Total-t.Done) / float64(t.Done))
		}
	}
	return info
}
