package servers

import (
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/input/choice"
	"quorate/quorum"
	"quorate/ui/cli/kit"
)

// QuorumCommand returns `clusterctl quorum`, which groups the commands for the cluster's quorum.
func QuorumCommand(a *kit.App) *cobra.Command {
	return kit.Noun("quorum", "Show and set the cluster's quorum",
		"The cluster runs while a majority of the votes is available. Nodes have votes, and so does\nthe witness: "+
			"a small LUN, or a directory on a file share.",
		"  clusterctl quorum show\n  clusterctl quorum set node-and-disk-majority",
		&cmdQuorumShow{a}, &cmdQuorumSet{app: a}, &cmdQuorumForce{app: a})
}

func quorumModes(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return []string{
		cobra.CompletionWithDesc("node-majority", "the nodes vote"),
		cobra.CompletionWithDesc("node-and-disk-majority", "the nodes and the witness vote"),
		cobra.CompletionWithDesc(shareMode, "the nodes and a file share witness vote"),
		cobra.CompletionWithDesc("disk-only", "only the witness votes"),
	}, cobra.ShellCompDirectiveNoFileComp
}

type cmdQuorumShow struct{ app *kit.App }

func (c *cmdQuorumShow) Command() *cobra.Command {
	return &cobra.Command{
		Use: "show", Short: "Show the quorum mode, the votes and the witness", Args: cobra.NoArgs,
		Long: `Shows the quorum mode and why it was chosen, the available and the required votes, the witness, how
many more failures the cluster would survive and which single failures it would not, and for
each member whether it has a vote, and why.`,
		Example: "  clusterctl quorum show",
		RunE:    c.app.SingleRequest(c.run),
	}
}

func (c *cmdQuorumShow) run(ctx context.Context, cl *client.Client, _ []string) error {
	s, err := c.app.FetchStatus(ctx, cl)
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MergedJSON{kit.DetailJSON(s.Quorum), map[string]bool{"stale": s.Stale}})
	}
	if s.Stale {
		c.app.Printf("%s\n\n", kit.StaleText(s))
	}
	printQuorum(c.app, s.Quorum)
	return nil
}

func printQuorum(a *kit.App, q *apipb.QuorumInfo) {
	rows := []table.Row{
		kit.Row("Mode", q.GetMode()), kit.Row("Why", q.GetWhy()), kit.Row("State", q.GetState()),
		kit.Row("Votes", fmt.Sprintf("%d of %d, %d needed", q.GetHave(), q.GetTotal(), q.GetNeeded())),
		kit.Row("Survives", losses(q)), kit.Row("Not survived", notSurvived(q)), kit.Row("Witness", kit.WitnessText(q.GetWitness())),
		kit.Row("Leader", q.GetLeader()),
	}
	if wait := q.GetFailoverWait(); wait != "" {
		rows = append(rows, kit.Row("Failover", wait))
	}
	kit.PrintPairs(a.Out, rows...)
	if len(q.GetVotes()) > 0 {
		a.Printf("\n")
		a.PrintGrid(voteTable(q.GetVotes()))
	}
}

func voteTable(votes []*apipb.Vote) kit.Grid {
	g := kit.Grid{Head: kit.Row("Member", "Site", "Vote", "Present", "Why")}
	for _, v := range votes {
		g.Rows = append(g.Rows, kit.Row(v.Name, v.Site, kit.YesNo(v.Vote), kit.YesNo(v.Here), v.Why))
	}
	return g
}

// notSurvived names the members whose failure alone would end the quorum.
func notSurvived(q *apipb.QuorumInfo) string {
	if len(q.GetNotSurvived()) == 0 {
		return ""
	}
	return "the loss of " + strings.Join(q.GetNotSurvived(), ", or of ")
}

func losses(q *apipb.QuorumInfo) string {
	switch n := q.GetSurvives(); {
	case q.GetHave() < q.GetNeeded():
		return "-"
	case n == 0:
		return "no further loss of a vote"
	default:
		return "the loss of " + kit.FormatCount(n, "more vote")
	}
}

// shareMode is the quorum mode with a file share witness.
const shareMode = string(quorum.NodeAndShareMajority)

type cmdQuorumSet struct {
	app *kit.App
	req apipb.QuorumSetRequest
}

func (c *cmdQuorumSet) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set [MODE]", Short: "Change the quorum mode or the witness", Args: cobra.MaximumNArgs(1),
		Long: `Changes the quorum mode. The cluster must have quorum. The modes are:

  node-majority             the nodes vote
  node-and-disk-majority    the nodes and a witness disk vote
  node-and-share-majority   the nodes and a file share witness vote; the share is a directory
                            that all nodes have mounted
  disk-only                 only the witness disk votes

With --witness and no mode, only the witness disk changes. If the present mode has no witness
disk, the mode becomes node-and-disk-majority.

The file share must be NFS version 4, mounted hard and with locks on the server: the server must
release the lock of a node that does not answer, and refuse its later writes. Any other share is
refused, with the reason.`,
		Example: `  clusterctl quorum set node-and-disk-majority --witness "Cluster Disk 1"
  clusterctl quorum set --witness "Cluster Disk 3"
  clusterctl quorum set node-and-share-majority --share /mnt/witness
  clusterctl quorum set node-majority`,
		ValidArgsFunction: quorumModes,
		RunE:              c.app.SingleRequest(c.run),
	}
	f := cmd.Flags()
	f.StringVar(&c.req.Witness, "witness", "", "`disk` for the witness: name, identity or URL (default: the present one, or chosen by size)")
	f.StringVar(&c.req.Share, "share", "",
		"`directory` for a file share witness: the same path on all nodes, or nfs://SERVER/PATH (default: the present one)")
	f.BoolVar(&c.req.Force, "force", false, "take the witness LUN even if it belongs to another cluster, and overwrite it")
	kit.CompleteFlag(cmd, "witness", c.app.CompleteFromStatus(kit.DiskNames))
	return cmd
}

func (c *cmdQuorumSet) run(ctx context.Context, cl *client.Client, args []string) error {
	var mode quorum.Mode
	if len(args) == 1 {
		name, err := choice.Of(args[0], kit.QuorumModes())
		if err != nil {
			return kit.UsageError("%v", err)
		}
		mode = quorum.Mode(name)
	}
	switch {
	case c.req.Share != "" && (c.req.Witness != "" || len(args) == 1 && mode != quorum.NodeAndShareMajority):
		return kit.UsageError("--share is for a file share witness: use it with the mode " + shareMode + " and without --witness")
	case len(args) == 1 && c.req.Witness != "" && !mode.OnDisk():
		return kit.UsageError("%s has no witness disk: leave out --witness, or use %s", mode, quorum.NodeAndDiskMajority)
	case len(args) == 1:
		c.req.Mode = string(mode)
	case c.req.Share != "":
		c.req.Mode = shareMode
	case c.req.Witness == "":
		return kit.UsageError("name a mode, or a disk with --witness: see `clusterctl quorum set --help`")
	default:
		s, err := c.app.FetchStatus(ctx, cl)
		if err != nil {
			return err
		}
		// The other modes have no witness disk, but a user who names a disk wants it to vote.
		if c.req.Mode = s.Quorum.GetMode(); !quorum.Mode(c.req.Mode).OnDisk() {
			c.req.Mode = string(quorum.NodeAndDiskMajority)
		}
	}
	res, err := cl.Cluster.QuorumSet(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.DetailJSON(res.Msg.Quorum))
	}
	if res.Msg.Text != "" {
		c.app.Printf("%s\n\n", kit.Sanitize(res.Msg.Text))
	}
	printQuorum(c.app, res.Msg.Quorum)
	return nil
}
