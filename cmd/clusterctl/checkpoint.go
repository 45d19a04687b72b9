package main

import (
	"context"
	"fmt"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/shell"
)

func init() { commands = append(commands, func(a *app) maker { return nounCheckpoint{a} }) }

// nounCheckpoint groups the commands for checkpoints.
type nounCheckpoint struct{ app *app }

func (n nounCheckpoint) command() *cobra.Command {
	return noun("checkpoint", "Keep the state of a machine, and return to it",
		`A checkpoint keeps the state of a machine's disks, and of its memory if you ask for that, so that you
can return to it: after an update that failed, for example. The machine moves and fails over with
its checkpoints.

A checkpoint is no backup: it lies on the machine's volume, and needs the machine's own files.`,
		`  clusterctl checkpoint create vWS08-SQL01 --name before-update
  clusterctl checkpoint revert vWS08-SQL01 before-update
  clusterctl checkpoint delete vWS08-SQL01 before-update`,
		&cmdCheckpointList{n.app}, &cmdCheckpointCreate{app: n.app}, &cmdCheckpointRevert{app: n.app}, &cmdCheckpointDelete{app: n.app})
}

// checkpointNames completes the names of the checkpoints of the machine that is the first argument.
func (a *app) checkpointNames() cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return a.names(machineNames)(cmd, args, word)
		}
		const only = cobra.ShellCompDirectiveNoFileComp
		return a.asked(only, only|cobra.ShellCompDirectiveError, func(ctx context.Context, c *client.Client) (names []string, err error) {
			res, err := c.Cluster.CheckpointList(ctx, connect.NewRequest(&apipb.CheckpointListRequest{Name: args[0]}))
			if err != nil {
				return nil, err
			}
			for _, k := range res.Msg.Checkpoints {
				if k.State == "ready" {
					names = append(names, k.Name)
				}
			}
			return names, nil
		})(cmd, args, word)
	}
}

type cmdCheckpointList struct{ app *app }

func (c *cmdCheckpointList) command() *cobra.Command {
	return &cobra.Command{
		Use: "list MACHINE", Short: "List the checkpoints of a machine", Args: cobra.ExactArgs(1),
		Long: `Lists the checkpoints of a machine, the oldest first. * marks the one on which the machine's present
state is based. The size is that of its memory and of what was written since its parent.

A deleted checkpoint is listed until it is merged. It stays as long as several others are based on it.`,
		Example:           "  clusterctl checkpoint list vWS08-SQL01",
		ValidArgsFunction: first(c.app.names(machineNames)),
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdCheckpointList) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Cluster.CheckpointList(ctx, connect.NewRequest(&apipb.CheckpointListRequest{Name: args[0]}))
	if err != nil {
		return err
	}
	l := res.Msg
	if c.app.asJSON() {
		return c.app.printJSON(message(l))
	}
	g := grid{head: table.Row{"", "Name", "Made", "Parent", "Memory", "Size", "State"}}
	for _, k := range l.Checkpoints {
		mark := ""
		if k.Current {
			mark = "*"
		}
		g.rows = append(g.rows, row(mark, k.Name, time.UnixMilli(k.AtMs).In(c.app.zone).Format(time.DateTime), k.Parent, yesNo(k.Memory), formatSize(k.Bytes), k.State))
	}
	c.app.grid(g)
	if len(l.Checkpoints) > 0 {
		c.app.printf("Written since: %s\n", formatSize(l.ChangedBytes))
	}
	if l.Merging {
		c.app.printf("%s\n", clean(mergeText(l)))
	}
	return nil
}

// mergeText says how far deleted checkpoints are merged.
func mergeText(l *apipb.CheckpointListResponse) string {
	switch {
	case l.MergeBytes > 0:
		return fmt.Sprintf("Merging: %s of %s, %d%%", formatSize(l.MergedBytes), formatSize(l.MergeBytes), l.MergedBytes*100/l.MergeBytes)
	case l.Fault != "":
		return "The merge has failed, and is tried again every minute: " + l.Fault
	}
	return "Merging: waiting for the machine's node"
}

type cmdCheckpointCreate struct {
	app *app
	req apipb.CheckpointCreateRequest
}

func (c *cmdCheckpointCreate) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "create MACHINE", Short: "Make a checkpoint of a machine", Args: cobra.ExactArgs(1),
		Long: `Keeps the state of all disks of a machine at one moment, with its UEFI variables and its TPM. The machine
may run or be off. After a revert it boots from that state, as after a loss of power.

With --memory it continues from that very moment instead. Its volume needs as much free space as it
has memory.`,
		Example:           "  clusterctl checkpoint create vWS08-SQL01\n  clusterctl checkpoint create vWS08-SQL01 --name before-update --memory",
		ValidArgsFunction: first(c.app.names(machineNames)),
		RunE:              c.app.long(c.run),
	}
	cmd.Flags().StringVar(&c.req.Checkpoint, "name", "", "`name` of the checkpoint (default checkpoint-1, and so on)")
	cmd.Flags().BoolVar(&c.req.Memory, "memory", false, "keep the memory of the running machine too")
	complete(cmd, "name", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdCheckpointCreate) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Name = args[0]
	res, err := cl.Cluster.CheckpointCreate(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(message(res.Msg))
	}
	c.app.printf("The checkpoint %s of %s is made; return to it with `clusterctl checkpoint revert %s %s`.\n",
		clean(res.Msg.Name), clean(args[0]), shell.Quote(clean(args[0])), shell.Quote(clean(res.Msg.Name)))
	return nil
}

type cmdCheckpointRevert struct {
	app *app
	req apipb.CheckpointRevertRequest
	yes bool
}

func (c *cmdCheckpointRevert) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "revert MACHINE [CHECKPOINT]", Short: "Return a machine to a checkpoint", Args: cobra.RangeArgs(1, 2),
		Long: `Cuts the machine's power and returns it to a checkpoint: by default the one on which its present state
is based. What it wrote since its latest checkpoint goes to the volume's trash, and its present memory
is lost. All checkpoints stay, and so do the machine's settings. Nothing is changed if the machine
could not run afterwards.

A machine that ran starts again. One that was off stays off, or is saved if the checkpoint has its
memory. The command asks you to type the machine's name.`,
		Example:           "  clusterctl checkpoint revert vWS08-SQL01 before-update",
		ValidArgsFunction: c.app.checkpointNames(),
		RunE:              c.app.long(c.run),
	}
	cmd.Flags().BoolVar(&c.req.WithoutMemory, "without-memory", false, "boot from the checkpoint's disks, even if it has the memory")
	cmd.Flags().BoolVar(&c.req.StayOff, "stay-off", false, "do not start the machine again")
	cmd.Flags().BoolVar(&c.yes, "yes", false, "do not ask for confirmation")
	return cmd
}

func (c *cmdCheckpointRevert) run(ctx context.Context, cl *client.Client, args []string) error {
	if c.req.Name = args[0]; len(args) > 1 {
		if c.req.Checkpoint = args[1]; args[1] == "" {
			return usage("the name of the checkpoint is empty: leave it out for the current one")
		}
	}
	if err := c.confirm(ctx, cl); err != nil {
		return err
	}
	res, err := cl.Cluster.CheckpointRevert(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	g := res.Msg.Group
	if c.app.asJSON() {
		keys := map[string]string{"checkpoint": res.Msg.Checkpoint}
		if res.Msg.Trash != "" {
			keys["trash"] = res.Msg.Trash
		}
		return c.app.printJSON(joined{keys, machine(g)})
	}
	c.app.printf("%s has returned to the checkpoint %s, and is %s on %s.\n", clean(g.GetName()), clean(res.Msg.Checkpoint), clean(g.GetState()), clean(g.GetOwner()))
	c.app.printUndo(res.Msg.Trash)
	return nil
}

// confirm names what will be lost, and asks.
func (c *cmdCheckpointRevert) confirm(ctx context.Context, cl *client.Client) error {
	if c.yes && !c.req.WithoutMemory {
		return nil
	}
	text := "The power of " + clean(c.req.Name) + " will be cut, and what it wrote since its latest checkpoint will be "
	res, err := cl.Cluster.CheckpointRevertCheck(ctx, connect.NewRequest(&c.req))
	switch {
	case connect.CodeOf(err) == connect.CodeUnimplemented && !c.req.WithoutMemory: // a node of an older version, which would ignore that flag
		text += "lost.\n"
	case err != nil || c.yes:
		return err
	case res.Msg.TrashKeepMs == 0:
		text += "lost. The trash does not keep it: " + clean(res.Msg.NotKept) + ".\n"
	default:
		text += "discarded.\n" + trashPromise(res.Msg.TrashKeepMs)
		if res.Msg.LosesMemory {
			text += "It does not keep the machine's present memory.\n"
		}
	}
	return c.app.confirmMachine(c.req.Name, text)
}

type cmdCheckpointDelete struct {
	app    *app
	req    apipb.CheckpointDeleteRequest
	noWait bool
}

func (c *cmdCheckpointDelete) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete MACHINE [CHECKPOINT...]", Short: "Delete checkpoints of a machine", Args: cobra.MinimumNArgs(1),
		Long: `Deletes checkpoints. The machine keeps its present state and its other checkpoints: what was written after
a deleted one is merged into it, while the machine runs or is off. A state in the trash that is based on a
deleted checkpoint is deleted with it.

The command shows how far the merge is. It continues if you interrupt the command, and after a move
or a failover.`,
		Example:           "  clusterctl checkpoint delete vWS08-SQL01 before-update\n  clusterctl checkpoint delete vWS08-SQL01 --all",
		ValidArgsFunction: c.app.checkpointNames(),
		PreRunE: func(_ *cobra.Command, args []string) error {
			if c.req.All == (len(args) > 1) {
				return usage("name the checkpoints that are to be deleted, or use --all")
			}
			return nil
		},
		RunE: c.app.long(c.run),
	}
	cmd.Flags().BoolVar(&c.req.All, "all", false, "delete all checkpoints of the machine")
	cmd.Flags().BoolVar(&c.noWait, "no-wait", false, "do not wait until they are merged")
	return cmd
}

func (c *cmdCheckpointDelete) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Name, c.req.Checkpoints = args[0], args[1:]
	res, err := cl.Cluster.CheckpointDelete(ctx, connect.NewRequest(&c.req))
	if err == nil && !c.noWait {
		err = c.merged(ctx, cl)
	}
	switch {
	case err != nil:
		return err
	case c.app.asJSON():
		return c.app.printJSON(message(res.Msg))
	case len(res.Msg.Deleted) == 0:
		c.app.printf("%s has no checkpoints.\n", clean(args[0]))
	default:
		c.app.printf("Deleted checkpoints of %s: %s.\n", clean(args[0]), clean(list(res.Msg.Deleted)))
		if gone := res.Msg.TrashDropped; len(gone) > 0 {
			c.app.printf("The states in the trash that were based on them are deleted too: %s.\n", clean(list(gone)))
		}
	}
	return nil
}

// mergeShown is how often the progress of a merge is requested.
const mergeShown = 200 * time.Millisecond

// merged waits until the deleted checkpoints are merged, and shows how far that is.
func (c *cmdCheckpointDelete) merged(ctx context.Context, cl *client.Client) error {
	line := c.app.live(c.app.err)
	defer line.clear()
	tick := time.NewTicker(mergeShown)
	defer tick.Stop()
	for {
		res, err := cl.Cluster.CheckpointList(ctx, connect.NewRequest(&apipb.CheckpointListRequest{Name: c.req.Name}))
		switch {
		case err != nil:
			return err
		case !res.Msg.Merging:
			return nil
		case res.Msg.Fault != "" && res.Msg.MergeBytes == 0:
			return fmt.Errorf("the checkpoints are deleted, but their space is not free yet. %s", mergeText(res.Msg))
		case !c.app.asJSON() && (line.terminal || res.Msg.MergeBytes > 0):
			line.say("merge", mergeText(res.Msg))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}
