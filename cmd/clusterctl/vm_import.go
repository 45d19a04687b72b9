package main

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"strings"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/shell"
)

type cmdVMImport struct {
	app      *app
	req      apipb.VmImportRequest
	memory   size
	networks []string
	from     string
	// shown maps a path to the name that the user gave.
	shown func(path string) string
}

func (c *cmdVMImport) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "import FILE...", Short: "Import a VM from VMware, Hyper-V, VirtualBox or libvirt", Args: cobra.MinimumNArgs(1),
		Long: `Creates a VM on a shared volume from the files of another hypervisor: an appliance (OVA or OVF), a
VMX file, libvirt XML, or bare disks in any format that QEMU reads. The VM's other files must be
in the same directory as its description, or be named too. They are copied and not changed.

The VM keeps its memory, vCPUs, firmware, disks, NICs and MAC addresses, and gets virtio devices
only where it had them, so that it boots unmodified. Use --check to see what would be created, and
what cannot be imported. Power the VM off before you import it.

For each file, give the name of an uploaded image (see media list) or a path. Root on a node can
name any file on that node; from other computers only files below /ClusterStorage are allowed.
With --from, root on a node can import files from another computer over ssh. The disks are copied
only once.`,
		Example: `  clusterctl vm import web1.ova --check
  clusterctl vm import /srv/sql/sql.vmx --network "VM Network=br0"
  clusterctl vm import --from ssh://root@esxi1/vmfs/volumes/datastore1/sql sql.vmx
  clusterctl vm import win2022.vhdx --os windows --memory 8GiB --cpus 4 --network br0`,
		ValidArgsFunction: c.app.mediaNames(cobra.ShellCompDirectiveDefault),
		RunE:              c.app.long(c.run),
	}
	c.shown = func(path string) string { return path }
	f := cmd.Flags()
	f.BoolVar(&c.req.Check, "check", false, "only show what would be created, and what cannot be imported")
	f.StringVar(&c.req.Name, "name", "", "`name` of the VM (default: the original name)")
	f.StringVar(&c.req.Volume, "volume", "", "shared `volume` for the VM (default: the only one)")
	f.StringArrayVar(&c.networks, "network", nil,
		"virtual `network` or bridge for the NICs; \"VM Network=br0\" for those that were on \"VM Network\"; can be repeated")
	f.StringVar(&c.from,
		"from", "", "`directory` on another computer that contains the files, as in ssh://root@esxi1/vmfs/volumes/datastore1/sql")
	f.Var(memorySize{&c.memory}, "memory", "memory, as in 4GiB (default: unchanged)")
	f.Int32Var(&c.req.Cpus, "cpus", 0, "`number` of vCPUs (default: unchanged)")
	f.StringVar(&c.req.Firmware, "firmware", "", "`firmware`: bios or uefi (default: unchanged)")
	f.StringVar(&c.req.Os, "os", "", "operating `system` of the guest: linux, windows or other (default: unchanged)")
	complete(cmd, "name", cobra.NoFileCompletions)
	complete(cmd, "from", cobra.NoFileCompletions)
	complete(cmd, "volume", c.app.names(volumeNames))
	complete(cmd, "network", c.app.names(vnetNames))
	complete(cmd, "firmware", cobra.FixedCompletions(wordLists["firmware"].words, cobra.ShellCompDirectiveNoFileComp))
	complete(cmd, "os", cobra.FixedCompletions(wordLists["os"].words, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

func (c *cmdVMImport) run(ctx context.Context, cl *client.Client, args []string) error {
	if c.memory != 0 && c.memory < 1<<20 {
		return usage("--memory %s is less than 1 MiB: add a unit, as in 2GiB", c.memory.String())
	}
	if c.req.Cpus < 0 {
		return usage("--cpus %d: a VM needs at least 1", c.req.Cpus)
	}
	c.req.MemoryMib = int64(c.memory) >> 20
	if err := c.chooseNetworks(); err != nil {
		return err
	}
	if c.from == "" {
		return c.request(ctx, cl, args)
	}
	if c.app.clusterName != "" {
		return usage("--from reads files with ssh on a node: run this command there as root, without --cluster")
	}
	remote, err := mountRemote(ctx, c.from)
	if err != nil {
		return err
	}
	defer remote.close()
	c.shown = remote.restoreURL
	for i, file := range args {
		if !filepath.IsAbs(file) {
			if !filepath.IsLocal(file) {
				return usage("%s is not in the directory that --from names", file)
			}
			args[i] = filepath.Join(remote.dir, file)
		}
	}
	if err := c.request(ctx, cl, args); err != nil {
		var answer *connect.Error
		if errors.As(err, &answer) {
			return connect.NewError(answer.Code(), errors.New(remote.restoreURL(answer.Message())))
		}
		return err
	}
	return nil
}

// chooseNetworks reads --network.
func (c *cmdVMImport) chooseNetworks() error {
	for _, n := range c.networks {
		one := &apipb.ImportNetwork{Network: n}
		if at := strings.LastIndex(n, "="); at >= 0 { // networks of the cluster have no "=" in their names
			one.From, one.Network = strings.TrimSpace(n[:at]), strings.TrimSpace(n[at+1:])
		}
		if one.Network == "" || one.From == "" && strings.Contains(n, "=") {
			return usage("--network %s: write the former network and the new one, as in \"VM Network=br0\"", n)
		}
		c.req.Networks = append(c.req.Networks, one)
	}
	return nil
}

// request asks the cluster for the import plan, and then performs the import.
func (c *cmdVMImport) request(ctx context.Context, cl *client.Client, files []string) error {
	for _, file := range files {
		path, err := c.app.fileOrMedium(file)
		if err != nil {
			return err
		}
		c.req.Files = append(c.req.Files, path)
	}
	only := c.req.Check
	c.req.Check = true
	plan, err := cl.Cluster.VmImport(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	if only || len(plan.Msg.Needs) > 0 {
		return c.finishCheck(plan.Msg)
	}
	if !c.app.asJSON() {
		c.show(plan.Msg)
	}
	c.req.Check, c.req.Name = false, plan.Msg.Name
	end := c.app.showCopyProgress(ctx, cl, plan.Msg.Name, c.shown(files[0]))
	res, err := cl.Cluster.VmImport(ctx, connect.NewRequest(&c.req))
	end()
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(c.json(res.Msg))
	}
	c.app.printf("\n%s was created in %s; make it highly available with `clusterctl vm add %s`.\n",
		clean(res.Msg.Name), clean(res.Msg.Folder), shell.Quote(clean(res.Msg.Name)))
	return nil
}

// finishCheck prints the import plan. It returns an error if the plan needs more input from the user.
func (c *cmdVMImport) finishCheck(plan *apipb.VmImportResponse) error {
	if c.app.asJSON() {
		if err := c.app.printJSON(c.json(plan)); err != nil {
			return err
		}
	} else {
		c.show(plan)
	}
	if len(plan.Needs) > 0 {
		return &statusError{client.ExitRefused, "nothing was imported: " + strings.Join(each(plan.Needs, clean), "\n")}
	}
	return nil
}

// show prints an imported VM and the parts that could not be imported.
func (c *cmdVMImport) show(m *apipb.VmImportResponse) {
	firmware := m.Firmware
	if m.SecureBoot {
		firmware += ", Secure Boot"
	}
	if m.Tpm {
		firmware += ", TPM 2.0"
	}
	rows := []table.Row{
		row("Name", m.Name), row("From", m.Source), row("Volume", m.Volume), row("Memory", memory(uint64(m.MemoryMib))),
		row("Processors", m.Cpus), row("System", m.Os), row("Firmware", firmware),
	}
	for _, d := range m.Disks {
		file := c.shown(d.File)
		if file == "" {
			file = "empty"
		}
		rows = append(rows, row("Disk", formatSize(d.Size)+" on "+d.Bus+": "+file))
	}
	for _, n := range m.Cards {
		text := cmp.Or(n.Mac, "new address") + ", " + n.Model + ", "
		if n.Network == "" {
			text += "no network yet"
		} else {
			text += "on " + n.Network
		}
		if n.From != "" && n.From != n.Network {
			text += " (was on " + n.From + ")"
		}
		rows = append(rows, row("NIC", text))
	}
	printPairs(c.app.out, rows...)
	if len(m.Left) > 0 {
		c.app.printf("\nNot imported:\n")
		for _, text := range m.Left {
			c.app.printf("- %s\n", clean(text))
		}
	}
}

// json renders an imported VM, with the file names as the user gave them.
func (c *cmdVMImport) json(m *apipb.VmImportResponse) messageJSON {
	for _, d := range m.Disks {
		d.File = c.shown(d.File)
	}
	return message(m)
}
