package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

// typeVM is the group type of VMs.
const typeVM = "vm"

func init() { commands = append(commands, func(a *app) maker { return nounVM{a} }) }

// nounVM groups the commands for VMs.
type nounVM struct{ app *app }

func (n nounVM) command() *cobra.Command {
	return noun("vm", "Create, run and connect to virtual machines",
		`A VM has its own directory on a shared volume. After vm add it is highly available: if its node
fails, the cluster restarts it on another node.`,
		`  clusterctl vm create vWS08-SQL01 --memory 2GiB --disk-size 40GiB --iso /ClusterStorage/Volume1/install.iso
  clusterctl vm add vWS08-SQL01
  clusterctl vm start vWS08-SQL01`,
		&cmdVMCreate{app: n.app}, &cmdVMAdd{app: n.app}, &cmdVMRemove{app: n.app}, &cmdVMDelete{app: n.app}, &cmdVMClone{
			app: n.app,
		}, &cmdVMTemplate{app: n.app}, &cmdVMStart{app: n.app}, &cmdVMStop{app: n.app}, &cmdVMSave{app: n.app}, &cmdVMDiscardState{app: n.app},
		&cmdVMShutdown{app: n.app}, restartCommand(n.app), resetCommand(n.app), pauseCommand(n.app), resumeCommand(n.app),
		&cmdVMMove{app: n.app}, &cmdVMMoveStorage{app: n.app}, &cmdVMInsert{app: n.app}, &cmdVMEject{app: n.app},
		&cmdVMSet{app: n.app}, nounVMDisk(n), nounVMNic(n),
		&cmdVMShow{app: n.app}, &cmdVMList{app: n.app}, &cmdVMConsole{n.app}, &cmdVMVnc{app: n.app}, &cmdVMScreenshot{n.app},
		&cmdVMSendKeys{n.app}, &cmdVMImport{app: n.app})
}

type cmdVMShow struct {
	app   *app
	log   bool
	bytes int32
}

func (c *cmdVMShow) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "show NAME", Short: "Show a VM, its settings or its console log", Args: cobra.ExactArgs(1),
		Long: `Shows a VM's state, owner and settings. With --log, prints only the end of the VM's serial console
output.`,
		Example:           "  clusterctl vm show vWS08-SQL01\n  clusterctl vm show vWS08-SQL01 --log | tail",
		ValidArgsFunction: firstArgOnly(c.app.names(machineNames)),
		RunE:              c.app.once(c.run),
	}
	cmd.Flags().BoolVar(&c.log, "log", false, "print only the end of the console log")
	cmd.Flags().Int32Var(&c.bytes, "log-bytes", 64<<10, "with --log: `bytes` to print, up to 1048576")
	return cmd
}

func (c *cmdVMShow) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Cluster.VmShow(ctx, connect.NewRequest(&apipb.VmShowRequest{Name: args[0], Console: c.log, ConsoleBytes: c.bytes}))
	if err != nil {
		return err
	}
	m := res.Msg
	switch {
	case c.app.asJSON():
		out := machineJSON{
			Name: args[0], HighlyAvailable: m.Group != nil, Folder: m.Folder, Settings: m.Settings, Console: string(m.Console),
			CPUModel: m.CpuModel, CPUNext: m.CpuNext,
			Disks: each(m.Disks, message), Cards: each(m.Cards, message), Waits: each(m.Waits, message), WaitsUnknown: m.WaitsUnknown,
		}
		if m.Certificates != nil {
			out.Certificates = new(message(m.Certificates))
		}
		if m.Group != nil {
			g := machine(m.Group)
			out.Group = &g
		}
		return c.app.printJSON(out)
	case c.log:
		return printText(c.app.out, string(m.Console))
	}
	if g := m.Group; g != nil {
		rows := []table.Row{
			row("Name", g.Name), row("State", groupStateText(g, g.Detail)), row("Wanted", g.Desired), row("Owner", g.Owner),
			row("Epoch", g.Epoch), row("Migrating to", g.MigratingTo), row("Memory", memory(g.MemoryMib)),
			row("Processors", strings.TrimPrefix(fmt.Sprint(g.Cpus), "0")), row("Saved state", c.app.savedText(g)),
			row("Volume", g.Volume), row("Storage moving to", g.StorageTo), row("Folder", m.Folder),
			row("CPU model", processorText(m.CpuModel, m.CpuNext)),
		}
		rows = append(rows, certificateRows(m.Certificates)...)
		rows = append(append(rows, guestRows(g)...), waitRows(m)...)
		printPairs(c.app.out, append(rows, watchRows(g.Watch)...)...)
	} else {
		state := "not highly available; use `clusterctl vm add`"
		if m.Template {
			state = "template; create VMs from it with `clusterctl vm clone`"
		}
		rows := []table.Row{row("Name", args[0]), row("State", state), row("Folder", m.Folder)}
		printPairs(c.app.out, append(rows, certificateRows(m.Certificates)...)...)
	}
	c.app.printf("\nSettings\n%s\n", m.Settings)
	return nil
}

// waitRows returns the table rows for changes that take effect at the VM's next start.
func waitRows(m *apipb.VmShowResponse) (rows []table.Row) {
	const title = "After the next start"
	for _, d := range m.Waits {
		rows = append(rows, row(title, waitText(d)))
	}
	if len(rows) == 0 && m.Group.GetNextMemoryMib() != 0 {
		rows = append(rows, row(title, nextSize(m.Group)))
	}
	if m.WaitsUnknown != "" {
		rows = append(rows, row(title, "not known: "+m.WaitsUnknown))
	}
	return rows
}

// nextSize describes the memory and vCPUs that a VM will have after its next start.
func nextSize(g *apipb.GroupInfo) string {
	return fmt.Sprintf("%s of memory, %d vCPUs (its settings were changed)", memory(g.NextMemoryMib), g.NextCpus)
}

// savedText describes a VM's saved state, if it has one.
func (a *app) savedText(g *apipb.GroupInfo) string {
	if g.SavedMs == 0 {
		return ""
	}
	text := fmt.Sprintf("%s, of %s", formatSize(g.SavedBytes), time.UnixMilli(g.SavedMs).In(a.zone).Format("2006-01-02 15:04:05 MST"))
	if g.SavedFault != "" {
		text += "; unusable: " + g.SavedFault
	}
	return text
}

// machineJSON is the JSON output of `vm show`. It holds the console log as text, whereas the API uses bytes.
type machineJSON struct {
	Name            string        `json:"name"`
	HighlyAvailable bool          `json:"highly_available"`
	Group           *messageJSON  `json:"group"`
	Folder          string        `json:"folder"`
	Settings        string        `json:"settings"`
	Console         string        `json:"console"`
	CPUModel        string        `json:"cpu_model"`              // current CPU model; empty if the VM is off
	CPUNext         string        `json:"cpu_next"`               // the model after the next start
	Certificates    *messageJSON  `json:"certificates,omitempty"` // of Secure Boot
	Disks           []messageJSON `json:"disks"`
	Cards           []messageJSON `json:"cards"`
	Waits           []messageJSON `json:"waits"`         // changes that take effect at the next start
	WaitsUnknown    string        `json:"waits_unknown"` // why the pending changes are unknown
}
