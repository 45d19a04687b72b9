package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

func init() { commands = append(commands, func(a *app) maker { return nounTask{a} }) }

// nounTask groups the commands for operations in progress.
type nounTask struct{ app *app }

func (n nounTask) command() *cobra.Command {
	return noun("task", "Show and cancel operations on VMs",
		`Every operation that takes time or touches a VM's files is a task: a start, a migration, a backup,
a restore, a clone and so on. If two operations on one VM conflict, the later one waits,
interrupts the other, or is refused with the number of the blocking task.`,
		"  clusterctl task list\n  clusterctl task cancel 17",
		&cmdTaskList{app: n.app}, &cmdTaskShow{n.app}, &cmdTaskCancel{n.app})
}

// taskNumbers completes the numbers of tasks that have not ended.
func (a *app) taskNumbers() cobra.CompletionFunc {
	const only = cobra.ShellCompDirectiveNoFileComp
	return a.completeFromCluster(only, only|cobra.ShellCompDirectiveError,
		func(ctx context.Context, c *client.Client) (numbers []string, err error) {
			res, err := c.Cluster.TaskList(ctx, connect.NewRequest(&apipb.TaskListRequest{}))
			if err != nil {
				return nil, err
			}
			for _, t := range res.Msg.Tasks {
				if !taskEnded(t) {
					numbers = append(numbers, strconv.FormatUint(t.Id, 10))
				}
			}
			return numbers, nil
		})
}

// taskRequest parses a task number, including forms pasted from a message such as "#17" or "17,".
func taskRequest(text string) (*connect.Request[apipb.TaskRequest], error) {
	id, err := strconv.ParseUint(strings.Trim(text, " \t\r\n#,."), 10, 64)
	if err != nil || id == 0 {
		return nil, usage("%q is not the number of a task: see `clusterctl task list`", text)
	}
	return connect.NewRequest(&apipb.TaskRequest{Id: id}), nil
}

func taskEnded(t *apipb.TaskInfo) bool {
	return t.State == "done" || t.State == "failed" || t.State == "cancelled"
}

func taskProgress(t *apipb.TaskInfo) string {
	if t.Total == 0 || t.State == "done" {
		return ""
	}
	text := fmt.Sprintf("%d %% of %s", t.Percent, formatSize(t.Total))
	if left := (time.Duration(t.LeftMs) * time.Millisecond).Round(time.Second); left > 0 {
		text += fmt.Sprintf(", about %v left", left)
	}
	return text
}

func taskOperation(t *apipb.TaskInfo) string { return strings.TrimSpace(t.Operation + " " + t.Detail) }

type cmdTaskList struct {
	app          *app
	all, running bool
}

func (c *cmdTaskList) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list [MACHINE]", Short: "List queued, running and finished operations", Args: cobra.MaximumNArgs(1),
		Long:              "Lists queued and running operations with their progress, and the last 20 finished operations.",
		Example:           "  clusterctl task list\n  clusterctl task list vWS08-SQL01 --all",
		ValidArgsFunction: firstArgOnly(c.app.names(machineNames)),
		RunE:              c.app.once(c.run),
	}
	cmd.Flags().BoolVar(&c.all, "all", false, "show the whole history: the last 500 finished operations")
	cmd.Flags().BoolVar(&c.running, "running", false, "show only unfinished operations")
	cmd.MarkFlagsMutuallyExclusive("all", "running")
	return cmd
}

func (c *cmdTaskList) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Cluster.TaskList(ctx, connect.NewRequest(&apipb.TaskListRequest{Machine: cmp.Or(args...)}))
	if err != nil {
		return err
	}
	tasks := c.filterTasks(res.Msg.Tasks)
	if c.app.asJSON() {
		return c.app.printJSON(each(tasks, message))
	}
	g := grid{head: table.Row{"Task", "Machine", "Operation", "By", "Node", "Begun", "Progress", "State"}}
	for _, t := range tasks {
		g.rows = append(g.rows, row(t.Id, t.Machine, taskOperation(t), cmp.Or(t.By, "cluster"), t.Node, c.app.minute(t.BegunMs),
			taskProgress(t), withReason(t.State, t.Reason, "done")))
	}
	c.app.grid(g)
	return nil
}

// filterTasks drops all finished tasks except those that finished last, which need not be those that started
// last.
func (c *cmdTaskList) filterTasks(tasks []*apipb.TaskInfo) []*apipb.TaskInfo {
	if c.all {
		return tasks
	}
	old := slices.DeleteFunc(slices.Clone(tasks), func(t *apipb.TaskInfo) bool { return !taskEnded(t) })
	slices.SortStableFunc(old, func(a, b *apipb.TaskInfo) int { return cmp.Compare(a.EndedMs, b.EndedMs) })
	if !c.running {
		old = old[:max(len(old)-endedShown, 0)]
	}
	return slices.DeleteFunc(tasks, func(t *apipb.TaskInfo) bool { return slices.Contains(old, t) })
}

type cmdTaskShow struct{ app *app }

func (c *cmdTaskShow) command() *cobra.Command {
	return &cobra.Command{
		Use: "show TASK", Short: "Show one operation", Args: cobra.ExactArgs(1),
		Long:              "Shows who started an operation, its progress, and why it is waiting or has failed.",
		Example:           "  clusterctl task show 17",
		ValidArgsFunction: firstArgOnly(c.app.taskNumbers()),
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdTaskShow) run(ctx context.Context, cl *client.Client, args []string) error {
	req, err := taskRequest(args[0])
	if err != nil {
		return err
	}
	res, err := cl.Cluster.TaskShow(ctx, req)
	if err != nil {
		return err
	}
	t := res.Msg
	if c.app.asJSON() {
		return c.app.printJSON(message(t))
	}
	second := func(ms int64) string {
		if ms == 0 {
			return ""
		}
		return time.UnixMilli(ms).In(c.app.zone).Format(time.DateTime)
	}
	var rows []table.Row
	for _, pair := range [][2]string{
		{"Task", strconv.FormatUint(t.Id, 10)},
		{"Machine", t.Machine},
		{"Operation", taskOperation(t)},
		{"State", t.State},
		{"Reason", t.Reason},
		{"Progress", taskProgress(t)},
		{"Begun by", cmp.Or(t.By, "the cluster")},
		{"Node", t.Node},
		{"Begun", second(t.BegunMs)},
		{"Ended", second(t.EndedMs)},
		{"Cancelled by", t.CancelledBy},
	} {
		if pair[1] != "" {
			rows = append(rows, row(pair[0], pair[1]))
		}
	}
	printPairs(c.app.out, rows...)
	return nil
}

type cmdTaskCancel struct{ app *app }

func (c *cmdTaskCancel) command() *cobra.Command {
	return &cobra.Command{
		Use: "cancel TASK", Short: "Cancel an operation", Args: cobra.ExactArgs(1),
		Long: `Cancels an operation, regardless of who started it and on which node. The VM stays as it was, with
these exceptions: a cancelled start or revert leaves it off, and a guest that has begun to shut
down completes the shutdown and is started again. A merge restarts after an hour, and a
replication after its interval.

The exit status is 1 if the operation was in its last step and therefore took effect.`,
		Example:           "  clusterctl task cancel 17",
		ValidArgsFunction: firstArgOnly(c.app.taskNumbers()),
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdTaskCancel) run(ctx context.Context, cl *client.Client, args []string) error {
	req, err := taskRequest(args[0])
	if err != nil {
		return err
	}
	res, err := cl.Cluster.TaskCancel(ctx, req)
	if err != nil {
		return err
	}
	t := res.Msg
	what := clean(fmt.Sprintf("Task %d (%s of %s)", t.Id, t.Operation, cmp.Or(t.Machine, t.Detail)))
	switch {
	case t.State == "done":
		return &statusError{client.ExitFailed, what + " had finished before it could be cancelled"}
	case c.app.asJSON():
		return c.app.printJSON(message(t))
	case t.State == "cancelling":
		c.app.printf("%s is cancelled. %s is still cleaning up: see `clusterctl task show %d`.\n", what, clean(t.Node), t.Id)
	case !taskEnded(t):
		c.app.printf("%s is postponed for an hour.\n", what)
	default:
		c.app.printf("%s is cancelled.\n", what)
	}
	return nil
}
