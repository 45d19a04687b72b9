package servers

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/shell"
	"quorate/ui/cli/kit"
)

// UpdateCommand returns `clusterctl update`, which groups the commands for rolling updates.
func UpdateCommand(a *kit.App) *cobra.Command {
	return kit.Noun("update", "Run a command on all nodes, one after another (rolling update)",
		`Updates the servers of a cluster while its VMs keep running. Each node in turn is drained, runs
your command as root, restarts if necessary, and gets its VMs back when it is healthy. If a step
fails on a node, the update stops and leaves that node drained.

An update continues if the leader changes or the node that received the command fails.`,
		`  clusterctl update run 'apt-get update && apt-get -y upgrade'
  clusterctl update run --restarts 'apt-get -y full-upgrade && systemctl reboot'
  clusterctl update show`,
		&cmdUpdateRun{app: a}, &cmdUpdateShow{a}, &cmdUpdateCancel{a})
}

type cmdUpdateRun struct {
	app             *kit.App
	req             apipb.UpdateRunRequest
	limit, patience time.Duration
	noWait          bool
	image           string
}

func (c *cmdUpdateRun) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "run {COMMAND | --packages | --image FILE|URL | --previous-image | --resume}",
		Short: "Start an update, or continue one that has stopped", Args: cobra.MaximumNArgs(1),
		Long: `Runs a command on the named nodes, or on all, one after another. The current leader is updated
late, and the node that received the command last. COMMAND is one argument for sh, which runs it
as root. --packages installs the updates that server updates lists, and with --restarts restarts
each server. Only root on a node, or an owner, can start an update.

Each node is drained first (see node drain). VMs that cannot be migrated delay the update unless
--force says to stop or save them. A node's turn does not begin while another node is down, or if
the cluster would lose its majority without the node. The command must exit with status 0, and the
node must then be healthy for 30 seconds: up, with all volumes. With --restarts the node must also
have restarted; this may interrupt the command.

If a step fails, the update stops. --resume continues at that node and repeats the command unless
it had succeeded. --resume --skip continues with the next node. The output of the command is on
the node in /var/lib/quorate/updates.

Servers that were installed from the ISO take --image: a signed update file on this computer, or its
URL. Each node boots the image once, and keeps it only if it has its lease, volumes, SAN paths and
VLANs, and the probe guest has migrated there and back within --limit. Otherwise it returns to its
old image and gets its VMs back, and the update stops. --previous-image goes back in the same way.

Interrupting this command does not stop the update; use update cancel.`,
		Example: "  clusterctl update run 'apt-get -y upgrade'\n  clusterctl update run --node s2 --node s3 --restarts " +
			"/root/firmware.sh\n  clusterctl update run --image quorate.update\n  clusterctl update run --resume",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.LongRunning(c.run),
	}
	f := cmd.Flags()
	f.StringSliceVar(&c.req.Nodes, "node", nil, "`names` of the nodes, in this order (default all)")
	f.StringVar(&c.req.Force, "force", "", "`action` for VMs that cannot be migrated: stop or save (default wait)")
	f.BoolVar(&c.req.Restarts, "restarts", false, "the command restarts the node")
	f.DurationVar(&c.limit, "limit", 0, "`time` limit for the command (default 2h), or for the proof of an image after its boot (15m)")
	f.DurationVar(&c.patience, "patience", 0, "`time` limit for each other step on a node; the update stops after it (default 1h)")
	f.BoolVar(&c.req.Packages, "packages", false, "install the available updates of the system's packages")
	f.StringVar(&c.image, "image", "", "install this update `file`, or the one at this URL")
	f.BoolVar(&c.req.PreviousImage, "previous-image", false, "go back to the image that the nodes ran before")
	f.BoolVar(&c.req.Resume, "resume", false, "continue the update that has stopped")
	f.BoolVar(&c.req.Skip, "skip", false, "with --resume: continue with the next node")
	f.BoolVar(&c.noWait, "no-wait", false, "return immediately, without waiting for the update")
	kit.CompleteFlag(cmd, "node", c.app.CompleteFromStatus(kit.NodeNames))
	kit.CompleteFlag(cmd, "force", cobra.FixedCompletions([]string{"stop", "save", "wait"}, cobra.ShellCompDirectiveNoFileComp))
	kit.CompleteFlag(cmd, "limit", cobra.NoFileCompletions)
	kit.CompleteFlag(cmd, "patience", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdUpdateRun) run(ctx context.Context, cl *client.Client, args []string) error {
	r := &c.req
	r.LimitMs, r.PatienceMs = c.limit.Milliseconds(), c.patience.Milliseconds()
	isImage := c.image != "" || r.PreviousImage
	switch {
	case isImage && (len(args) > 0 || r.Packages || r.Resume || c.image != "" && r.PreviousImage):
		return kit.UsageError("give only one of a command, --packages, --image, --previous-image and --resume")
	case r.Resume && (len(args) > 0 || r.Packages || len(r.Nodes) > 0 || r.Force != "" || r.Restarts || c.limit != 0 || c.patience != 0):
		return kit.UsageError("--resume continues the update with its original settings: leave out the command and other flags")
	case r.Skip && !r.Resume:
		return kit.UsageError("--skip needs --resume")
	case !r.Resume && !r.Packages && !isImage && len(args) == 0:
		return kit.UsageError("name the command, as in: clusterctl update run 'apt-get -y upgrade'")
	case len(args) > 0:
		r.Command = args[0]
	case c.image != "":
		if err := c.provideImage(ctx, cl); err != nil {
			return err
		}
	}
	res, err := cl.Cluster.UpdateRun(ctx, connect.NewRequest(r))
	if err != nil {
		return err
	}
	if c.noWait {
		return printUpdate(c.app, res.Msg)
	}
	return c.app.FollowUpdate(ctx, cl, res.Msg)
}

type cmdUpdateShow struct{ app *kit.App }

func (c *cmdUpdateShow) Command() *cobra.Command {
	return &cobra.Command{
		Use: "show", Short: "Show the latest update", Args: cobra.NoArgs,
		Long:    "Shows the latest update, the state of each node, and what the update is waiting for.",
		Example: "  clusterctl update show",
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, _ []string) error {
			res, err := cl.Cluster.UpdateShow(ctx, connect.NewRequest(&apipb.UpdateShowRequest{}))
			if err != nil {
				return err
			}
			return printUpdate(c.app, res.Msg)
		}),
	}
}

type cmdUpdateCancel struct{ app *kit.App }

func (c *cmdUpdateCancel) Command() *cobra.Command {
	return &cobra.Command{
		Use: "cancel", Short: "Cancel an update", Args: cobra.NoArgs,
		Long: `Cancels an update. The present node stays drained until you resume it. A command that is running
there is not interrupted. A change of the network plan is undone instead. In an image update, the node
returns to its old image unless it is proved already, and then gets its VMs back.`,
		Example: "  clusterctl update cancel\n  clusterctl node resume s2 --failback",
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, _ []string) error {
			res, err := cl.Cluster.UpdateCancel(ctx, connect.NewRequest(&apipb.UpdateCancelRequest{}))
			if err != nil {
				return err
			}
			if err := printUpdate(c.app, res.Msg); err != nil || c.app.WantsJSON() || res.Msg.State == kit.UpdateInProgress || res.Msg.Image != nil {
				return err
			}
			for _, n := range res.Msg.Nodes {
				if n.Step == "drain" || n.Step == "command" || n.Step == "well" {
					c.app.Printf("\n%s stays drained until `clusterctl node resume %s --failback`.\n",
						kit.Sanitize(n.Node), shell.Quote(kit.Sanitize(n.Node)))
				}
			}
			return nil
		}),
	}
}

func printUpdate(a *kit.App, u *apipb.UpdateInfo) error {
	if a.WantsJSON() {
		return a.PrintJSON(kit.MessageJSON(u))
	}
	if u.Id == 0 {
		a.Printf("There has been no update.\n")
		return nil
	}
	at := func(ms int64) string {
		if ms == 0 {
			return ""
		}
		return time.UnixMilli(ms).In(a.Zone).Format(time.DateTime)
	}
	state := u.State
	if state == kit.UpdateInProgress {
		state = "running"
	}
	subject := kit.Row("Command", u.Command)
	if u.Image != nil {
		subject = kit.Row("Image", imageText(a, u.Image))
	}
	kit.PrintPairs(a.Out, kit.Row("Update", u.Id), kit.Row("State", state+kit.ReasonSuffix(u.Why)), kit.Row("Waits", u.Waits), subject,
		kit.Row("Began", at(u.SinceMs)), kit.Row("Ended", at(u.EndedMs)))
	g := kit.Grid{Head: table.Row{"Node", "Step", "Since", "Runs", "Exit status"}}
	for _, n := range u.Nodes {
		exit := ""
		if n.Runs > 0 && n.Step != "command" && u.Image == nil || n.Exit != 0 {
			exit = fmt.Sprint(n.Exit)
		}
		g.Rows = append(g.Rows, kit.Row(n.Node, cmp.Or(kit.UpdateStepText(u, n.Step), n.Step), at(n.SinceMs), n.Runs, exit))
	}
	a.PrintSection("Nodes", g)
	for _, n := range u.Nodes {
		if n.Exit != 0 && n.Output != "" {
			a.Printf("\nLast output on %s\n", kit.Sanitize(n.Node))
			for line := range strings.Lines(n.Output) {
				a.Printf("  %s\n", kit.Sanitize(strings.TrimRight(line, "\r\n")))
			}
		}
	}
	return nil
}
