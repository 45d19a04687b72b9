package servers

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
	"quorate/ui/cli/kit"
)

// ServerCommand returns `clusterctl server`, which groups the commands for the computers on which the nodes run.
func ServerCommand(a *kit.App) *cobra.Command {
	return kit.Noun("server", "Look after the servers: hardware, updates, power, time and DNS",
		`These commands concern the computers on which the nodes run, and their operating systems. The last
three prepare servers that are in no cluster.`,
		"  clusterctl server show s1\n  clusterctl server set --time-server ntp.corp.example\n  clusterctl server reboot s2",
		&cmdServerShow{a}, &cmdServerUpdates{app: a}, &cmdServerStop{app: a, action: "reboot"},
		&cmdServerStop{app: a, action: "off"}, &cmdServerOn{a}, &cmdServerSettings{a}, &cmdServerSet{app: a},
		nounBootDisk{a}, &cmdServerIntroduce{a}, &cmdServerInspect{a}, &cmdServerPrepare{app: a})
}

type cmdServerShow struct{ app *kit.App }

func (c *cmdServerShow) Command() *cobra.Command {
	return &cobra.Command{
		Use: "show [NODE]", Short: "Show the hardware and the operating system of a server", Args: cobra.MaximumNArgs(1),
		Long: "Shows a server's model, uptime, versions, names at the SAN, NICs and local disks. clusterctl status\n" +
			"reports faults of its parts.",
		Example:           "  clusterctl server show s2",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.NodeNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdServerShow) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Servers.ServerShow(ctx, connect.NewRequest(&apipb.ServerShowRequest{Node: strings.Join(args, "")}))
	if err != nil {
		return err
	}
	s := res.Msg
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(s))
	}
	kit.PrintPairs(c.app.Out, kit.Row("Name", s.Name),
		kit.Row("Running for", kit.FormatDuration((time.Duration(s.UptimeMs)*time.Millisecond).Truncate(time.Minute))),
		kit.Row("Model", strings.TrimSpace(s.Vendor+" "+s.Model)), kit.Row("Serial number", s.Serial), kit.Row("Firmware", s.Firmware),
		kit.Row("System", s.Os), kit.Row("Kernel", s.Kernel), kit.Row("QEMU", s.QemuVersion), kit.Row("Quorate", s.Version),
		kit.Row("iSCSI name", s.Initiator), kit.Row("WWPNs", kit.CommaList(s.Wwpns)))
	if s.Image != nil {
		c.app.Printf("\n")
		kit.PrintPairs(c.app.Out, kit.Row("Image", imageText(c.app, s.Image)), kit.Row("Previous image", imageText(c.app, s.PreviousImage)))
	}
	nics := kit.Grid{Head: kit.Row("NIC", "MAC address", "Driver", "Link", "Mbit/s", "MTU", "Part of")}
	for _, n := range s.Nics {
		nics.Rows = append(nics.Rows, kit.Row(n.Name, n.Mac, n.Driver, kit.YesNo(n.Up), n.SpeedMbit, n.Mtu, n.Master))
	}
	disks := kit.Grid{Head: kit.Row("Disk", "Model", "Serial number", "Size")}
	for _, d := range s.Disks {
		disks.Rows = append(disks.Rows, kit.Row(d.Name, d.Model, d.Serial, kit.FormatSize(d.Size)))
	}
	for _, g := range []kit.Grid{nics, disks, bootDiskGrid(s.BootDisks)} {
		if len(g.Rows) > 0 {
			c.app.Printf("\n")
			c.app.PrintGrid(g)
		}
	}
	return nil
}

type cmdServerUpdates struct {
	app     *kit.App
	refresh bool
}

func (c *cmdServerUpdates) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "updates [NODE...]", Short: "List the available updates of the servers' packages", Args: cobra.ArbitraryArgs,
		Long: `Lists the updates that apt or dnf offers on the named nodes, or on all, and says which need a restart.
clusterctl update run --packages installs them.`,
		Example:           "  clusterctl server updates --refresh",
		ValidArgsFunction: c.app.CompleteFromStatus(kit.NodeNames),
		RunE:              c.app.SingleRequest(c.run),
	}
	cmd.Flags().BoolVar(&c.refresh, "refresh", false, "download the lists of packages first")
	return cmd
}

func (c *cmdServerUpdates) run(ctx context.Context, cl *client.Client, nodes []string) error {
	if len(nodes) == 0 {
		status, err := c.app.FetchStatus(ctx, cl)
		if err != nil {
			return err
		}
		nodes = kit.NodeNames(status)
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
			c.app.Warn("%s: %s.", kit.Sanitize(node), kit.Sanitize(text))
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
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.Map(servers, kit.MessageJSON))
	}
	g := kit.Grid{Head: kit.Row("Node", "Package", "Installed", "Available", "Security", "Needs a restart")}
	for _, s := range servers {
		for _, u := range s.Updates {
			g.Rows = append(g.Rows, kit.Row(s.Node, u.Name, u.From, u.To, kit.YesNo(u.Security), kit.YesNo(u.NeedsReboot)))
		}
	}
	if len(g.Rows) > 0 {
		c.app.PrintGrid(g)
	}
	for _, s := range servers {
		if len(s.Updates) == 0 {
			c.app.Printf("%s knows of no updates.\n", kit.Sanitize(s.Node))
		}
		if s.RebootPending {
			c.app.Printf("%s needs a restart for updates that are installed.\n", kit.Sanitize(s.Node))
		}
	}
	return nil
}
