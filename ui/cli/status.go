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
)

func init() { commands = append(commands, func(a *app) maker { return &cmdStatus{app: a} }) }

// cmdStatus shows the state of the whole cluster.
type cmdStatus struct {
	app   *app
	watch bool
}

func (c *cmdStatus) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "status", Short: "Show problems, and the quorum, nodes, disks, volumes and VMs", Args: cobra.NoArgs,
		Long: `Shows the state of the cluster, beginning with any problems, their impact and their remedies.
"Everything is healthy" means that each promise of health show was checked and holds.

Any node can respond. Without quorum, the node responds from its own copy of the cluster's database
and warns that it may be stale; the exit status is still 0.

With --watch, refreshes the output every 2 seconds until you interrupt it.`,
		Example: `  clusterctl status
  clusterctl status --watch
  clusterctl status -o json | jq -r '.problems[] | "\(.severity) \(.text)"'`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if c.watch {
				return c.app.long(c.watchStatus)(cmd, args)
			}
			return c.app.once(c.run)(cmd, args)
		},
	}
	cmd.Flags().BoolVarP(&c.watch, "watch", "w", false, "refresh the output until interrupted")
	return cmd
}

// watchInterval is the refresh interval of `status --watch`.
const watchInterval = 2 * time.Second

// watchStatus refreshes the status until the user interrupts it. It keeps polling after an error, because the
// node may recover.
func (c *cmdStatus) watchStatus(ctx context.Context, cl *client.Client, _ []string) error {
	const clear = "\x1b[H\x1b[2J\x1b[3J" // ECMA-48: CUP, ED 2; xterm's ED 3 removes the lines that have scrolled away
	_, onTerminal := terminal(c.app.out)
	for {
		asked, cancel := context.WithTimeout(ctx, callTimeout)
		res, err := cl.Cluster.Status(asked, connect.NewRequest(&apipb.StatusRequest{}))
		cancel()
		if ctx.Err() != nil {
			return nil
		}
		if onTerminal && !c.app.asJSON() {
			c.app.printf(clear)
		}
		switch {
		case err != nil && !c.app.asJSON():
			c.app.printf("%s\n", clean(err.Error()))
		case err != nil:
			return err
		case c.app.asJSON():
			err = c.app.lineJSON(message(res.Msg))
		default:
			c.app.printf("%s\n\n", time.Now().In(c.app.zone).Format("2006-01-02 15:04:05"))
			c.app.printStatus(res.Msg)
		}
		if err != nil && c.app.asJSON() {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(watchInterval):
		}
	}
}

func (c *cmdStatus) run(ctx context.Context, cl *client.Client, _ []string) error {
	if c.app.asJSON() {
		s, err := c.app.status(ctx, cl)
		if err != nil {
			return err
		}
		return c.app.printJSON(message(s))
	}
	res, err := cl.Cluster.Status(ctx, connect.NewRequest(&apipb.StatusRequest{}))
	if err != nil {
		return err
	}
	c.app.printStatus(res.Msg)
	return nil
}

// printStatus prints the state of the cluster, beginning with its problems.
func (a *app) printStatus(s *apipb.StatusResponse) {
	a.printf("Cluster %s", clean(s.Cluster.GetName()))
	if s.Cluster.GetAddress() != "" {
		a.printf(" at %s", clean(s.Cluster.Address))
	}
	if s.Stale {
		a.printf(", as node %s last knew it", clean(s.AnsweredBy))
	}
	a.printf("\n")
	a.printVerdict(s)
	a.printf("\nQuorum  %s\n", quorumLine(s.Quorum))
	if wait := s.Quorum.GetFailoverWait(); wait != "" {
		a.printf("        %s\n", clean(wait))
	}
	a.printf("Timings %s\n", clean(sensitivity(s.Profile)))
	if s.Update != nil {
		a.printf("Update  %s\n", updateText(s.Update))
	}
	a.section("Nodes", nodeTable(s.Nodes))
	a.section("Disks", diskTable(s.Disks))
	a.section("Shared volumes", volumeTable(s.Volumes))
	a.section("Groups", groupTable(s.Groups))
}

// status fetches the cluster's state, and warns if it may be stale or the cluster is disarmed.
func (a *app) status(ctx context.Context, cl *client.Client) (*apipb.StatusResponse, error) {
	res, err := cl.Cluster.Status(ctx, connect.NewRequest(&apipb.StatusRequest{}))
	if err != nil {
		return nil, err
	}
	if res.Msg.Stale {
		a.printError(staleText(res.Msg))
	}
	if d := res.Msg.Disarmed; d != nil {
		a.printError(disarmText(d))
	}
	return res.Msg, nil
}

func staleText(s *apipb.StatusResponse) string {
	if q := s.Quorum; q.GetState() != "lost" && q.GetNeeded() > 0 && q.GetHave() >= q.GetNeeded() {
		return fmt.Sprintf("Node %s has not reached a leader yet: this is its copy and may be outdated", s.AnsweredBy)
	}
	return fmt.Sprintf("No quorum: this is the copy of node %s and may be outdated", s.AnsweredBy)
}

// grid is a table that is not printed yet.
type grid struct {
	head table.Row
	rows []table.Row
}

func (a *app) section(title string, g grid) {
	a.printf("\n%s\n", title)
	a.grid(g)
}

func (a *app) grid(g grid) {
	if len(g.rows) == 0 {
		a.printf("none\n")
		return
	}
	printTable(a.out, g.head, g.rows)
}

func quorumLine(q *apipb.QuorumInfo) string {
	text := fmt.Sprintf("%s, %s: %d of %d votes, %d needed", q.GetMode(), q.GetState(), q.GetHave(), q.GetTotal(), q.GetNeeded())
	if w := witnessText(q.GetWitness()); w != "" {
		text += "; witness " + w
	}
	return clean(text)
}

func witnessText(w *apipb.Witness) string {
	where := cmp.Or(w.GetDisk(), w.GetShare())
	switch {
	case where == "":
		return ""
	case w.Host == "":
		return fmt.Sprintf("%s is %s", where, w.State)
	}
	return fmt.Sprintf("%s is %s, at %s", where, w.State, w.Host)
}

func nodeTable(nodes []*apipb.NodeInfo) grid {
	g := grid{head: table.Row{"Name", "State", "Vote", "Address", "Coordinates", "Groups"}}
	for _, n := range nodes {
		g.rows = append(g.rows,
			row(n.Name, withReason(n.State, shortenReason(n.Reason), "up"), yesNo(n.Vote), n.Address, list(n.Coordinates), list(n.Groups)))
	}
	return g
}

func diskTable(disks []*apipb.DiskInfo) grid {
	g := grid{head: table.Row{"Name", "Role", "State", "Size", "Identity"}}
	for _, d := range disks {
		g.rows = append(g.rows, row(d.Name, strings.TrimSpace(d.Role+" "+d.Group), d.State, formatSize(d.Size), d.Id))
	}
	return g
}

func volumeTable(volumes []*apipb.VolumeInfo) grid {
	g := grid{head: table.Row{"Name", "State", "Coordinator", "Size", "Used", "Path"}}
	for _, v := range volumes {
		g.rows = append(g.rows, row(v.Name, v.State, v.Coordinator, formatSize(v.Size), formatSize(v.Used), v.Path))
	}
	return g
}

func groupTable(groups []*apipb.GroupInfo) grid {
	g := grid{head: table.Row{"Name", "Type", "State", "Owner", "Wanted", "Memory", "Volume"}}
	for _, x := range groups {
		state := groupStateText(x, shortenReason(x.Detail))
		if x.MigratingTo != "" {
			state += ", moving to " + x.MigratingTo
		}
		g.rows = append(g.rows, row(x.Name, x.Type, state, x.Owner, x.Desired, memory(x.MemoryMib), x.Volume))
	}
	return g
}

// withReason appends the reason to a state, unless the state is the normal one.
func withReason(state, reason, good string) string {
	if reason == "" || state == good {
		return state
	}
	return state + " (" + reason + ")"
}

// maxReason limits a reason within a table, in characters: a longer one would push the next
// columns off the screen.
const maxReason = 60

// shortenReason truncates a long reason. The show commands and -o json print the full text.
func shortenReason(reason string) string {
	r := []rune(reason)
	if len(r) <= maxReason {
		return reason
	}
	return strings.TrimRight(string(r[:maxReason-1]), " ,;:") + "…"
}

// memory formats MiB; 0 is unknown and stays empty.
func memory(mib uint64) string {
	if mib == 0 {
		return ""
	}
	return formatSize(int64(mib) << 20)
}
