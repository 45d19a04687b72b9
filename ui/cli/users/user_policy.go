package users

import (
	"context"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

type cmdUserPolicy struct {
	app  *kit.App
	req  apipb.SignInPolicySetRequest
	idle time.Duration
}

func (c *cmdUserPolicy) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "policy", Short: "Show or change who needs a second factor, and the idle timeout", Args: cobra.NoArgs,
		Long: `Shows the rules for signing in, or changes the given ones.

A user who has the role of --second-factor or a higher one, also for a tag, needs a second factor,
and sets it up at the next sign-in. Existing sessions and access files keep working.`,
		Example: "  clusterctl user policy\n  clusterctl user policy --second-factor admin --idle-timeout 15m",
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("idle-timeout") {
				c.req.IdleMs = new(c.idle.Milliseconds())
			}
			return c.app.SingleRequest(c.run)(cmd, args)
		},
	}
	f := cmd.Flags()
	f.StringVar(&c.req.SecondFactor, "second-factor", "", "the lowest `role` that needs a second factor: reader, operator, admin or none")
	f.DurationVar(&c.idle, "idle-timeout", 0, "`time` without activity after which a session of the web console ends, or 0 for no limit")
	kit.CompleteFlag(cmd, "second-factor", cobra.FixedCompletions(kit.RolesOrNone, cobra.ShellCompDirectiveNoFileComp))
	kit.CompleteFlag(cmd, "idle-timeout", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdUserPolicy) run(ctx context.Context, cl *client.Client, _ []string) (err error) {
	var res *connect.Response[apipb.SignInPolicyInfo]
	if c.req.SecondFactor == "" && c.req.IdleMs == nil {
		res, err = cl.Accounts.SignInPolicyShow(ctx, connect.NewRequest(&apipb.SignInPolicyShowRequest{}))
	} else {
		res, err = cl.Accounts.SignInPolicySet(ctx, connect.NewRequest(&c.req))
	}
	if err != nil {
		return err
	}
	policy := res.Msg
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(policy))
	}
	needed := "needed from the role " + policy.SecondFactor + " on"
	if policy.SecondFactor == "none" {
		needed = "optional"
	}
	idle := "none"
	if policy.IdleMs != 0 {
		idle = (time.Duration(policy.IdleMs) * time.Millisecond).String()
	}
	kit.PrintPairs(c.app.Out, kit.Row("Second factor", needed), kit.Row("Idle timeout", idle))
	if len(policy.NotEnrolled) > 0 {
		c.app.Printf("\nThese users set up a second factor at their next sign-in: %s.\n"+
			"To end what they have opened without one, run `clusterctl user sign-out --user NAME --all`.\n",
			kit.Sanitize(kit.CommaList(policy.NotEnrolled)))
	}
	return nil
}
