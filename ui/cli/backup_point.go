package cli

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/bounded"
	"quorate/internal/input/edited"
	"quorate/internal/shell"
)

type cmdBackupList struct {
	app *app
	req apipb.BackupListRequest
}

func (c *cmdBackupList) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list [MACHINE]", Short: "List the restore points in the backup targets", Args: cobra.MaximumNArgs(1),
		Long: `Lists the restore points, including those of VMs that are not in the cluster. The Guest column
shows the consistency: frozen (the guest agent flushed the file systems), crash (as after a power
failure) or off. The command fails if a target, or the index of a listed restore point, cannot be
read.`,
		Example:           "  clusterctl backup list vWS08-SQL01",
		ValidArgsFunction: firstArgOnly(c.app.names(machineNames)),
		RunE:              c.app.once(c.run),
	}
	c.app.targetFlag(cmd, &c.req.Target, "all")
	return cmd
}

func (c *cmdBackupList) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Machine = cmp.Or(args...)
	res, err := cl.Cluster.BackupList(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		err = c.app.printJSON(each(res.Msg.Points, message))
	} else {
		g := grid{head: table.Row{"Machine", "Point", "Target", "Time", "Kind", "Stored", "Guest", "Verified", "Notes"}}
		for _, p := range res.Msg.Points {
			verified := c.app.minute(p.VerifiedMs)
			if p.Damage != "" {
				verified = "damaged"
			}
			g.rows = append(g.rows,
				row(p.Machine, p.Id, p.Target, c.app.minute(p.AtMs), pointKind(p.Full), formatSize(p.Stored), p.Consistency, verified, c.notes(p)))
		}
		c.app.grid(g)
	}
	if err == nil && len(res.Msg.Faults) > 0 {
		return &statusError{client.ExitFailed, clean(strings.Join(res.Msg.Faults, "; "))}
	}
	return err
}

func (c *cmdBackupList) notes(p *apipb.BackupPointInfo) string {
	var notes []string
	if p.Namesake {
		notes = append(notes, "another VM with this name")
	}
	if p.Cluster != "" {
		notes = append(notes, "by another cluster: "+p.Cluster)
	}
	if p.Schedule != "" {
		notes = append(notes, "schedule "+p.Schedule)
	}
	if p.Encrypted {
		notes = append(notes, "encrypted")
	}
	if p.HeldUntilMs > c.app.now().UnixMilli() {
		notes = append(notes, "held until "+c.app.minute(p.HeldUntilMs))
	}
	if p.Warning != "" {
		notes = append(notes, shortenReason(p.Warning))
	}
	return list(notes)
}

// pointChoice holds the flags that accompany the argument MACHINE[@POINT].
type pointChoice struct{ target, keyFile string }

func (p *pointChoice) add(a *app, cmd *cobra.Command) {
	a.targetFlag(cmd, &p.target, "any")
	cmd.Flags().StringVar(&p.keyFile, "key-file", "", "`file` with the private key of an encrypted restore point")
	cmd.ValidArgsFunction = firstArgOnly(a.names(machineNames))
}

func (p *pointChoice) of(arg string) *apipb.BackupChoice {
	if at := strings.LastIndex(arg, "@"); at > 0 {
		return &apipb.BackupChoice{Machine: arg[:at], Point: arg[at+1:], Target: p.target}
	}
	return &apipb.BackupChoice{Machine: arg, Target: p.target}
}

func (p *pointChoice) key() (string, error) {
	if p.keyFile == "" {
		return "", nil
	}
	text, err := bounded.ReadFile(p.keyFile, bounded.Settings)
	return strings.ToValidUTF8(string(edited.Text(text)), ""), err
}

func pointName(p *apipb.BackupPointInfo) string { return clean(p.GetMachine() + "@" + p.GetId()) }

// lastUpdate shows the progress of a verification or restore and returns the final update.
func (a *app) lastUpdate(stream *connect.ServerStreamForClient[apipb.BackupUpdate], err error) (*apipb.BackupUpdate, error) {
	if err != nil {
		return nil, err
	}
	defer func() { _ = stream.Close() }()
	line, left := a.live(a.out), copyForecast{}
	defer line.clear()
	for stream.Receive() {
		switch u := stream.Msg(); {
		case u.Done:
			return u, nil
		case a.asJSON():
		case u.Started:
			line.clear()
			a.printf("%s runs. The copy of its disks continues if you interrupt this command.\n", clean(u.Name))
		case u.Warning != "":
			line.update("waiting", "waiting    "+clean(u.Warning))
		case u.Total > 0:
			line.update(u.Phase, fmt.Sprintf("%-9s  %s of %s%s", u.Phase, formatSize(u.Read), formatSize(u.Total), left.after(a.now(), u)))
		default:
			line.update(u.Phase, u.Phase)
		}
	}
	return nil, cmp.Or(stream.Err(), checkComplete(false))
}

// copyForecast estimates the rest of a copy from its speed since the first update.
type copyForecast struct {
	began time.Time
	read  int64
}

func (f *copyForecast) after(now time.Time, u *apipb.BackupUpdate) string {
	if f.began.IsZero() {
		f.began, f.read = now, u.Read
	}
	if u.Read <= f.read || u.Read >= u.Total || !now.After(f.began) {
		return ""
	}
	left := time.Duration(float64(now.Sub(f.began)) * float64(u.Total-u.Read) / float64(u.Read-f.read))
	return fmt.Sprintf(", about %v left", left.Round(time.Second))
}

type cmdBackupVerify struct {
	app   *app
	point pointChoice
	req   apipb.BackupVerifyRequest
	limit time.Duration
}

func (c *cmdBackupVerify) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "verify MACHINE[@POINT]", Short: "Check that a restore point can be restored", Args: cobra.ExactArgs(1),
		Long: `Reads all data of a restore point (by default the latest) and verifies its checksums.

With --boot, the VM is also restored to a scratch directory on a volume and started without
networking, until its guest agent responds or an expected text appears on its serial console.
Until the command ends, this uses the VM's disk space on the volume and its memory on this node.`,
		Example: "  clusterctl backup verify vWS08-SQL01\n  clusterctl backup verify vWS08-SQL01 --boot --expect login:",
		RunE:    c.app.long(c.run),
	}
	c.point.add(c.app, cmd)
	f := cmd.Flags()
	f.BoolVar(&c.req.Boot, "boot", false, "also boot the restore point, without networking")
	f.StringVar(&c.req.ConsoleText, "expect", "", "`text` on the serial console that indicates a successful boot (default: "+
		"the guest agent responds)")
	f.DurationVar(&c.limit, "boot-timeout", 0, "`time` limit for the boot (default 5m)")
	f.StringVar(&c.req.Volume, "to", "", "`volume` for the scratch directory (default: the VM's volume)")
	complete(cmd, "expect", cobra.NoFileCompletions)
	complete(cmd, "to", c.app.names(volumeNames))
	return cmd
}

func (c *cmdBackupVerify) run(ctx context.Context, cl *client.Client, args []string) (err error) {
	if !c.req.Boot && (c.req.ConsoleText != "" || c.limit != 0 || c.req.Volume != "") {
		return usage("--expect, --boot-timeout and --to require --boot")
	}
	c.req.Point, c.req.BootMs = c.point.of(args[0]), c.limit.Milliseconds()
	if c.req.Key, err = c.point.key(); err != nil {
		return err
	}
	end, err := c.app.lastUpdate(cl.Cluster.BackupVerify(ctx, connect.NewRequest(&c.req)))
	switch {
	case err != nil:
		return err
	case c.app.asJSON():
		return c.app.printJSON(joined{message(end.Point), map[string]bool{"booted": c.req.Boot}})
	case c.req.Boot:
		c.app.printf("%s is intact and boots.\n", pointName(end.Point))
	default:
		c.app.printf("%s is intact.\n", pointName(end.Point))
	}
	return nil
}

type cmdBackupRestore struct {
	app               *app
	point             pointChoice
	req               apipb.BackupRestoreRequest
	early             apipb.EarlyStart
	yes, files, start bool
}

func (c *cmdBackupRestore) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "restore MACHINE[@POINT]", Short: "Restore a VM or single files from a restore point", Args: cobra.ExactArgs(1),
		Long: `Creates a highly available VM from a restore point, by default the latest. The VM is off
afterwards. The cluster needs only the backup target for this. Interrupting the command leaves
everything unchanged.

With --start, the VM runs within seconds, and its disks are copied meanwhile. That copy continues
if the command is interrupted.

With --as, the VM gets a new UUID and new MAC addresses. It still has the host name and the static
addresses of the original: to run both, add --disconnected, or --network with an isolated network.

With --replace, an existing VM that is off gets the disks and settings of the restore point; its
current disks and settings go to the volume's trash when the restore is complete.

With --disk, only that disk is restored, to the existing VM or the one that --as names, which must
be off. It is added, or with --replace takes the place of the disk with that name.

With --files, no VM is created: the disks of the restore point appear as read-only files in a
directory until you press Ctrl-C, and can be mounted. Run this as root on a computer that can
access the target's directory. Without root, use backup attach.`,
		Example: `  clusterctl backup restore vWS08-SQL01 --as SQL01-yesterday --to Volume2
  clusterctl backup restore vWS08-SQL01@20261224-220004-17 --replace
  clusterctl backup restore vWS08-SQL01 --disk disk1.raw --replace
  clusterctl backup restore vWS08-SQL01 --files`,
		RunE: c.app.long(c.run),
	}
	c.point.add(c.app, cmd)
	f := cmd.Flags()
	f.StringVar(&c.req.NewName, "as", "", "`name` of the restored VM (default: the original name)")
	f.StringVar(&c.req.Volume, "to", "", "`volume` for the VM (default: the VM's volume, or the only one)")
	f.BoolVar(&c.req.KeepIdentity, "keep-identity", false, "with --as: keep the UUID and MAC addresses")
	f.BoolVar(&c.req.Replace, "replace", false, "replace the existing VM with that name")
	f.BoolVar(&c.yes, "yes", false, "do not ask before replacing a VM")
	f.BoolVar(&c.start, "start", false, "start the VM at once, and copy its disks while it runs")
	addEarlyStartFlags(cmd, &c.early)
	c.app.addPlaceFlag(cmd, &c.req.Place, ownerOnHelp)
	f.BoolVar(&c.req.Disconnected, "disconnected", false, "disconnect the NICs, so that a copy can run beside its original")
	f.StringVar(&c.req.Network, "network", "", "connect all NICs to this `network` instead of their own")
	cmd.MarkFlagsMutuallyExclusive("disconnected", "network")
	complete(cmd, "network", c.app.names(vnetNames))
	f.BoolVar(&c.files, "files", false, "expose the restore point's disks in a directory instead")
	f.StringVar(&c.req.Disk, "disk", "", "restore only this `disk`, to a VM that exists")
	complete(cmd, "disk", cobra.NoFileCompletions)
	complete(cmd, "as", cobra.NoFileCompletions)
	complete(cmd, "to", c.app.names(volumeNames))
	return cmd
}

func (c *cmdBackupRestore) run(ctx context.Context, cl *client.Client, args []string) (err error) {
	if c.start {
		c.req.Start = &c.early
	} else if c.early.NoWait || c.early.Bandwidth != 0 {
		return usage("--no-wait and --bandwidth are for a VM that runs during its restore: add --start")
	}
	if c.files && (c.req.NewName != "" || c.req.Volume != "" || c.req.Replace || c.req.KeepIdentity || c.start || c.req.Disk != "") {
		return usage("--files does not create a VM: leave out --as, --to, --replace, --keep-identity, --disk and --start")
	} else if c.files && (c.isolates() || c.req.Place != nil) {
		return usage("--files does not create a VM: leave out --disconnected, --network and --on")
	} else if c.files {
		return c.app.showDisks(ctx, cl, &c.point, args[0])
	}
	c.req.Point = c.point.of(args[0])
	if c.req.Key, err = c.point.key(); err != nil {
		return err
	}
	if err := c.checkFirst(ctx, cl); err != nil {
		return err
	}
	if c.req.Replace && !c.yes {
		if err := c.confirm(ctx, cl); err != nil {
			return err
		}
	}
	end, err := c.app.lastUpdate(cl.Cluster.BackupRestore(ctx, connect.NewRequest(&c.req)))
	if err != nil {
		return err
	}
	if !c.start { // otherwise checkFirst has warned
		c.warnOfTwin(end)
	}
	c.app.warnOfOvercommit(end.Overcommit)
	if c.app.asJSON() {
		return c.app.printJSON(message(end))
	}
	c.app.printf("%s is on %s as it was at %s (%s).\n", restoredName(end), clean(end.Volume), c.app.minute(end.Point.GetAtMs()),
		pointName(end.Point))
	c.app.printUndo(end.Trash)
	if len(end.EmptyDisks) > 0 {
		c.app.printf("These disks were left out of the backup, and are empty: %s.\n", clean(list(end.EmptyDisks)))
	}
	if len(end.DroppedDisks) > 0 {
		c.app.printf("The VM no longer has these disks: %s.\n", clean(list(end.DroppedDisks)))
	}
	switch {
	case end.Warning != "":
		c.app.printf("Warning: %s\n", clean(end.Warning))
	case end.Started && c.early.NoWait:
		c.app.printf("It runs, and its disks are being copied: see `clusterctl task list`.\n")
	case end.Started:
		c.app.printf("It runs, and its disks are copied.\n")
	default:
		c.app.printf("Start it with: clusterctl vm start %s\n", clean(shell.Quote(end.Name)))
	}
	return nil
}

func restoredName(u *apipb.BackupUpdate) string {
	if u.Disk != "" {
		return clean("The disk " + u.Disk + " of " + u.Name)
	}
	return clean(u.Name)
}

func (c *cmdBackupRestore) isolates() bool { return c.req.Disconnected || c.req.Network != "" }

// checkFirst refuses flags that a node of an earlier version would ignore, with harm: it would restore the whole VM instead of a disk,
// or connect a copy. It also warns of a connected copy while the user can still interrupt its start.
func (c *cmdBackupRestore) checkFirst(ctx context.Context, cl *client.Client) error {
	startsCopy := c.start && c.req.NewName != ""
	if c.req.Disk == "" && !c.isolates() && !startsCopy {
		return nil
	}
	check := proto.CloneOf(&c.req)
	check.Check = true
	plan, err := c.app.lastUpdate(cl.Cluster.BackupRestore(ctx, connect.NewRequest(check)))
	switch {
	case err != nil:
		return err
	case c.req.Disk != "" && plan.Disk == "":
		return &statusError{client.ExitRefused, "the node has an earlier version, which lacks --disk: upgrade it"}
	case c.isolates() && !plan.Isolated:
		return &statusError{client.ExitRefused, "the node has an earlier version, which lacks --disconnected and --network: upgrade it"}
	case startsCopy:
		c.warnOfTwin(plan)
	}
	return nil
}

func (c *cmdBackupRestore) warnOfTwin(u *apipb.BackupUpdate) {
	if u.Twin != "" {
		c.app.warn("%s has the host name and the static addresses of %s, on the same networks. If both must run, "+
			"restore with --disconnected, or see `clusterctl vm nic`.", u.Name, u.Twin)
	}
}

// confirm prompts before a VM is replaced, and pins the request to the restore point that was shown.
func (c *cmdBackupRestore) confirm(ctx context.Context, cl *client.Client) error {
	c.req.Check = true
	plan, err := c.app.lastUpdate(cl.Cluster.BackupRestore(ctx, connect.NewRequest(&c.req)))
	if err != nil {
		return err
	}
	c.req.Check = false
	c.req.Replace = plan.Replaces
	c.req.Point.Point = plan.Point.GetId()
	c.req.Point.Target = plan.Point.GetTarget()
	if !plan.Replaces {
		return nil
	}
	if c.app.asJSON() {
		return usage("nothing was typed, so nothing was replaced: in scripts, use --yes")
	}
	c.app.printf("%s will be restored to %s (%s). All data written since then will be deleted.\n",
		restoredName(plan), c.app.minute(plan.Point.GetAtMs()), pointName(plan.Point))
	if len(plan.EmptyDisks) > 0 {
		c.app.printf("These disks were left out of the backup, and will be empty: %s. To keep them, restore the others with --disk.\n",
			clean(list(plan.EmptyDisks)))
	}
	if len(plan.DroppedDisks) > 0 {
		c.app.printf("The VM will lose these disks, which are not in the restore point: %s.\n", clean(list(plan.DroppedDisks)))
	}
	if plan.TrashKeepMs > 0 {
		c.app.printf("%s", trashPromise(plan.TrashKeepMs))
	}
	c.app.printf("Type the VM's name to continue: ")
	if line, _ := bufio.NewReader(c.app.in).ReadString('\n'); !strings.EqualFold(strings.TrimSpace(line), plan.Name) {
		return usage("the name does not match, so nothing was replaced: in scripts, use --yes")
	}
	return nil
}

type cmdBackupRemove struct {
	app   *app
	point pointChoice
}

func (c *cmdBackupRemove) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "remove MACHINE@POINT", Short: "Remove a restore point", Args: cobra.ExactArgs(1),
		Long: `Removes a restore point from its target. Data that later restore points depend on is merged into
them first.`,
		Example:           "  clusterctl backup remove vWS08-SQL01@20261224-220004-17",
		ValidArgsFunction: firstArgOnly(c.app.names(machineNames)),
		RunE: c.app.long(func(ctx context.Context, cl *client.Client, args []string) error {
			res, err := cl.Cluster.BackupRemove(ctx, connect.NewRequest(&apipb.BackupRemoveRequest{Point: c.point.of(args[0])}))
			if err != nil {
				return err
			}
			if c.app.asJSON() {
				return c.app.printJSON(message(res.Msg))
			}
			c.app.printf("%s was removed from %s.\n", pointName(res.Msg), clean(res.Msg.Target))
			if res.Msg.Retained != "" {
				c.app.printf("Not all of its space was freed: %s.\n", clean(res.Msg.Retained))
			}
			return nil
		}),
	}
	c.app.targetFlag(cmd, &c.point.target, "any")
	return cmd
}
