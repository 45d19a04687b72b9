package vms

import (
	"context"
	"fmt"
	"slices"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

type cmdVMList struct {
	app *kit.App
	kit.Selection
}

func (c *cmdVMList) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List the highly available VMs", Args: cobra.NoArgs,
		Long: `Lists the highly available VMs with their state and owner, their tags, and what their guest agents
report. VMs that were created but not added are not listed.`,
		Example: "  clusterctl vm list\n  clusterctl vm list --tag shop",
		RunE:    c.app.SingleRequest(c.run),
	}
	c.AddTagFlag(c.app, cmd)
	return cmd
}

func (c *cmdVMList) run(ctx context.Context, cl *client.Client, _ []string) error {
	s, err := c.app.FetchStatus(ctx, cl)
	if err != nil {
		return err
	}
	var machines []*apipb.GroupInfo
	for _, g := range s.Groups {
		if g.Type == kit.TypeVM && (len(c.Tags) == 0 || c.Matches(g)) {
			machines = append(machines, g)
		}
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.Map(machines, kit.VMJSON))
	}
	g := kit.GroupTable(machines)
	for _, column := range guestColumns {
		if cells := kit.Map(machines, column.brief); slices.Max(append(cells, "")) != "" {
			g.Head = append(g.Head, column.title)
			for i, cell := range cells {
				g.Rows[i] = append(g.Rows[i], kit.Row(cell)...)
			}
		}
	}
	c.app.PrintGrid(g)
	return nil
}

// guestColumns are shown only if a VM has a value for them.
var guestColumns = []struct {
	title string
	brief func(*apipb.GroupInfo) string
}{
	{"Address", firstAddress},
	{"Host name", func(g *apipb.GroupInfo) string { return kit.ShortenReason(g.Guest.GetHostName()) }},
	{"System", func(g *apipb.GroupInfo) string { return kit.ShortenReason(g.Guest.GetSystem()) }},
	{"Tags", func(g *apipb.GroupInfo) string { return kit.ShortenReason(kit.CommaList(g.Tags)) }},
}

func firstAddress(g *apipb.GroupInfo) string {
	all := g.Guest.GetAddresses()
	if len(all) > 1 {
		return fmt.Sprintf("%s (+%d)", all[0], len(all)-1)
	}
	return kit.CommaList(all)
}

// guestRows returns the rows of `vm show` for what the guest agent reports.
func guestRows(g *apipb.GroupInfo) []table.Row {
	if g.Guest == nil {
		return nil
	}
	return []table.Row{
		kit.Row("Addresses", kit.CommaList(g.Guest.Addresses)), kit.Row("Host name", g.Guest.HostName), kit.Row("System", g.Guest.System),
	}
}
