package vms

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/node/claim"
	"quorate/node/member"
)

// uploadIdle is how long the task of an upload outlasts its last chunk. The upload itself can be resumed for much longer.
const uploadIdle = time.Minute

var (
	errUploadIdle      = catalog.UploadIdle.Err()
	errUploadCancelled = catalog.UploadCancelled.Err()
)

// uploadTasks has a task for each upload that this node is receiving.
//
// An upload consists of many requests, and needs no quorum. So a goroutine holds its task, and no request waits for the database.
type uploadTasks struct {
	mu   sync.Mutex
	open map[string]*uploadTask // by the ID of the upload
}

// uploadTask connects the requests of an upload with its goroutine.
type uploadTask struct {
	received atomic.Int64
	// progressed has an element if received has changed.
	progressed chan struct{}
	// ended gets the result of the upload.
	ended chan error
}

// upload describes an upload for its task.
type upload struct {
	id, name       string
	received, size int64
	// discard is called if the task is cancelled.
	discard func()
}

// progress records how far an upload is. It begins a task in the name of the caller if the upload has none.
func (u *uploadTasks) progress(ctx context.Context, m *member.Member, up upload) {
	u.mu.Lock()
	defer u.mu.Unlock()
	t := u.open[up.id]
	if t == nil {
		t = &uploadTask{progressed: make(chan struct{}, 1), ended: make(chan error, 1)}
		if u.open == nil {
			u.open = map[string]*uploadTask{}
		}
		u.open[up.id] = t
		go u.hold(context.WithoutCancel(ctx), m, up, t)
	}
	t.received.Store(up.received)
	select {
	case t.progressed <- struct{}{}:
	default:
	}
}

// end ends the task of an upload, if it has one. result is nil if the image is in the library.
func (u *uploadTasks) end(id string, result error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if t := u.open[id]; t != nil {
		delete(u.open, id)
		t.ended <- result
	}
}

// hold keeps the task of an upload until that ends. Without quorum there is no task, and a later chunk tries again.
func (u *uploadTasks) hold(ctx context.Context, m *member.Member, up upload, t *uploadTask) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(m.Ctx, cancel)()
	begin := &pb.TaskBegin{Operation: pb.Operation_OPERATION_UPLOAD, Detail: up.name}
	hasRun := false
	// The caller of the upload gets the errors that concern it from its own requests.
	_ = m.Agent.Claims.RunAside(ctx, begin, func(task context.Context) error {
		hasRun = true
		for {
			select {
			case <-t.progressed:
				claim.Progress(task, t.received.Load(), up.size)
			case result := <-t.ended:
				if errors.Is(result, errUploadCancelled) {
					cancel() // so that the task is cancelled, and has not failed
				}
				return result
			case <-time.After(uploadIdle):
				return errUploadIdle
			case <-task.Done():
				if m.Agent.Claims.Cancelled(task) {
					up.discard()
				}
				return task.Err()
			}
		}
	})
	if !hasRun && wasCancelled(m, begin) {
		up.discard()
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.open[up.id] == t {
		delete(u.open, up.id)
	}
}

// wasCancelled finds a task by its token, because one that was cancelled just after its commit never got a context.
func wasCancelled(m *member.Member, begin *pb.TaskBegin) (cancelled bool) {
	m.DB.View(func(s *pb.State) {
		cancelled = slices.ContainsFunc(s.EndedTasks, func(t *pb.Task) bool {
			return t.Node == begin.Node && t.Ref == begin.Token && t.CancelledBy != ""
		})
	})
	return cancelled
}
