package cli

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

func init() { commands = append(commands, func(a *app) maker { return nounServer{a} }) }

// nounServer groups the commands for the computers on which the nodes run.
type nounServer struct{ app *app }

func (n nounServer) command() *cobra.Command {
	return noun("server", "Look after the servers: hardware, updates, power, time and DNS",
		`These commands concern the computers on which the nodes run, and their operating systems. The last
three prepare servers that are in no cluster.`,
		"  clusterctl server show s1\n  clusterctl server set --time-server ntp.corp.example\n  clusterctl server reboot s2",
		&cmdServerShow{n.app}, &cmdServerUpdates{app: n.app}, &cmdServerStop{app: n.app, action: "reboot"},
		&cmdServerStop{app: n.app, action: "off"}, &cmdServerOn{n.app}, &cmdServerSettings{n.app}, &cmdServerSet{app: n.app},
		nounBootDisk(n), &cmdServerIntroduce{n.app}, &cmdServerInspect{n.app}, &cmdServerPrepare{app: n.app})
}

type cmdServerShow struct{ app *app }

func (c *cmdServerShow) command() *cobra.Command {
	return &cobra.Command{
		Use: "show [NODE]", Short: "Show the hardware and the operating system of a server", Args: cobra.MaximumNArgs(1),
		Long: "Shows a server's model, uptime, versions, names at the SAN, NICs and local disks. clusterctl status\n" +
			"reports faults of its parts.",
		Example:           "  clusterctl server show s2",
		ValidArgsFunction: firstArgOnly(c.app.names(nodeNames)),
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdServerShow) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Servers.ServerShow(ctx, connect.NewRequest(&apipb.ServerShowRequest{Node: strings.Join(args, "")}))
	if err != nil {
		return err
	}
	s := res.Msg
	if c.app.asJSON() {
		return c.app.printJSON(message(s))
	}
	printPairs(c.app.out, row("Name", s.Name), row("Running for", span((time.Duration(s.UptimeMs)*time.Millisecond).Truncate(time.Minute))),
		row("Model", strings.TrimSpace(s.Vendor+" "+s.Model)), row("Serial number", s.Serial), row("Firmware", s.Firmware),
		row("System", s.Os), row("Kernel", s.Kernel), row("QEMU", s.QemuVersion), row("Quorate", s.Version),
		row("iSCSI name", s.Initiator), row("WWPNs", list(s.Wwpns)))
	if s.Image != nil {
		c.app.printf("\n")
		printPairs(c.app.out, row("Image", c.app.imageText(s.Image)), row("Previous image", c.app.imageText(s.PreviousImage)))
	}
	nics := grid{head: row("NIC", "MAC address", "Driver", "Link", "Mbit/s", "MTU", "Part of")}
	for _, n := range s.Nics {
		nics.rows = append(nics.rows, row(n.Name, n.Mac, n.Driver, yesNo(n.Up), n.SpeedMbit, n.Mtu, n.Master))
	}
	disks := grid{head: row("Disk", "Model", "Serial number", "Size")}
	for _, d := range s.Disks {
		disks.rows = append(disks.rows, row(d.Name, d.Model, d.Serial, formatSize(d.Size)))
	}
	for _, g := range []grid{nics, disks, bootDiskGrid(s.BootDisks)} {
		if len(g.rows) > 0 {
			c.app.printf("\n")
			c.app.grid(g)
		}
	}
	return nil
}

type cmdServerUpdates struct {
	app     *app
	refresh bool
}

func (c *cmdServerUpdates) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "updates [NODE...]", Short: "List the available updates of the servers' packages", Args: cobra.ArbitraryArgs,
		Long: `Lists the updates that apt or dnf offers on the named nodes, or on all, and says which need a restart.
clusterctl update run --packages installs them.`,
		Example:           "  clusterctl server updates --refresh",
		ValidArgsFunction: c.app.names(nodeNames),
		RunE:              c.app.once(c.run),
	}
	cmd.Flags().BoolVar(&c.refresh, "refresh", false, "download the lists of packages first")
	return cmd
}

func (c *cmdServerUpdates) run(ctx context.Context, cl *client.Client, nodes []string) error {
	if len(nodes) == 0 {
		status, err := c.app.status(ctx, cl)
		if err != nil {
			return err
		}
		nodes = nodeNames(status)
	}
	call := cl.Servers.ServerUpdates
	if c.refresh {
		call = cl.Servers.ServerUpdatesRefresh
	}
	responses := make([]*connect.Response[apipb.ServerUpdatesResponse], len(nodes))
	faults := make([]error, len(nodes))
	var all sync.WaitGroup
	for i, node := range nodes {
		all.Go(func() {
			responses[i], faults[i] = call(ctx, connect.NewRequest(&apipb.ServerUpdatesRequest{Node: node}))
		})
	}
	all.Wait()
	var known []*apipb.ServerUpdatesResponse
	for i, node := range nodes {
		if faults[i] != nil {
			_, text := client.Explain(faults[i])
			c.app.warn("%s: %s.", clean(node), clean(text))
		} else {
			known = append(known, responses[i].Msg)
		}
	}
	if err := c.print(known); err != nil || len(known) == len(nodes) {
		return err
	}
	return fmt.Errorf("the updates of %d of %d servers are not known", len(nodes)-len(known), len(nodes))
}

func (c *cmdServerUpdates) print(servers []*apipb.ServerUpdatesResponse) error {
	if c.app.asJSON() {
		return c.app.printJSON(each(servers, message))
	}
	g := grid{head: row("Node", "Package", "Installed", "Available", "Security", "Needs a restart")}
	for _, s := range servers {
		for _, u := range s.Updates {
			g.rows = append(g.rows, row(s.Node, u.Name, u.From, u.To, yesNo(u.Security), yesNo(u.NeedsReboot)))
		}
	}
	if len(g.rows) > 0 {
		c.app.grid(g)
	}
	for _, s := range servers {
		if len(s.Updates) == 0 {
			c.app.printf("%s knows of no updates.\n", clean(s.Node))
		}
		if s.RebootPending {
			c.app.printf("%s needs a restart for updates that are installed.\n", clean(s.Node))
		}
	}
	return nil
}
