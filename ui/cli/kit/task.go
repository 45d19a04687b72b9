package kit

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

// FinishedShown is the number of finished jobs that are shown without --all.
const FinishedShown = 20

// CopyPollInterval is the polling interval for the progress of a copy.
const CopyPollInterval = 500 * time.Millisecond

// MigrationCompleted is the result of a successful migration.
const MigrationCompleted = "completed"

// TaskRequest parses a task number, including forms pasted from a message such as "#17" or "17,".
func TaskRequest(text string) (*connect.Request[apipb.TaskRequest], error) {
	id, err := strconv.ParseUint(strings.Trim(text, " \t\r\n#,."), 10, 64)
	if err != nil || id == 0 {
		return nil, UsageError("%q is not the number of a task: see `clusterctl task list`", text)
	}
	return connect.NewRequest(&apipb.TaskRequest{Id: id}), nil
}

// TaskProgress describes how much a task has copied. It returns "" if the task is done or has no total.
func TaskProgress(t *apipb.TaskInfo) string {
	if t.Total == 0 || t.State == "done" {
		return ""
	}
	text := fmt.Sprintf("%d %% of %s", t.Percent, FormatSize(t.Total))
	if left := (time.Duration(t.LeftMs) * time.Millisecond).Round(time.Second); left > 0 {
		text += fmt.Sprintf(", about %v left", left)
	}
	return text
}

// AwaitDiskCopies waits until no disk of the given VMs is being copied, and shows the progress on standard error.
func (a *App) AwaitDiskCopies(ctx context.Context, cl *client.Client, vms []string) error {
	line := a.NewProgressLine(a.Err)
	defer line.Clear()
	for tick := time.Tick(CopyPollInterval); ; {
		res, err := cl.Cluster.TaskList(ctx, connect.NewRequest(&apipb.TaskListRequest{}))
		if err != nil {
			return err
		}
		copies := slices.DeleteFunc(res.Msg.Tasks, func(t *apipb.TaskInfo) bool {
			return t.Operation != "disk-copy" || t.EndedMs != 0 || !slices.Contains(vms, t.Machine)
		})
		if len(copies) == 0 {
			return nil
		}
		line.Update("copies", "copying the disks of "+Sanitize(CommaList(Map(copies, func(t *apipb.TaskInfo) string {
			return fmt.Sprintf("%s (%s%s)", t.Machine, cmp.Or(TaskProgress(t), "0 %"), ReasonSuffix(t.Reason))
		}))))
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick:
		}
	}
}
