package vms

import (
	"context"

	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

func (c *cmdVMImport) addRehearsalFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.rehearse, "rehearse", false, "only boot the VMs from their files, and report what was seen")
	cmd.Flags().Lookup("no-wait").Usage += "; with --rehearse, return at once"
	c.rehearsal.Add(cmd)
}

func (c *cmdVMImport) checkRehearsalFlags() error {
	switch {
	case !c.rehearse && c.rehearsal.Given():
		return kit.UsageError("--watch-for, --keep, --at-once, --isolated-network and --overlay are for a rehearsal: add --rehearse")
	case c.rehearse && (c.start || c.req.Check || c.early.Bandwidth != 0 || c.req.Place != nil):
		return kit.UsageError("--start, --check, --bandwidth and --on are for an import: leave them or --rehearse out")
	case c.rehearse && c.early.NoWait && c.from != "":
		return kit.UsageError("with --from, a rehearsal reads its files through this command: leave --no-wait out")
	}
	return c.rehearsal.Check()
}

func (c *cmdVMImport) runRehearsal(ctx context.Context, cl *client.Client) error {
	c.rehearsal.NoWait = c.early.NoWait
	c.rehearsal.HoldsFiles = c.from != ""
	return c.rehearsal.Run(ctx, c.app, cl, []*apipb.VmImportRequest{&c.req})
}
