package cli

import (
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

func init() { commands = append(commands, func(a *app) maker { return nounCluster{a} }) }

// nounCluster groups the commands for cluster-wide settings.
type nounCluster struct{ app *app }

func (n nounCluster) command() *cobra.Command {
	return noun("cluster", "Show, set, back up and restore the cluster's settings",
		`The cluster has its own IP address. One node serves it, and another node takes over if that node
fails. clusterctl --cluster connects to this address. The sensitivity is a set of timings that
determines how soon a node is considered failed. The format is the version of the cluster's
database; raise it with cluster upgrade when all nodes are upgraded. The CPU model is the CPU that
VMs see, chosen so that they can migrate to every node.`,
		"  clusterctl cluster show\n  clusterctl cluster set --ip 192.168.100.200\n  clusterctl cluster cpu set auto\n  clusterctl cluster "+
			"backup /mnt/backup/ws08r2-cl01.json",
		&cmdClusterShow{n.app}, &cmdClusterSet{app: n.app}, &cmdClusterUpgrade{n.app}, nounClusterCPU(n),
		&cmdClusterShutdown{app: n.app},
		&cmdClusterRename{n.app}, &cmdClusterBackup{app: n.app}, &cmdClusterRestore{app: n.app}, &cmdClusterDestroy{app: n.app})
}

// clusterGroup is the name of the group that holds the cluster's own address.
const clusterGroup = "Cluster Group"

type cmdClusterShow struct{ app *app }

func (c *cmdClusterShow) command() *cobra.Command {
	return &cobra.Command{
		Use: "show", Short: "Show the cluster's name, address, timings and database format", Args: cobra.NoArgs,
		Long: "Shows the cluster's name and identity, its address and the node that serves it, its\n" +
			"timings, and the format of its database. If a newer format is available, it also shows\nwhich nodes do not support it yet.",
		Example: "  clusterctl cluster show",
		RunE:    c.app.once(c.run),
	}
}

func (c *cmdClusterShow) run(ctx context.Context, cl *client.Client, _ []string) error {
	s, err := c.app.status(ctx, cl)
	if err != nil {
		return err
	}
	return c.app.printCluster(s)
}

func (a *app) printCluster(s *apipb.StatusResponse) error {
	var j clusterDetailJSON
	for _, g := range s.Groups {
		if g.Name == clusterGroup {
			j.Owner = g.Owner
			j.State = g.State
			j.Detail = g.Detail
		}
	}
	p := s.Profile
	j.Sensitivity, j.Pending = p.GetName(), orEmpty(p.GetPending())
	j.Timings = message(p)
	j.Format = s.Cluster.GetFormat()
	j.FormatReachable = s.Cluster.GetFormatReachable()
	j.FormatWaits = orEmpty(s.Cluster.GetFormatWaits())
	j.FormatOfNodes = each(s.Nodes, func(n *apipb.NodeInfo) nodeFormatJSON { return nodeFormatJSON{n.Name, n.Version, n.Format} })
	if a.asJSON() {
		return a.printJSON(joined{message(s.Cluster), j})
	}
	printPairs(a.out,
		row("Name", s.Cluster.GetName()), row("Identity", s.Cluster.GetId()), row("Address", s.Cluster.GetAddress()),
		row("Address state", withReason(j.State, j.Detail, "online")), row("Served by", j.Owner), row("Sensitivity", sensitivity(p)),
		row("Heartbeat, election", ms(p.GetRaftHeartbeatMs(), p.GetElectionMs())), row("Lease renewal, lease",
			ms(p.GetLeaseHeartbeatMs(), p.GetLeaseMs())),
		row("Witness heartbeat, challenge", ms(p.GetWitnessHeartbeatMs(), p.GetChallengeMs())),
		row("Database format", formatText(j)), row("Formats of the nodes", nodeFormats(j.FormatOfNodes)))
	return nil
}

// formatText describes the database format and how to raise it.
func formatText(j clusterDetailJSON) string {
	text := fmt.Sprint(j.Format)
	if j.FormatReachable > j.Format {
		text += fmt.Sprintf("; all nodes support %d: run `clusterctl cluster upgrade`", j.FormatReachable)
	}
	if len(j.FormatWaits) > 0 {
		text += "; a newer format is blocked by: " + list(j.FormatWaits)
	}
	return text
}

func nodeFormats(nodes []nodeFormatJSON) string {
	return list(each(nodes, func(n nodeFormatJSON) string {
		return strings.TrimSpace(fmt.Sprintf("%s up to %d %s", n.Name, n.Format, bracketed(n.Version)))
	}))
}

func bracketed(text string) string {
	if text == "" {
		return ""
	}
	return "(" + text + ")"
}

// sensitivity describes the timing profile and lists the nodes that have not applied it yet.
func sensitivity(p *apipb.Profile) string {
	if len(p.GetPending()) == 0 {
		return p.GetName()
	}
	return fmt.Sprintf("%s; not applied yet on: %s", p.GetName(), list(p.GetPending()))
}

func ms(every, limit int64) string { return fmt.Sprintf("%d ms, %d ms", every, limit) }

// clusterDetailJSON holds the JSON keys of `cluster show` that follow the name and address: the state of the
// cluster's group, the timings, and the database formats.
type clusterDetailJSON struct {
	Owner  string `json:"owner"`
	State  string `json:"state"`
	Detail string `json:"detail"`

	Sensitivity string      `json:"sensitivity"`
	Pending     []string    `json:"pending"` // nodes that do not use the profile yet
	Timings     messageJSON `json:"timings"`

	Format          uint32           `json:"format"`           // current database format
	FormatReachable uint32           `json:"format_reachable"` // newest format that all nodes support
	FormatWaits     []string         `json:"format_waits"`     // nodes that do not support a newer format
	FormatOfNodes   []nodeFormatJSON `json:"format_of_nodes"`
}

// nodeFormatJSON holds a node's version and the newest database format that it supports.
type nodeFormatJSON struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	Format  uint32 `json:"format"`
}

type cmdClusterSet struct {
	app         *app
	name        string
	ip          string
	sensitivity string
}

func (c *cmdClusterSet) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set", Short: "Set the cluster's address or timings", Args: cobra.NoArgs,
		Long: `Sets or changes the cluster's address, which must be in one of the nodes' networks. An address
that another host uses is refused, and that host's MAC address is shown. --ip none removes the
address.

The sensitivity is a named set of timings: fast detects a failed node sooner, wan allows long
distances between nodes. You can change it at any time. The nodes switch one after the other;
until all have switched, the longer timings apply.`,
		Example: "  clusterctl cluster set --ip 192.168.100.200\n  clusterctl cluster set --sensitivity fast",
		RunE:    c.app.once(c.run),
	}
	cmd.Flags().StringVar(&c.name, "name", "", "new `name` of the cluster, as with cluster rename")
	complete(cmd, "name", cobra.NoFileCompletions)
	cmd.Flags().StringVar(&c.ip, "ip", "", "`address`, or none")
	cmd.Flags().StringVar(&c.sensitivity, "sensitivity", "", "`profile` of timings: fast, normal or wan")
	complete(cmd, "sensitivity", cobra.FixedCompletions([]string{"fast", "normal", "wan"}, cobra.ShellCompDirectiveNoFileComp))
	complete(cmd, "ip", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdClusterSet) run(ctx context.Context, cl *client.Client, _ []string) error {
	if c.name == "" && c.ip == "" && c.sensitivity == "" {
		return usage("name a setting: --ip or --sensitivity, or --name")
	}
	req := &apipb.ClusterSetRequest{Name: c.name, Sensitivity: c.sensitivity}
	switch strings.ToLower(c.ip) {
	case "":
	case "none":
		req.Ip = new(string)
	default:
		req.Ip = &c.ip
	}
	if _, err := cl.Cluster.ClusterSet(ctx, connect.NewRequest(req)); err != nil {
		return err
	}
	s, err := c.app.status(ctx, cl)
	if err != nil {
		return err
	}
	return c.app.printCluster(s)
}

type cmdClusterUpgrade struct{ app *app }

func (c *cmdClusterUpgrade) command() *cobra.Command {
	return &cobra.Command{
		Use: "upgrade", Short: "Raise the database format after all nodes are upgraded", Args: cobra.NoArgs,
		Long: `Raises the format of the cluster's database to the newest that all nodes support. First
upgrade the nodes one after the other, each when the previous one is up again. Meanwhile both
versions run together, without the new features. This is the last step: afterwards nodes of
the old version can no longer join. If you upgraded from a version in which every node has
the key of the certificate authority, also run clusterctl trust rotate.

On servers that were installed from the ISO, this closes the way back to a previous image that
cannot read the new format. It is refused during an image update.`,
		Example: "  clusterctl cluster show\n  clusterctl cluster upgrade",
		RunE:    c.app.once(c.run),
	}
}

func (c *cmdClusterUpgrade) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Cluster.ClusterUpgrade(ctx, connect.NewRequest(&apipb.ClusterUpgradeRequest{}))
	if err != nil {
		return err
	}
	from, to := res.Msg.From, res.Msg.To
	switch {
	case c.app.asJSON():
		return c.app.printJSON(message(res.Msg))
	case from == to:
		c.app.printf("The database already has format %d, the newest that all nodes support.\n", to)
	default:
		c.app.printf("The database format is now %d (before: %d).\n", to, from)
		if closed := res.Msg.WayBackClosed; len(closed) > 0 {
			c.app.printf("This has closed the way back to the previous image on %s.\n", clean(list(closed)))
		}
	}
	return nil
}
