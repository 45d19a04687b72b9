package vms

import (
	"context"
	"strings"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

const (
	busHelp    = "bus of the disk: `virtio`, scsi or sata"
	backupHelp = "include the disk in backups and replicas; --backup=false leaves it out"
)

// nounVMDisk groups the commands for a VM's disks.
type nounVMDisk struct{ app *kit.App }

func (n nounVMDisk) Command() *cobra.Command {
	return kit.Noun("disk", "Add, enlarge, limit and remove a VM's disks",
		`Changes the disks of a VM. virtio and scsi disks are hot-plugged into and out of a running VM, and
sizes and limits change immediately. All other changes apply the next time the VM is stopped and
started, and so does the first disk that is added to a VM from an earlier version: the command
reports this.`,
		`  clusterctl vm disk list web1
  clusterctl vm disk add web1 --size 20GiB
  clusterctl vm disk grow web1 disk1.raw --size 40GiB`,
		&cmdVMDiskList{n.app}, &cmdVMDiskAdd{app: n.app}, &cmdVMDiskGrow{app: n.app}, &cmdVMDiskSet{app: n.app}, &cmdVMDiskMove{app: n.app},
		&cmdVMDiskRemove{app: n.app})
}

type cmdVMDiskList struct{ app *kit.App }

func (c *cmdVMDiskList) Command() *cobra.Command {
	return &cobra.Command{
		Use: "list NAME", Short: "List a VM's disks", Args: cobra.ExactArgs(1),
		Long:              "Lists the disks of a VM. The guest boots from the first one.",
		Example:           "  clusterctl vm disk list web1",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdVMDiskList) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Cluster.VmShow(ctx, connect.NewRequest(&apipb.VmShowRequest{Name: args[0]}))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.Map(res.Msg.Disks, kit.MessageJSON))
	}
	var rows []table.Row
	for _, d := range res.Msg.Disks {
		backup := "yes"
		if d.NoBackup {
			backup = "no"
		}
		rows = append(rows, kit.Row(d.Path, kit.FormatSize(d.Size), d.Bus, d.Format, limitsText(d), backup, waitOf(res.Msg, "disk "+d.Path)))
	}
	kit.PrintTable(c.app.Out, table.Row{"Disk", "Size", "Bus", "Format", "Limits", "Backed up", "At the next start"}, rows)
	printLeaving(c.app, res.Msg, "disk ")
	return nil
}

// waitOf describes the change to a device that takes effect at the VM's next start.
func waitOf(m *apipb.VmShowResponse, device string) string {
	for _, d := range m.Waits {
		if d.Setting == device && d.Now == "" {
			return "added"
		} else if d.Setting == device {
			return d.Next + " instead of " + d.Now
		}
	}
	return ""
}

// printLeaving lists removed devices that a running VM keeps until its next start.
func printLeaving(a *kit.App, m *apipb.VmShowResponse, kind string) {
	for _, d := range m.Waits {
		if device, is := strings.CutPrefix(d.Setting, kind); is && d.Next == "" {
			a.Printf("The running VM still has %s (%s) until it is stopped and started.\n", kit.Sanitize(device), kit.Sanitize(d.Now))
		}
	}
	if m.WaitsUnknown != "" {
		a.Printf("The devices of the running VM are unknown: %s\n", kit.Sanitize(m.WaitsUnknown))
	}
}

type cmdVMDiskAdd struct {
	app    *kit.App
	disk   apipb.VmDiskAdd
	size   kit.SizeValue
	limits diskLimitFlags
	backup bool
}

func (c *cmdVMDiskAdd) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "add NAME", Short: "Add a disk to a VM", Args: cobra.ExactArgs(1),
		Long: `Adds an empty disk of the given size, or a file that is already in the VM's directory. The command
prints the disk's name, and whether a running VM gets the disk immediately.`,
		Example: `  clusterctl vm disk add web1 --size 20GiB
  clusterctl vm disk add sql1 --size 500GiB --volume Volume2
  clusterctl vm disk add web1 --file data.qcow2 --bus scsi`,
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
	f := cmd.Flags()
	f.Var(&c.size, "size", "size of a new disk, as in 20GiB")
	f.StringVar(&c.disk.Path, "file", "", "existing `file` in the VM's directory to use unchanged")
	f.StringVar(&c.disk.Format, "format", "", "with --file: `raw` or qcow2 (default: by file name)")
	f.StringVar(&c.disk.Bus, "bus", "", busHelp+" (default: same as the first disk)")
	f.StringVar(&c.disk.Volume, "volume", "", "`volume` for a new disk (default: that of the VM's directory)")
	f.BoolVar(&c.backup, "backup", true, backupHelp)
	kit.CompleteFlag(cmd, "volume", c.app.CompleteFromStatus(kit.VolumeNames))
	cmd.MarkFlagsMutuallyExclusive("volume", "file")
	c.limits.add(cmd)
	cmd.MarkFlagsOneRequired("size", "file")
	cmd.MarkFlagsMutuallyExclusive("size", "file")
	kit.CompleteFlag(cmd, "bus", busWords)
	kit.CompleteFlag(cmd, "format", cobra.FixedCompletions([]string{"raw", "qcow2"}, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

var busWords = cobra.FixedCompletions([]string{"virtio", "scsi", "sata"}, cobra.ShellCompDirectiveNoFileComp)

func (c *cmdVMDiskAdd) run(ctx context.Context, cl *client.Client, args []string) error {
	if c.disk.Path == "" && c.size < 1<<20 {
		return kit.UsageError("--size %s is less than 1 MiB: add a unit, as in 20GiB", c.size.String())
	}
	c.disk.NoBackup = !c.backup
	c.disk.Size = int64(c.size)
	c.disk.MaxIops = c.limits.iops.orZero()
	c.disk.MaxThroughput = c.limits.throughput.orZero()
	return changeVM(ctx, c.app, cl, &apipb.VmChangeRequest{Name: args[0], Change: &apipb.VmChangeRequest_AddDisk{AddDisk: &c.disk}},
		"%[2]s was added to %[1]s.")
}

type cmdVMDiskGrow struct {
	app  *kit.App
	size kit.SizeValue
}

func (c *cmdVMDiskGrow) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "grow NAME DISK", Short: "Enlarge a VM's disk", Args: cobra.ExactArgs(2),
		Long: `Enlarges a disk. A disk never shrinks: a smaller size is refused. Afterwards, extend the partition
and the file system in the guest.`,
		Example:           "  clusterctl vm disk grow web1 disk0.raw --size 80GiB",
		ValidArgsFunction: completeDevices(c.app, diskPaths),
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
			grow := &apipb.VmDiskGrow{Disk: args[1], Size: int64(c.size)}
			return changeVM(ctx, c.app, cl, &apipb.VmChangeRequest{Name: args[0], Change: &apipb.VmChangeRequest_GrowDisk{GrowDisk: grow}},
				"The disk of %s was enlarged.")
		}),
	}
	cmd.Flags().Var(&c.size, "size", "new size of the disk, as in 80GiB")
	_ = cmd.MarkFlagRequired("size") // the flag exists
	return cmd
}

type cmdVMDiskSet struct {
	app    *kit.App
	bus    string
	backup bool
	limits diskLimitFlags
}

func (c *cmdVMDiskSet) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set NAME DISK", Short: "Change the limits or the bus of a disk, or leave it out of backups", Args: cobra.ExactArgs(2),
		Long: `Limits the guest's reads and writes on a disk, immediately. The disk stays within both limits.
Backups, merges and storage moves are not limited.

--backup=false leaves the disk's data out of backups and replicas. A VM that is restored or failed
over to another site gets an empty disk in its place.

--bus changes the bus of a disk, from the VM's next start. The guest needs a driver for the bus. For
Windows on a sata disk: add a small virtio disk, install its driver from the virtio-win ISO image,
and then change the bus of the other disks.`,
		Example: `  clusterctl vm disk set web1 disk0.raw --max-iops 500 --max-throughput 100MiB/s
  clusterctl vm disk set web1 disk0.raw --max-iops none
  clusterctl vm disk set sql1 disk2.raw --backup=false
  clusterctl vm disk set win1 disk0.raw --bus virtio`,
		ValidArgsFunction: completeDevices(c.app, diskPaths),
	}
	cmd.RunE = c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
		set := &apipb.VmDiskSet{Disk: args[1], Bus: c.bus, MaxIops: c.limits.iops.value, MaxThroughput: c.limits.throughput.value}
		if cmd.Flags().Changed("backup") {
			set.NoBackup = new(!c.backup)
		}
		return changeVM(ctx, c.app, cl, &apipb.VmChangeRequest{Name: args[0], Change: &apipb.VmChangeRequest_SetDisk{SetDisk: set}},
			"The disk of %s was changed.")
	})
	cmd.Flags().BoolVar(&c.backup, "backup", true, backupHelp)
	cmd.Flags().StringVar(&c.bus, "bus", "", busHelp)
	c.limits.add(cmd)
	cmd.MarkFlagsOneRequired("bus", "max-iops", "max-throughput", "backup")
	kit.CompleteFlag(cmd, "bus", busWords)
	return cmd
}

type cmdVMDiskRemove struct {
	app    *kit.App
	delete bool
}

func (c *cmdVMDiskRemove) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "remove NAME DISK", Short: "Remove a disk from a VM", Args: cobra.ExactArgs(2),
		Long: `Removes a disk from a VM. Its file stays where it is, unless you use --delete. Unmount
the disk in the guest first: many guests release a disk even while they still use it.`,
		Example: `  clusterctl vm disk remove web1 disk1.raw
  clusterctl vm disk remove web1 disk1.raw --delete`,
		ValidArgsFunction: completeDevices(c.app, diskPaths),
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
			remove, done := &apipb.VmDiskRemove{Disk: args[1], Delete: c.delete}, "The disk was removed from %s."
			if !c.delete {
				done = "The disk was removed from %s; its file was kept."
			}
			change := &apipb.VmChangeRequest{Name: args[0], Change: &apipb.VmChangeRequest_RemoveDisk{RemoveDisk: remove}}
			return changeVM(ctx, c.app, cl, change, done)
		}),
	}
	cmd.Flags().BoolVar(&c.delete, "delete", false, "move its file to the volume's trash")
	return cmd
}

func diskPaths(m *apipb.VmShowResponse) []string {
	return kit.Map(m.Disks, (*apipb.VmDiskInfo).GetPath)
}

// completeDevices completes a VM's name, and then one of its devices.
func completeDevices(a *kit.App, list func(*apipb.VmShowResponse) []string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
		const only = cobra.ShellCompDirectiveNoFileComp
		if len(args) != 1 {
			return kit.FirstArgOnly(a.CompleteFromStatus(kit.VMNames))(cmd, args, word)
		}
		return a.CompleteFromCluster(only, only|cobra.ShellCompDirectiveError, func(ctx context.Context, cl *client.Client) ([]string, error) {
			res, err := cl.Cluster.VmShow(ctx, connect.NewRequest(&apipb.VmShowRequest{Name: args[0]}))
			if err != nil {
				return nil, err
			}
			return list(res.Msg), nil
		})(cmd, args, word)
	}
}
