package observe

import (
	"context"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// neededKinds are the kinds of objects that explain needs takes.
var neededKinds = []string{
	"vm", "volume", "disk", "portal", "image", "network", "target", "point", "peer", "directory", "node",
}

type cmdExplainNeeds struct{ app *kit.App }

func (c *cmdExplainNeeds) Command() *cobra.Command {
	return &cobra.Command{
		Use: "needs KIND NAME", Short: "Show what needs an object, and what it needs", Args: cobra.ExactArgs(2),
		Long: "Shows what would stop working without an object, and what it needs itself. The kinds are:\n" +
			strings.Join(neededKinds, ", ") + ".\nA restore point is named TARGET/VM/ID.",
		Example:           "  clusterctl explain needs volume Volume1\n  clusterctl explain needs portal 192.168.0.1:3260",
		ValidArgsFunction: kit.FirstArgOnly(cobra.FixedCompletions(neededKinds, cobra.ShellCompDirectiveNoFileComp)),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdExplainNeeds) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Removals.NeedsShow(ctx, connect.NewRequest(&apipb.NeedsShowRequest{Kind: args[0], Name: args[1]}))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(res.Msg))
	}
	name := kit.Sanitize(res.Msg.Object.GetName())
	if len(res.Msg.NeededBy) == 0 {
		c.app.Printf("Nothing is known to need %s.\n", name)
	} else {
		c.app.Printf("These need %s:\n", name)
		c.app.PrintGrid(kit.ObjectTable(res.Msg.NeededBy))
	}
	if len(res.Msg.Needs) > 0 {
		c.app.Printf("\n%s needs:\n", name)
		c.app.PrintGrid(kit.ObjectTable(res.Msg.Needs))
	}
	if len(res.Msg.Unreadable) > 0 {
		c.app.Printf("\nThis node cannot read %s now, so there may be more.\n", kit.Sanitize(kit.CommaList(res.Msg.Unreadable)))
	}
	return nil
}
