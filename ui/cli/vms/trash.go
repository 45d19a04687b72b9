package vms

import (
	"bufio"
	"context"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/input/quantity"
	"quorate/internal/shell"
	"quorate/ui/cli/kit"
)

// TrashCommand returns `clusterctl trash`, which groups the commands for the trash of the volumes.
func TrashCommand(a *kit.App) *cobra.Command {
	return kit.Noun("trash", "Undo the deletion of a VM or disk, a restore or a revert",
		`Each volume has a trash. It receives the data that vm delete, vm disk remove --delete, backup
restore --replace and checkpoint revert discard, and keeps it for seven days. When the volume is
short of space, the oldest entries are deleted earlier.`,
		"  clusterctl trash list\n  clusterctl trash restore vWS08-SQL01",
		&cmdTrashList{app: a}, &cmdTrashRestore{app: a}, &cmdTrashEmpty{app: a}, &cmdTrashSet{app: a})
}

// trashContent describes the contents of a trash entry.
func trashContent(e *apipb.TrashEntry) string {
	switch e.Kind {
	case "deleted":
		return "deleted VM"
	case "replaced":
		return "VM before a restore"
	case "disk":
		return "disk " + e.Disk
	case "reverted":
		return "state before a revert, based on " + e.Checkpoint
	}
	return e.Kind
}

func printTrashEntries(a *kit.App, entries []*apipb.TrashEntry) {
	g := kit.Grid{Head: table.Row{"ID", "Machine", "Content", "Volume", "Size", "Discarded", "Expires"}}
	for _, e := range entries {
		g.Rows = append(g.Rows,
			kit.Row(e.Id, e.Machine, trashContent(e), e.Volume, kit.FormatSize(e.Bytes), a.FormatMinute(e.AtMs), a.FormatMinute(e.ExpiresMs)))
	}
	a.PrintGrid(g)
}

// completeTrashEntries completes the IDs of entries.
func completeTrashEntries(a *kit.App) cobra.CompletionFunc {
	const only = cobra.ShellCompDirectiveNoFileComp
	return a.CompleteFromCluster(only, only|cobra.ShellCompDirectiveError, func(ctx context.Context, c *client.Client) ([]string, error) {
		res, err := c.Cluster.TrashList(ctx, connect.NewRequest(&apipb.TrashListRequest{}))
		if err != nil {
			return nil, err
		}
		return kit.Map(res.Msg.Entries, (*apipb.TrashEntry).GetId), nil
	})
}

func addTrashVolumeFlag(a *kit.App, cmd *cobra.Command, volume *string) {
	cmd.Flags().StringVar(volume, "volume", "", "only the trash of this `volume` (default: all)")
	kit.CompleteFlag(cmd, "volume", a.CompleteFromStatus(kit.VolumeNames))
}

type cmdTrashList struct {
	app *kit.App
	req apipb.TrashListRequest
}

func (c *cmdTrashList) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List what can be restored from the trash", Args: cobra.NoArgs,
		Long:    "Lists the entries of the trash, the oldest first. A volume that is short of space deletes them in that order.",
		Example: "  clusterctl trash list\n  clusterctl trash list --volume Volume1",
		RunE:    c.app.SingleRequest(c.run),
	}
	addTrashVolumeFlag(c.app, cmd, &c.req.Volume)
	return cmd
}

func (c *cmdTrashList) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Cluster.TrashList(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	for _, text := range res.Msg.Unreadable {
		c.app.PrintError("the list is incomplete: " + text)
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.Map(res.Msg.Entries, kit.MessageJSON))
	}
	printTrashEntries(c.app, res.Msg.Entries)
	printKeep(c.app, res.Msg.KeepMs)
	return nil
}

func printKeep(a *kit.App, keepMS int64) {
	if keepMS == 0 {
		a.Printf("The trash is off: discarded data is deleted immediately.\n")
	} else {
		a.Printf("The trash keeps its entries for %s.\n", kit.TrashKeepText(keepMS))
	}
}

type cmdTrashRestore struct {
	app *kit.App
	req apipb.TrashRestoreRequest
	yes bool
}

func (c *cmdTrashRestore) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "restore ID|MACHINE", Short: "Restore an entry of the trash", Args: cobra.ExactArgs(1),
		Long: `Restores a trash entry, named by its ID, or by its VM if the VM has only one entry.

A deleted VM is off afterwards, and gets its checkpoints, policy and rules back. A disk is added
to its VM again. A VM that was replaced by a restore takes the place of the restored VM, which
must be off. The state before a revert replaces the current state: the VM is powered off, and
boots again if it was running. Replaced data goes to the trash, after you have typed the VM's
name.`,
		Example:           "  clusterctl trash restore vWS08-SQL01\n  clusterctl trash restore 5f0c21ab --as SQL01-old",
		ValidArgsFunction: kit.FirstArgOnly(completeTrashEntries(c.app)),
		RunE:              c.app.LongRunning(c.run),
	}
	f := cmd.Flags()
	f.StringVar(&c.req.NewName, "as", "", "`name` for the VM; it gets a new UUID and MAC addresses if another VM uses the old ones")
	f.BoolVar(&c.req.Replace, "replace", false, "move an existing VM with that name to the trash")
	f.BoolVar(&c.req.Incomplete, "incomplete", false, "restore a VM although its disks on other volumes have left the trash")
	f.BoolVar(&c.yes, "yes", false, "do not ask before something is replaced")
	c.app.AddPlaceFlag(cmd, &c.req.Place, kit.OwnerOnHelp)
	addTrashVolumeFlag(c.app, cmd, &c.req.Volume)
	kit.CompleteFlag(cmd, "as", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdTrashRestore) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Entry = args[0]
	if !c.yes {
		if err := c.confirm(ctx, cl); err != nil {
			return err
		}
	}
	res, err := cl.Cluster.TrashRestore(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	m := res.Msg
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(m))
	}
	c.app.Printf("Restored from the trash: %s (%s).\n", kit.Sanitize(m.Name), kit.Sanitize(trashContent(m.Entry)))
	if m.NewIdentity {
		c.app.Printf("The VM has a new UUID and new MAC addresses, because another VM uses its old ones.\n")
	}
	for _, text := range m.Warnings {
		c.app.Printf("Warning: %s\n", kit.Sanitize(text))
	}
	c.app.PrintUndo(m.Trash)
	if kind := m.Entry.GetKind(); len(m.Warnings) == 0 && (kind == "deleted" || kind == "replaced") {
		c.app.Printf("The VM is off. See it with: clusterctl vm show %s\n", kit.Sanitize(shell.Quote(m.Name)))
	}
	return nil
}

// confirm prompts before data is replaced, and pins the request to the entry that was shown.
func (c *cmdTrashRestore) confirm(ctx context.Context, cl *client.Client) error {
	c.req.Check = true
	res, err := cl.Cluster.TrashRestore(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	plan, e := res.Msg, res.Msg.Entry
	c.req.Check = false
	c.req.Entry = e.GetId()
	c.req.Volume = e.GetVolume()
	if !plan.Replaces {
		return nil
	}
	text := fmt.Sprintf("%s will be restored to %s. ", kit.Sanitize(plan.Name), c.app.FormatMinute(e.GetAtMs()))
	if e.GetKind() == "reverted" {
		text += "If it runs, its power is cut. "
	}
	if plan.NotKept != "" {
		return c.app.ConfirmVMName(plan.Name, text+"Its present state is lost: "+kit.Sanitize(plan.NotKept)+".\n")
	}
	return c.app.ConfirmVMName(plan.Name, text+"Its present state goes to the trash.\n")
}

type cmdTrashEmpty struct {
	app *kit.App
	req apipb.TrashEmptyRequest
	yes bool
}

func (c *cmdTrashEmpty) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "empty [ID...]", Short: "Delete trash entries permanently", Args: cobra.ArbitraryArgs,
		Long: `Deletes all trash entries, or the named ones. Only root on a node can do this. It is not needed to
free space: the trash shrinks automatically when a volume fills up.`,
		Example:           "  clusterctl trash empty\n  clusterctl trash empty 5f0c21ab --yes",
		ValidArgsFunction: completeTrashEntries(c.app),
		RunE:              c.app.LongRunning(c.run),
	}
	addTrashVolumeFlag(c.app, cmd, &c.req.Volume)
	cmd.Flags().BoolVar(&c.yes, "yes", false, "do not ask for confirmation")
	return cmd
}

func (c *cmdTrashEmpty) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Entries = args
	if !c.yes {
		if err := c.confirm(ctx, cl); err != nil {
			return err
		}
	}
	res, err := cl.Cluster.TrashEmpty(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(res.Msg))
	}
	var bytes int64
	for _, e := range res.Msg.Deleted {
		bytes += e.Bytes
	}
	c.app.Printf("Entries deleted permanently: %d, with %s.\n", len(res.Msg.Deleted), kit.FormatSize(bytes))
	return nil
}

// confirm prompts before entries are deleted, and pins the request to the entries that were shown.
func (c *cmdTrashEmpty) confirm(ctx context.Context, cl *client.Client) error {
	if c.app.WantsJSON() {
		return kit.UsageError("nothing was typed, so nothing was deleted: in scripts, use --yes")
	}
	res, err := cl.Cluster.TrashList(ctx, connect.NewRequest(&apipb.TrashListRequest{Volume: c.req.Volume}))
	if err != nil {
		return err
	}
	shown := slices.DeleteFunc(res.Msg.Entries, func(e *apipb.TrashEntry) bool {
		return len(c.req.Entries) > 0 && !slices.ContainsFunc(c.req.Entries, func(id string) bool { return strings.EqualFold(id, e.Id) })
	})
	if len(shown) == 0 {
		return nil
	}
	printTrashEntries(c.app, shown)
	c.app.Printf("These entries will be deleted permanently. Type yes to continue: ")
	if line, _ := bufio.NewReader(c.app.In).ReadString('\n'); !strings.EqualFold(strings.TrimSpace(line), "yes") {
		return kit.UsageError("the deletion was not confirmed, so nothing was deleted: in scripts, use --yes")
	}
	if len(c.req.Entries) == 0 {
		c.req.Entries = kit.Map(shown, (*apipb.TrashEntry).GetId)
	}
	return nil
}

type cmdTrashSet struct {
	app  *kit.App
	keep string
}

func (c *cmdTrashSet) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set --keep TIME", Short: "Set how long the trash keeps its entries", Args: cobra.NoArgs,
		Long: `Sets how long the trash of every volume keeps an entry. The time also applies to the entries that it has
now, so only root on a node can shorten it.`,
		Example: "  clusterctl trash set --keep 30d\n  clusterctl trash set --keep off",
		RunE:    c.app.SingleRequest(c.run),
	}
	cmd.Flags().StringVar(&c.keep, "keep", "", "`time`, as in 12h or 30d; off; or default: 7d")
	_ = cmd.MarkFlagRequired("keep") // the flag exists
	kit.CompleteFlag(cmd, "keep", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdTrashSet) run(ctx context.Context, cl *client.Client, _ []string) error {
	req := &apipb.TrashSetRequest{}
	switch strings.ToLower(strings.TrimSpace(c.keep)) {
	case "default":
	case "off":
		req.KeepMs = new(int64(0))
	default:
		keep, err := quantity.Time(c.keep)
		if err != nil {
			return kit.UsageError("--keep: %v", err)
		}
		req.KeepMs = new(keep.Milliseconds())
	}
	res, err := cl.Cluster.TrashSet(ctx, connect.NewRequest(req))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(res.Msg))
	}
	printKeep(c.app, res.Msg.KeepMs)
	return nil
}
