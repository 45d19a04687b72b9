package imports

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/resources/vm/vmsetting"
	"quorate/ui/cli/kit"
)

// EstateCommand returns `clusterctl estate`, which groups the commands that import many VMs.
func EstateCommand(a *kit.App) *cobra.Command {
	return kit.Noun("estate", "Rehearse and import all VMs of a share or a host",
		`A source is a share or a host with the VMs of another hypervisor. It is only read. List its VMs,
decide what is open, rehearse them, and import them as one task.`,
		`  clusterctl estate source add smb://hv1/VMs --user reader --password-file password.txt
  clusterctl estate list hv1
  clusterctl estate map hv1 "External=LAN"
  clusterctl estate rehearse hv1 --all
  clusterctl estate import hv1 --all`,
		nounEstateSource{a}, &cmdEstateList{app: a}, &cmdEstateMap{a}, &cmdEstateSet{app: a}, &cmdEstatePlan{a},
		&cmdEstateRehearse{app: a}, &cmdEstateImport{app: a}, &cmdEstateStatus{a}, &cmdEstateResume{app: a},
		&cmdEstateCancel{a})
}

// readSource has the node read a source again. Its later calls use that reading.
func readSource(ctx context.Context, cl *client.Client, source string) (*apipb.EstateListing, error) {
	res, err := cl.Estates.EstateList(ctx, connect.NewRequest(&apipb.EstateListRequest{Source: source}))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}

type cmdEstateList struct {
	app     *kit.App
	details bool
}

func (c *cmdEstateList) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list SOURCE", Short: "List the VMs of a source, and what keeps them from being imported", Args: cobra.ExactArgs(1),
		Long: `Reads a source, and lists its VMs in the order of their import. Each is ready, undecided, refused,
ignored or imported. Only the descriptions and the headers of the disks are read.`,
		Example:           "  clusterctl estate list hv1",
		ValidArgsFunction: kit.FirstArgOnly(CompleteSources(c.app)),
		RunE:              c.app.LongRunning(c.run),
	}
	cmd.Flags().BoolVar(&c.details, "details", false, "list all that a guest loses, not only what matters most")
	return cmd
}

func (c *cmdEstateList) printLosses(m *apipb.EstateVm) {
	if m.State != "ready" && m.State != "undecided" {
		return
	}
	if more := len(m.NotTakenOver) - 1; more > 0 && !c.details {
		c.app.Printf("%s: not taken over: %s (%d more with --details)\n", kit.Sanitize(m.Name), kit.Sanitize(m.NotTakenOver[0]), more)
		return
	}
	for _, text := range m.NotTakenOver {
		c.app.Printf("%s: not taken over: %s\n", kit.Sanitize(m.Name), kit.Sanitize(text))
	}
}

func (c *cmdEstateList) run(ctx context.Context, cl *client.Client, args []string) error {
	listing, err := readSource(ctx, cl, args[0])
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(listing))
	}
	g := kit.Grid{Head: table.Row{"Name", "From", "Power", "Memory", "Size", "Written", "State", "ID"}}
	for _, m := range listing.Vms {
		memory, written := kit.FormatMiB(uint64(m.MemoryMib)), ""
		if m.WrittenMs != 0 {
			written = c.app.FormatTimestamp(m.WrittenMs)
		}
		g.Rows = append(g.Rows, kit.Row(m.Name, m.Kind, m.Power, memory, kit.FormatSize(m.Bytes), written, m.State, m.Id))
	}
	if len(g.Rows) == 0 {
		c.app.Printf("%s has no VMs.\n", kit.Sanitize(listing.Source))
	} else {
		c.app.PrintGrid(g)
	}
	for _, m := range listing.Vms {
		c.printLosses(m)
	}
	for _, n := range listing.Networks {
		c.app.Printf("Network %s: %s\n", kit.Sanitize(n.From), kit.Sanitize(cmp.Or(n.Network, "not mapped")))
	}
	for _, m := range listing.Vms {
		printEstateFindings(c.app, m.Name, m.Findings)
	}
	printEstateFindings(c.app, "Note", listing.Findings)
	if slices.ContainsFunc(listing.Vms, func(m *apipb.EstateVm) bool { return m.State == "undecided" }) {
		c.app.Printf("\nDecide with `clusterctl estate map` and `clusterctl estate set`.\n")
	}
	return nil
}

func printEstateFindings(a *kit.App, label string, findings []*apipb.EstateFinding) {
	for _, finding := range findings {
		a.Printf("%s: %s\n", kit.Sanitize(label), kit.Sanitize(finding.Text))
	}
}

// reportDone reports a call that has no result.
func reportDone(a *kit.App, text string, err error) error {
	if err != nil {
		return err
	}
	if a.WantsJSON() {
		return a.PrintJSON(kit.MessageJSON(&apipb.EstateEmpty{}))
	}
	a.Printf("%s\n", kit.Sanitize(text))
	return nil
}

type cmdEstateMap struct{ app *kit.App }

func (c *cmdEstateMap) Command() *cobra.Command {
	return &cobra.Command{
		Use: "map SOURCE FORMER=NETWORK...", Short: "Choose the VM network for each network of a source", Args: cobra.MinimumNArgs(2),
		Long: `Stores to which virtual network or bridge the NICs of a former network are connected. Each VLAN of a
switch is a network of its own. FORMER= without a network removes the decision.`,
		Example:           `  clusterctl estate map hv1 "External=LAN" "External (VLAN 20)=DMZ"`,
		ValidArgsFunction: kit.FirstArgOnly(CompleteSources(c.app)),
		RunE:              c.app.LongRunning(c.run),
	}
}

func (c *cmdEstateMap) run(ctx context.Context, cl *client.Client, args []string) error {
	r := &apipb.EstateChooseRequest{Source: args[0]}
	for _, pair := range args[1:] {
		at := strings.LastIndex(pair, "=") // networks of the cluster have no "=" in their names
		if at < 1 {
			return kit.UsageError("%s: write the former network and the new one, as in \"VM Network=LAN\"", pair)
		}
		r.Networks = append(r.Networks, &apipb.EstateNetwork{From: pair[:at], Network: strings.TrimSpace(pair[at+1:])})
	}
	_, err := cl.Estates.EstateChoose(ctx, connect.NewRequest(r))
	return reportDone(c.app, "The networks of "+r.Source+" were mapped.", err)
}

type cmdEstateSet struct {
	app    *kit.App
	cmd    *cobra.Command
	choice apipb.EstateChoice
	memory kit.SizeValue
}

func (c *cmdEstateSet) Command() *cobra.Command {
	c.cmd = &cobra.Command{
		Use: "set SOURCE VM", Short: "Decide how a VM of a source is imported", Args: cobra.ExactArgs(2),
		Long: `Stores decisions for the rehearsal and the import of a VM, which is named by its name or its ID.
Those that are not given stay as they are. An empty value, 0 or false removes one.`,
		Example:           "  clusterctl estate set hv1 dc1 --order 1\n  clusterctl estate set hv1 \"sql 01\" --name sql --volume Volume2",
		ValidArgsFunction: kit.FirstArgOnly(CompleteSources(c.app)),
		RunE:              c.app.LongRunning(c.run),
	}
	f := c.cmd.Flags()
	f.StringVar(&c.choice.Name, "name", "", "`name` of the VM in the cluster")
	f.StringVar(&c.choice.Volume, "volume", "", "shared `volume` for the VM")
	f.Uint32Var(&c.choice.Order, "order", 0, "`number` in the order: lower ones come first, and VMs without one last")
	f.Var(kit.MemorySizeValue{SizeValue: &c.memory}, "memory", "`size` of its memory, as in 4GiB")
	f.Int32Var(&c.choice.Cpus, "cpus", 0, "`number` of vCPUs")
	f.StringVar(&c.choice.Os, "os", "", "the guest's `system`: linux, windows or other")
	f.BoolVar(&c.choice.DiscardState, "discard-state", false, "accept a saved VM, or a snapshot of a running one, as after a power failure")
	f.BoolVar(&c.choice.Accept, "accept", false, kit.AcceptHelp)
	f.BoolVar(&c.choice.NewIdentity, "new-identity", false, "give it a new UUID and new MAC addresses")
	f.BoolVar(&c.choice.Ignore, "ignore", false, "never import it, because it is an old copy or stays behind")
	f.StringArrayVar(&c.choice.WithoutDisks, "without-disk", nil, kit.WithoutDiskHelp)
	kit.CompleteFlag(c.cmd, "volume", c.app.CompleteFromStatus(kit.VolumeNames))
	kit.CompleteFlag(c.cmd, "os", cobra.FixedCompletions(vmsetting.Systems, cobra.ShellCompDirectiveNoFileComp))
	for _, flag := range []string{"name", "order", "memory", "cpus", "without-disk"} {
		kit.CompleteFlag(c.cmd, flag, cobra.NoFileCompletions)
	}
	return c.cmd
}

func (c *cmdEstateSet) run(ctx context.Context, cl *client.Client, args []string) error {
	const mebibyte = 1 << 20
	c.choice.Vm = args[1]
	c.choice.MemoryMib = (int64(c.memory) + mebibyte - 1) / mebibyte
	c.choice.WithoutDisks = slices.DeleteFunc(c.choice.WithoutDisks, func(file string) bool { return file == "" })
	r := &apipb.EstateChooseRequest{Source: args[0], Choice: &c.choice}
	fields := []string{
		"name", "volume", "order", "memory_mib", "cpus", "os", "discard_state", "new_identity", "accept", "ignore", "without_disks",
	}
	for _, field := range fields {
		if flag := strings.NewReplacer("_mib", "", "_disks", "-disk", "_", "-").Replace(field); !c.cmd.Flags().Changed(flag) {
			r.Keep = append(r.Keep, field)
		}
	}
	if len(r.Keep) == len(fields) {
		return kit.UsageError("nothing to change: give a flag such as --volume or --order")
	}
	_, err := cl.Estates.EstateChoose(ctx, connect.NewRequest(r))
	return reportDone(c.app, "The decisions about "+args[1]+" were stored.", err)
}
