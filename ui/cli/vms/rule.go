package vms

import (
	"cmp"
	"context"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// RuleCommand returns `clusterctl rule`, which groups the commands for affinity and anti-affinity rules.
func RuleCommand(a *kit.App) *cobra.Command {
	return kit.Noun("rule", "Keep VMs on the same node, or on different nodes",
		`An affinity rule keeps VMs on one node (--together) or on different nodes (--apart). Rules apply
to every placement: failover, start, drain and the choice of a migration's target.

With --strict, VMs that must be apart never run on the same node: a start or migration that would
break the rule is refused, and a VM for which no other node is left waits.

With --strict, VMs that must be together run on one node, or wait: they start where the first of
them runs, and fail over to a node with enough capacity for all. If you migrate one of them, the
others follow, one after another.

Without --strict, a rule is followed if capacity allows. Keeping VMs apart takes precedence over
preferred owners, and preferred owners take precedence over keeping VMs together.`,
		`  clusterctl rule set controllers --apart --strict dc1 dc2
  clusterctl rule set shop --together --strict shop-web shop-db
  clusterctl rule list`,
		&cmdRuleSet{app: a}, &cmdRuleList{a}, &cmdRuleRemove{a})
}

type cmdRuleSet struct {
	app                     *kit.App
	apart, together, strict bool
}

func (c *cmdRuleSet) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set RULE --apart|--together VM VM...", Short: "Create or replace a rule", Args: cobra.MinimumNArgs(3),
		Long: `Creates a rule, or replaces the rule with this name.

A strict rule is refused if VMs currently violate it (migrate a VM first), if it contradicts
another rule, or if no node is a possible owner of all VMs that must be together. A VM can be in
only one rule with --together --strict.`,
		Example: "  clusterctl rule set controllers --apart --strict dc1 dc2\n  clusterctl rule set shop --together --strict shop-web " +
			"shop-db\n  clusterctl rule set web --apart web1 web2 web3",
		ValidArgsFunction: func(cmd *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return c.app.CompleteFromStatus(kit.VMNames)(cmd, args, word)
		},
		RunE: c.app.SingleRequest(c.run),
	}
	cmd.Flags().BoolVar(&c.apart, "apart", false, "run the VMs on different nodes")
	cmd.Flags().BoolVar(&c.together, "together", false, "run the VMs on one node")
	cmd.Flags().BoolVar(&c.strict, "strict", false, "enforce the rule: VMs wait rather than break it")
	cmd.MarkFlagsMutuallyExclusive("apart", "together")
	cmd.MarkFlagsOneRequired("apart", "together")
	return cmd
}

func (c *cmdRuleSet) run(ctx context.Context, cl *client.Client, args []string) error {
	r := &apipb.RuleInfo{Name: args[0], Kind: "apart", Strict: c.strict, Groups: args[1:]}
	if c.together {
		r.Kind = "together"
	}
	res, err := cl.Cluster.RuleSet(ctx, connect.NewRequest(&apipb.RuleSetRequest{Rule: r}))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(res.Msg.Rule))
	}
	printRules(c.app, []*apipb.RuleInfo{res.Msg.Rule})
	return nil
}

type cmdRuleList struct{ app *kit.App }

func (c *cmdRuleList) Command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the rules, and those that are broken", Args: cobra.NoArgs,
		Long:    "Lists the rules, and shows which are broken at present.",
		Example: "  clusterctl rule list",
		RunE:    c.app.SingleRequest(c.run),
	}
}

func (c *cmdRuleList) run(ctx context.Context, cl *client.Client, _ []string) error {
	s, err := c.app.FetchStatus(ctx, cl)
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.Map(s.Rules, kit.MessageJSON))
	}
	printRules(c.app, s.Rules)
	return nil
}

func printRules(a *kit.App, rules []*apipb.RuleInfo) {
	g := kit.Grid{Head: table.Row{"Name", "Rule", "Machines", "Now"}}
	for _, r := range rules {
		kind := "if possible " + r.GetKind()
		if r.GetStrict() {
			kind = "strictly " + r.GetKind()
		}
		now := cmp.Or(r.GetBroken(), "kept")
		if r.GetBroken() != "" {
			now = "broken: " + now
		}
		g.Rows = append(g.Rows, kit.Row(r.GetName(), kind, kit.CommaList(r.GetGroups()), now))
	}
	a.PrintGrid(g)
}

type cmdRuleRemove struct{ app *kit.App }

func (c *cmdRuleRemove) Command() *cobra.Command {
	return &cobra.Command{
		Use: "remove RULE", Short: "Remove a rule", Args: cobra.ExactArgs(1),
		Long:              "Removes a rule. No VM is migrated.",
		Example:           "  clusterctl rule remove controllers",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(ruleNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdRuleRemove) run(ctx context.Context, cl *client.Client, args []string) error {
	if _, err := cl.Cluster.RuleRemove(ctx, connect.NewRequest(&apipb.RuleRemoveRequest{Name: args[0]})); err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(map[string]string{"removed": args[0]})
	}
	c.app.Printf("The rule %s was removed.\n", kit.Sanitize(args[0]))
	return nil
}

func ruleNames(s *apipb.StatusResponse) (out []string) {
	for _, r := range s.Rules {
		out = append(out, r.Name)
	}
	return out
}
