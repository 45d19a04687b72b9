package cli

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
)

// updateRuns is the state of an update in progress, as it appears in the API and in -o json.
const updateRuns = "goes on"

// updateInterval is how often the progress of an update is checked.
const updateInterval = time.Second

func init() { commands = append(commands, func(a *app) maker { return nounUpdate{a} }) }

// nounUpdate groups the commands for rolling updates.
type nounUpdate struct{ app *app }

func (n nounUpdate) command() *cobra.Command {
	return noun("update", "Run a command on all nodes, one after another (rolling update)",
		`Updates the servers of a cluster while its VMs keep running. Each node in turn is drained, runs
your command as root, restarts if necessary, and gets its VMs back when it is healthy. If a step
fails on a node, the update stops and leaves that node drained.

An update continues if the leader changes or the node that received the command fails.`,
		`  clusterctl update run 'apt-get update && apt-get -y upgrade'
  clusterctl update run --restarts 'apt-get -y full-upgrade && systemctl reboot'
  clusterctl update show`,
		&cmdUpdateRun{app: n.app}, &cmdUpdateShow{n.app}, &cmdUpdateCancel{n.app})
}

type cmdUpdateRun struct {
	app             *app
	req             apipb.UpdateRunRequest
	limit, patience time.Duration
	noWait          bool
	image           string
}

func (c *cmdUpdateRun) command() *cobra.Command {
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
		RunE:              c.app.long(c.run),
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
	complete(cmd, "node", c.app.names(nodeNames))
	complete(cmd, "force", cobra.FixedCompletions([]string{"stop", "save", "wait"}, cobra.ShellCompDirectiveNoFileComp))
	complete(cmd, "limit", cobra.NoFileCompletions)
	complete(cmd, "patience", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdUpdateRun) run(ctx context.Context, cl *client.Client, args []string) error {
	r := &c.req
	r.LimitMs, r.PatienceMs = c.limit.Milliseconds(), c.patience.Milliseconds()
	isImage := c.image != "" || r.PreviousImage
	switch {
	case isImage && (len(args) > 0 || r.Packages || r.Resume || c.image != "" && r.PreviousImage):
		return usage("give only one of a command, --packages, --image, --previous-image and --resume")
	case r.Resume && (len(args) > 0 || r.Packages || len(r.Nodes) > 0 || r.Force != "" || r.Restarts || c.limit != 0 || c.patience != 0):
		return usage("--resume continues the update with its original settings: leave out the command and other flags")
	case r.Skip && !r.Resume:
		return usage("--skip needs --resume")
	case !r.Resume && !r.Packages && !isImage && len(args) == 0:
		return usage("name the command, as in: clusterctl update run 'apt-get -y upgrade'")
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
		return c.app.printUpdate(res.Msg)
	}
	return c.follow(ctx, cl, res.Msg)
}

// follow waits until an update has ended, and prints its progress. clusterd on this node may
// not answer for a while, because the update may restart it.
func (c *cmdUpdateRun) follow(ctx context.Context, cl *client.Client, u *apipb.UpdateInfo) error {
	id := u.Id
	said := map[string]string{}
	silent := false
	tick := time.NewTicker(updateInterval)
	defer tick.Stop()
	for {
		if !c.app.asJSON() {
			c.printSteps(u, said)
		}
		if u.Id != id || u.State != updateRuns {
			break
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w; the update continues: see `clusterctl update show`", ctx.Err())
		case <-tick.C:
		}
		res, err := cl.Cluster.UpdateShow(ctx, connect.NewRequest(&apipb.UpdateShowRequest{}))
		switch {
		case err == nil:
			u, silent = res.Msg, false
		case !silent && ctx.Err() == nil:
			silent = true
			_, text := client.Explain(err)
			c.app.printError("the update continues, but this node cannot show its progress: " + text)
		}
	}
	if c.app.asJSON() {
		if err := c.app.printJSON(message(u)); err != nil {
			return err
		}
	}
	if u.State == "done" {
		return nil
	}
	text := fmt.Sprintf("update %d is %s%s", id, cmp.Or(u.State, "gone"), colon(u.Why))
	if u.Networks && u.State == "cancelled" {
		text = "the network plan was not kept" + colon(u.Why)
	}
	if u.State == "stopped" {
		text += ". Fix the problem and continue with `clusterctl update run --resume`, or end the update with `clusterctl update cancel`"
		if u.Image == nil {
			text += "; until then the node stays drained"
		}
	}
	return &statusError{client.ExitFailed, text}
}

func colon(why string) string {
	if why == "" {
		return ""
	}
	return ": " + clean(why)
}

// printSteps prints the new steps of each node.
func (c *cmdUpdateRun) printSteps(u *apipb.UpdateInfo, said map[string]string) {
	for _, n := range u.Nodes {
		if now := stepText(u, n.Step); n.Step != "waits" && said[n.Node] != now {
			said[n.Node] = now
			c.app.printf("%s: %s\n", clean(n.Node), cmp.Or(now, n.Step))
		}
	}
}

func stepText(u *apipb.UpdateInfo, step string) string {
	switch {
	case u.Image != nil && step == "command" && u.State == updateRuns:
		return "trying the image"
	case u.Image != nil && step == "command":
		return "not updated"
	case !u.Networks:
	case step == "command" && u.Why == "":
		return "testing its new networks"
	case step == "command":
		return "returning to its previous networks"
	case step == "done" && u.Why != "":
		return "undone"
	}
	return stepWords[step]
}

var stepWords = map[string]string{
	"waits": "waiting for its turn", "drain": "draining", "command": "running the command", "well": "waiting until it is healthy",
	"return": "getting its VMs back",
	"done":   "done", "skipped": "skipped",
}

type cmdUpdateShow struct{ app *app }

func (c *cmdUpdateShow) command() *cobra.Command {
	return &cobra.Command{
		Use: "show", Short: "Show the latest update", Args: cobra.NoArgs,
		Long:    "Shows the latest update, the state of each node, and what the update is waiting for.",
		Example: "  clusterctl update show",
		RunE: c.app.once(func(ctx context.Context, cl *client.Client, _ []string) error {
			res, err := cl.Cluster.UpdateShow(ctx, connect.NewRequest(&apipb.UpdateShowRequest{}))
			if err != nil {
				return err
			}
			return c.app.printUpdate(res.Msg)
		}),
	}
}

type cmdUpdateCancel struct{ app *app }

func (c *cmdUpdateCancel) command() *cobra.Command {
	return &cobra.Command{
		Use: "cancel", Short: "Cancel an update", Args: cobra.NoArgs,
		Long: `Cancels an update. The present node stays drained until you resume it. A command that is running
there is not interrupted. A change of the network plan is undone instead. In an image update, the node
returns to its old image unless it is proved already, and then gets its VMs back.`,
		Example: "  clusterctl update cancel\n  clusterctl node resume s2 --failback",
		RunE: c.app.once(func(ctx context.Context, cl *client.Client, _ []string) error {
			res, err := cl.Cluster.UpdateCancel(ctx, connect.NewRequest(&apipb.UpdateCancelRequest{}))
			if err != nil {
				return err
			}
			if err := c.app.printUpdate(res.Msg); err != nil || c.app.asJSON() || res.Msg.State == updateRuns || res.Msg.Image != nil {
				return err
			}
			for _, n := range res.Msg.Nodes {
				if n.Step == "drain" || n.Step == "command" || n.Step == "well" {
					c.app.printf("\n%s stays drained until `clusterctl node resume %s --failback`.\n", clean(n.Node), shell.Quote(clean(n.Node)))
				}
			}
			return nil
		}),
	}
}

// updateText describes an update that is running or has stopped, in one line.
func updateText(u *apipb.UpdateInfo) string {
	if u.State == "stopped" {
		return fmt.Sprintf("%d HAS STOPPED: %s; see `clusterctl update show`", u.Id, clean(u.Why))
	}
	done := 0
	for _, n := range u.Nodes {
		if n.Step == "done" || n.Step == "skipped" {
			done++
		}
	}
	return fmt.Sprintf("%d is running, nodes done: %d of %d%s", u.Id, done, len(u.Nodes), colon(u.Waits))
}

func (a *app) printUpdate(u *apipb.UpdateInfo) error {
	if a.asJSON() {
		return a.printJSON(message(u))
	}
	if u.Id == 0 {
		a.printf("There has been no update.\n")
		return nil
	}
	at := func(ms int64) string {
		if ms == 0 {
			return ""
		}
		return time.UnixMilli(ms).In(a.zone).Format(time.DateTime)
	}
	state := u.State
	if state == updateRuns {
		state = "running"
	}
	subject := row("Command", u.Command)
	if u.Image != nil {
		subject = row("Image", a.imageText(u.Image))
	}
	printPairs(a.out, row("Update", u.Id), row("State", state+colon(u.Why)), row("Waits", u.Waits), subject,
		row("Began", at(u.SinceMs)), row("Ended", at(u.EndedMs)))
	g := grid{head: table.Row{"Node", "Step", "Since", "Runs", "Exit status"}}
	for _, n := range u.Nodes {
		exit := ""
		if n.Runs > 0 && n.Step != "command" && u.Image == nil || n.Exit != 0 {
			exit = fmt.Sprint(n.Exit)
		}
		g.rows = append(g.rows, row(n.Node, cmp.Or(stepText(u, n.Step), n.Step), at(n.SinceMs), n.Runs, exit))
	}
	a.section("Nodes", g)
	for _, n := range u.Nodes {
		if n.Exit != 0 && n.Output != "" {
			a.printf("\nLast output on %s\n", clean(n.Node))
			for line := range strings.Lines(n.Output) {
				a.printf("  %s\n", clean(strings.TrimRight(line, "\r\n")))
			}
		}
	}
	return nil
}
