package api

import (
	"crypto/sha256"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/test/kit/wait"
)

// awaitTask waits until the newest task of an operation is in a state.
func (r *sourceRig) awaitTask(operation, state string) (task *apipb.TaskInfo) {
	r.t.Helper()
	found := wait.True(time.Minute, func() bool {
		res, err := r.root.TaskList(r.t.Context(), connect.NewRequest(&apipb.TaskListRequest{}))
		r.must(nil, err)
		for _, t := range res.Msg.Tasks {
			if t.Operation == operation {
				task = t
			}
		}
		return task.GetState() == state
	})
	if !found {
		r.t.Fatalf("the newest %s is %v, want it %s", operation, task, state)
	}
	return task
}

func TestVerificationIsATask(t *testing.T) {
	r := newSourceRig(t)
	r.storePoint(r.target, "web", "")
	verify := func() error {
		return drain(r.root.BackupVerify(t.Context(), connect.NewRequest(&apipb.BackupVerifyRequest{Point: &apipb.BackupChoice{Machine: "web"}})))
	}
	r.must(nil, verify())
	if task := r.awaitTask("verify", "done"); task.Machine != "web" || !strings.Contains(task.Detail, pointID) {
		t.Errorf("the task is %v, want it to name web and its restore point", task)
	}

	// The boot test that follows the reading notices that the task was cancelled.
	r.setIntercept(func(cmd *pb.Command) {
		if cmd.GetBackupRead() != nil {
			cancel := &pb.TaskCancel{Id: r.m.DB.Clone().Claims[0].Id}
			_, _ = r.apply(&pb.Command{Kind: &pb.Command_TaskCancel{TaskCancel: cancel}})
		}
	})
	request := &apipb.BackupVerifyRequest{Point: &apipb.BackupChoice{Machine: "web"}, Boot: true, Volume: "Volume1"}
	if err := drain(r.root.BackupVerify(t.Context(), connect.NewRequest(request))); err == nil {
		t.Error("a verification that was cancelled has succeeded")
	}
	r.awaitTask("verify", "cancelled")
}

func TestUploadIsATask(t *testing.T) {
	r := newSourceRig(t)
	service, ctx := r.h, t.Context()
	data := []byte("an image")
	sum := sha256.Sum256(data)
	begin := func(name string) *apipb.UploadWriteRequest {
		res, err := service.UploadBegin(ctx, connect.NewRequest(&apipb.MediumStart{Name: name, Volume: "Volume1", Size: int64(len(data))}))
		r.must(nil, err)
		return &apipb.UploadWriteRequest{Id: res.Msg.Id, Volume: "Volume1", Data: data, Sha256: sum[:]}
	}

	chunk := begin("first.iso")
	if task := r.awaitTask("upload", "running"); task.Detail != "first.iso" {
		t.Errorf("the task is %v, want it to name first.iso", task)
	}
	written, err := service.UploadWrite(ctx, connect.NewRequest(chunk))
	r.must(nil, err)
	finish := &apipb.UploadFinishRequest{Id: chunk.Id, Volume: "Volume1", Digest: written.Msg.Digest}
	r.must(service.UploadFinish(ctx, connect.NewRequest(finish)))
	r.awaitTask("upload", "done")

	chunk = begin("second.iso")
	r.must(r.root.TaskCancel(ctx, connect.NewRequest(&apipb.TaskRequest{Id: r.awaitTask("upload", "running").Id})))
	r.awaitTask("upload", "cancelled")
	wait.For(t, "the node has discarded the cancelled upload", func() bool {
		res, err := service.UploadList(ctx, connect.NewRequest(&apipb.UploadListRequest{}))
		return err == nil && len(res.Msg.Uploads) == 0
	})
	wantError(t, "a chunk of a cancelled upload", errorOf(service.UploadWrite(ctx, connect.NewRequest(chunk))), connect.CodeNotFound)

	chunk = begin("third.iso")
	r.awaitTask("upload", "running")
	r.must(service.UploadCancel(ctx, connect.NewRequest(&apipb.UploadCancelRequest{Id: chunk.Id, Volume: "Volume1"})))
	r.awaitTask("upload", "cancelled")

	r.must(r.add(t, &apipb.MediumStart{Name: "streamed.iso", Volume: "Volume1", Size: int64(len(data))}, string(data), true))
	if task := r.awaitTask("upload", "done"); task.Detail != "streamed.iso" {
		t.Errorf("the task is %v, want it to name streamed.iso", task)
	}
}
