package observe

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// planOutage prints what an outage of networks would cause.
func (c *cmdPlan) planOutage(ctx context.Context, cl *client.Client) error {
	if c.length.Milliseconds() <= 0 {
		return kit.NewStatusError(client.ExitUsage, "--for "+c.length.String()+" is no length of an outage: give a positive time, as in 5m")
	}
	request := &apipb.PlanRequest{Networks: c.networks, AllNetworks: c.allNetworks, OutageMs: c.length.Milliseconds()}
	res, err := cl.Cluster.Plan(ctx, connect.NewRequest(request))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		asked := map[string]any{"networks": kit.OrEmpty(c.networks), "all_networks": c.allNetworks, "outage_ms": request.OutageMs}
		if err := c.app.PrintJSON(kit.MergedJSON{asked, kit.MessageJSON(res.Msg)}); err != nil {
			return err
		}
	} else {
		c.printOutage(res.Msg)
	}
	var killed []string
	for _, i := range res.Msg.Items {
		if slices.Contains([]string{"restarts", "stops"}, i.Outcome) {
			killed = append(killed, i.Name)
		}
	}
	if len(killed) > 0 {
		return kit.NewStatusError(client.ExitRefused,
			"these VMs would lose their memory: "+kit.CommaList(killed)+". `clusterctl disarm` prevents that")
	}
	return nil
}

func (c *cmdPlan) printOutage(p *apipb.PlanResponse) {
	a := c.app
	a.Printf("If %s failed now for %s:\n\n", kit.Sanitize(cmp.Or(strings.Join(c.networks, " and "), "all networks")), c.length)
	if len(p.Items) > 0 {
		g := kit.Grid{Head: table.Row{"What", "Kind", "On", "Outcome", "Then on", "Why"}}
		for _, i := range p.Items {
			g.Rows = append(g.Rows, kit.Row(i.Name, i.Kind, i.From, i.Outcome, cmp.Or(i.To, "nowhere"), i.Why))
		}
		a.PrintGrid(g)
		a.Printf("\n")
	}
	if p.Quorum != "" {
		a.Printf("The quorum would be %s.\n", kit.Sanitize(p.Quorum))
	}
	for _, note := range p.Notes {
		a.Printf("Note: %s.\n", kit.Sanitize(note))
	}
}
