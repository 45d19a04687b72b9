package cli

import (
	"context"

	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

func (c *cmdVMImport) addRehearsalFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.rehearse, "rehearse", false, "only boot the VMs from their files, and report what was seen")
	cmd.Flags().Lookup("no-wait").Usage += "; with --rehearse, return at once"
	c.rehearsal.add(cmd)
}

func (c *cmdVMImport) checkRehearsalFlags() error {
	switch {
	case !c.rehearse && c.rehearsal.given():
		return usage("--watch-for, --keep, --at-once, --isolated-network and --overlay are for a rehearsal: add --rehearse")
	case c.rehearse && (c.start || c.req.Check || c.early.Bandwidth != 0 || c.req.Place != nil):
		return usage("--start, --check, --bandwidth and --on are for an import: leave them or --rehearse out")
	case c.rehearse && c.early.NoWait && c.from != "":
		return usage("with --from, a rehearsal reads its files through this command: leave --no-wait out")
	}
	return c.rehearsal.check()
}

func (c *cmdVMImport) runRehearsal(ctx context.Context, cl *client.Client) error {
	c.rehearsal.noWait = c.early.NoWait
	c.rehearsal.holdsFiles = c.from != ""
	return c.rehearsal.run(ctx, c.app, cl, []*apipb.VmImportRequest{&c.req})
}
