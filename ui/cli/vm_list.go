package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

type cmdVMList struct {
	app *app
	selection
}

func (c *cmdVMList) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List the highly available VMs", Args: cobra.NoArgs,
		Long: `Lists the highly available VMs with their state and owner, their tags, and what their guest agents
report. VMs that were created but not added are not listed.`,
		Example: "  clusterctl vm list\n  clusterctl vm list --tag shop",
		RunE:    c.app.once(c.run),
	}
	c.addTagFlag(c.app, cmd)
	return cmd
}

func (c *cmdVMList) run(ctx context.Context, cl *client.Client, _ []string) error {
	s, err := c.app.status(ctx, cl)
	if err != nil {
		return err
	}
	if err := c.checkFormat(s); err != nil {
		return err
	}
	var machines []*apipb.GroupInfo
	for _, g := range s.Groups {
		if g.Type == typeVM && (len(c.tags) == 0 || c.matches(g)) {
			machines = append(machines, g)
		}
	}
	if c.app.asJSON() {
		return c.app.printJSON(each(machines, machine))
	}
	g := groupTable(machines)
	for _, column := range guestColumns {
		if cells := each(machines, column.brief); slices.Max(append(cells, "")) != "" {
			g.head = append(g.head, column.title)
			for i, cell := range cells {
				g.rows[i] = append(g.rows[i], row(cell)...)
			}
		}
	}
	c.app.grid(g)
	return nil
}

// guestColumns are shown only if a VM has a value for them.
var guestColumns = []struct {
	title string
	brief func(*apipb.GroupInfo) string
}{
	{"Address", firstAddress},
	{"Host name", func(g *apipb.GroupInfo) string { return shortenReason(g.Guest.GetHostName()) }},
	{"System", func(g *apipb.GroupInfo) string { return shortenReason(g.Guest.GetSystem()) }},
	{"Tags", func(g *apipb.GroupInfo) string { return shortenReason(list(g.Tags)) }},
}

func firstAddress(g *apipb.GroupInfo) string {
	all := g.Guest.GetAddresses()
	if len(all) > 1 {
		return fmt.Sprintf("%s (+%d)", all[0], len(all)-1)
	}
	return list(all)
}

// guestRows returns the rows of `vm show` for what the guest agent reports.
func guestRows(g *apipb.GroupInfo) []table.Row {
	if g.Guest == nil {
		return nil
	}
	return []table.Row{row("Addresses", list(g.Guest.Addresses)), row("Host name", g.Guest.HostName), row("System", g.Guest.System)}
}
