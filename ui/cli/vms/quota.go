package vms

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/input/quantity"
	"quorate/ui/cli/kit"
)

// QuotaCommand returns `clusterctl quota`, which groups the commands for the quotas of tags.
func QuotaCommand(a *kit.App) *cobra.Command {
	return kit.Noun("quota", "Limit what the VMs with a tag may take",
		`A quota limits the memory, the vCPUs and the disk space of all VMs with a tag together, whether
they run or not, and their priority. It applies to the users whose role is for a tag.
Administrators of the cluster can exceed it.

Disks count with their full size, and once more for each checkpoint.`,
		"  clusterctl quota set web --memory 64GiB --cpus 32 --disk 2TiB --priority medium\n  clusterctl quota list",
		&cmdQuotaSet{app: a}, &cmdQuotaList{a}, &cmdQuotaRemove{a})
}

type cmdQuotaSet struct {
	app                          *kit.App
	memory, cpus, disk, priority string
}

// noLimit is the value that removes one limit of a quota.
const noLimit = "unlimited"

func (c *cmdQuotaSet) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set TAG", Short: "Create or change the quota of a tag", Args: cobra.ExactArgs(1),
		Long: `Changes the limits that you name and keeps the others. No VM is changed: if the VMs take more
already, their users cannot add to that.`,
		Example:           "  clusterctl quota set web --memory 64GiB --cpus 32\n  clusterctl quota set web --cpus unlimited",
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	f := cmd.Flags()
	f.StringVar(&c.memory, "memory", "", "total `size` of memory, or unlimited")
	f.StringVar(&c.cpus, "cpus", "", "total `number` of vCPUs, or unlimited")
	f.StringVar(&c.disk, "disk", "", "total `size` of disks, or unlimited")
	f.StringVar(&c.priority, "priority", "", "highest `priority`: high, medium, low or no-auto-start")
	for _, flag := range []string{"memory", "cpus", "disk"} {
		kit.CompleteFlag(cmd, flag, cobra.NoFileCompletions)
	}
	kit.CompleteFlag(cmd, "priority",
		cobra.FixedCompletions([]string{"high", "medium", "low", "no-auto-start"}, cobra.ShellCompDirectiveNoFileComp))
	cmd.RunE = c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
		request, err := c.request(args[0], cmd.Flags().Changed)
		if err != nil {
			return err
		}
		res, err := cl.Quotas.QuotaSet(ctx, connect.NewRequest(request))
		if err != nil {
			return err
		}
		if c.app.WantsJSON() {
			return c.app.PrintJSON(kit.MessageJSON(res.Msg))
		}
		printQuotas(c.app, res.Msg)
		return nil
	})
	return cmd
}

func (c *cmdQuotaSet) request(tag string, given func(flag string) bool) (*apipb.QuotaSetRequest, error) {
	r := &apipb.QuotaSetRequest{Tag: tag}
	mebibytes := func(text string) (int64, error) {
		bytes, err := quantity.Size(text, quantity.Memory)
		return bytes >> 20, err
	}
	for _, limit := range []struct {
		flag, text string
		into       **int64
		parse      func(string) (int64, error)
	}{
		{"memory", c.memory, &r.MemoryMib, mebibytes},
		{"cpus", c.cpus, &r.Cpus, parseCPUs},
		{"disk", c.disk, &r.Disk, func(text string) (int64, error) { return quantity.Size(text, quantity.Disk) }},
	} {
		if !given(limit.flag) {
			continue
		}
		*limit.into = new(int64)
		if strings.EqualFold(strings.TrimSpace(limit.text), noLimit) {
			continue
		}
		value, err := limit.parse(limit.text)
		if err != nil {
			return nil, kit.UsageError("--%s: %v", limit.flag, err)
		}
		if value <= 0 {
			return nil, kit.UsageError("--%s %q would allow no VM: name a larger limit, or %s", limit.flag, limit.text, noLimit)
		}
		*limit.into = &value
	}
	if given("priority") {
		r.Priority = &c.priority
	}
	if r.MemoryMib == nil && r.Cpus == nil && r.Disk == nil && r.Priority == nil {
		return nil, kit.UsageError("name a limit, as in --memory 64GiB")
	}
	return r, nil
}

func parseCPUs(text string) (int64, error) {
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 32)
	if err != nil {
		return 0, fmt.Errorf("%q is not a number of vCPUs: write it as in 32", text)
	}
	return n, nil
}

type cmdQuotaList struct{ app *kit.App }

func (c *cmdQuotaList) Command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the quotas, and how much of each is in use", Args: cobra.NoArgs,
		Long:    "Lists the quotas with their usage. A user whose role is for some tags sees only their quotas.",
		Example: "  clusterctl quota list",
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, _ []string) error {
			res, err := cl.Quotas.QuotaList(ctx, connect.NewRequest(&apipb.QuotaListRequest{}))
			if err != nil {
				return err
			}
			if c.app.WantsJSON() {
				return c.app.PrintJSON(kit.Map(res.Msg.Quotas, kit.MessageJSON))
			}
			printQuotas(c.app, res.Msg.Quotas...)
			return nil
		}),
	}
}

func printQuotas(a *kit.App, all ...*apipb.QuotaInfo) {
	mib := func(n int64) string { return kit.FormatSize(n << 20) }
	count := func(n int64) string { return strconv.FormatInt(n, 10) }
	g := kit.Grid{Head: table.Row{"Tag", "VMs", "Memory", "vCPUs", "Disk space", "Highest priority"}}
	for _, q := range all {
		g.Rows = append(g.Rows, kit.Row(q.Tag, q.Vms, usedOf(q.UsedMemoryMib, q.MemoryMib, mib), usedOf(q.UsedCpus, q.Cpus, count),
			usedOf(q.UsedDisk, q.Disk, kit.FormatSize), q.Priority))
	}
	a.PrintGrid(g)
}

func usedOf(used, limit int64, text func(int64) string) string {
	switch {
	case limit == 0:
		return text(used) + ", " + noLimit
	case used > limit:
		return text(used) + " of " + text(limit) + ", exceeded"
	}
	return text(used) + " of " + text(limit)
}

type cmdQuotaRemove struct{ app *kit.App }

func (c *cmdQuotaRemove) Command() *cobra.Command {
	return &cobra.Command{
		Use: "remove TAG", Short: "Remove the quota of a tag", Args: cobra.ExactArgs(1),
		Long:              "Removes all limits of a tag. No VM is changed.",
		Example:           "  clusterctl quota remove web",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
			if _, err := cl.Quotas.QuotaRemove(ctx, connect.NewRequest(&apipb.QuotaRemoveRequest{Tag: args[0]})); err != nil {
				return err
			}
			if c.app.WantsJSON() {
				return c.app.PrintJSON(map[string]string{"removed": args[0]})
			}
			c.app.Printf("The quota of the tag %s was removed.\n", kit.Sanitize(args[0]))
			return nil
		}),
	}
}
