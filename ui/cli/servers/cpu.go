package servers

import (
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// nounClusterCPU groups the commands for the CPU model of VMs.
type nounClusterCPU struct{ app *kit.App }

func (n nounClusterCPU) Command() *cobra.Command {
	return kit.Noun("cpu", "Show and set the CPU model of VMs",
		`The cluster's CPU model is the CPU that VMs see if their settings have cpu_model: cluster, the
default for new VMs. It applies when a VM starts, and is one of:

  auto   the newest model that all nodes support at that time, so that a running VM can
         migrate to every node
  MODEL  a model that you name
  host   the node's own CPU: the VM can migrate only to nodes with the same CPU`,
		"  clusterctl cluster cpu show\n  clusterctl cluster cpu set auto",
		&cmdClusterCPUShow{n.app}, &cmdClusterCPUSet{app: n.app})
}

type cmdClusterCPUShow struct{ app *kit.App }

func (c *cmdClusterCPUShow) Command() *cobra.Command {
	return &cobra.Command{
		Use: "show", Short: "Show the nodes' CPUs and the models that they support", Args: cobra.NoArgs,
		Long: `Shows the CPU of each node, the newest model that the node supports, and the features it lacks for
the next newer model that another node supports. Also shows the model that all nodes support, the
model that VMs get, and the model with which each VM started.`,
		Example: "  clusterctl cluster cpu show",
		RunE:    c.app.SingleRequest(c.run),
	}
}

func (c *cmdClusterCPUShow) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Cluster.ClusterCpu(ctx, connect.NewRequest(&apipb.ClusterCpuRequest{}))
	if err != nil {
		return err
	}
	return printCPUs(c.app, res.Msg)
}

type cmdClusterCPUSet struct {
	app *kit.App
	req apipb.ClusterCpuSetRequest
}

func (c *cmdClusterCPUSet) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set MODEL|auto|host", Short: "Set the CPU model of VMs", Args: cobra.ExactArgs(1),
		Long: `Sets the CPU model of VMs that use the cluster's model. auto is the newest model that every node
supports when a VM starts, including the features that guests need to mitigate CPU
vulnerabilities. A model that a node does not support is refused without --force. Running VMs keep
their model until you stop and start them; a reboot inside the guest is not enough.`,
		Example: "  clusterctl cluster cpu set auto\n  clusterctl cluster cpu set Haswell-noTSX",
		ValidArgsFunction: func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
			return []string{"auto", "host"}, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: c.app.SingleRequest(c.run),
	}
	cmd.Flags().BoolVar(&c.req.Force, "force", false, "set the model even if a node does not support it")
	return cmd
}

func (c *cmdClusterCPUSet) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Model = args[0]
	res, err := cl.Cluster.ClusterCpuSet(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return printCPUs(c.app, res.Msg)
	}
	c.app.Printf("VMs get the CPU model %s at their next start.\n", modelText(res.Msg))
	var waiting []string
	for _, m := range res.Msg.Machines {
		if m.Waits {
			waiting = append(waiting, fmt.Sprintf("%s (%s)", m.Name, m.Model))
		}
	}
	if len(waiting) > 0 {
		c.app.Printf("These VMs keep their current model until you stop and start them: %s.\n", kit.CommaList(waiting))
	}
	for _, n := range res.Msg.Nodes {
		if len(n.LacksOfSet) > 0 {
			c.app.Printf("%s does not support %s: running VMs with this model cannot migrate there.\n", n.Name, featureList(n.LacksOfSet))
		}
	}
	return nil
}

// printCPUs prints the CPUs of the nodes and the CPU models of the VMs.
func printCPUs(a *kit.App, r *apipb.ClusterCpuResponse) error {
	if a.WantsJSON() {
		return a.PrintJSON(kit.MessageJSON(r))
	}
	kit.PrintPairs(a.Out, kit.Row("Model for VMs", modelText(r)),
		kit.Row("All nodes support", kit.StateWithReason(r.Baseline, r.WhyNone, "none")))
	a.Printf("\n")
	var nodes []table.Row
	for _, n := range r.Nodes {
		nodes = append(nodes, kit.Row(n.Name, n.Vendor, n.Family, n.Processor, n.Accelerator, n.Most, missingFeatures(n)))
	}
	kit.PrintTable(a.Out, table.Row{"Node", "Vendor", "Family", "Processor", "Accelerator", "Supports", "Lacks"}, nodes)
	if len(r.Machines) == 0 {
		return nil
	}
	a.Printf("\n")
	var machines []table.Row
	for _, m := range r.Machines {
		machines = append(machines, kit.Row(m.Name, m.Owner, m.State, m.Model, nextStart(m, r.Model)))
	}
	kit.PrintTable(a.Out, table.Row{"Machine", "Owner", "State", "Started with", "At the next start"}, machines)
	return nil
}

// modelText describes the CPU model that VMs get when they start.
func modelText(r *apipb.ClusterCpuResponse) string {
	switch {
	case r.Auto:
		return "auto, which is " + r.Model + " now"
	case !r.Set:
		return r.Model + " (default)"
	}
	return r.Model
}

// missingFeatures lists the features that a node lacks for the cluster's model, and for the newest
// model that another node supports.
func missingFeatures(n *apipb.CpuNode) string {
	var out []string
	if len(n.LacksOfSet) > 0 {
		out = append(out, "for the cluster's model: "+featureList(n.LacksOfSet))
	}
	if n.LacksOf != "" {
		out = append(out, fmt.Sprintf("for %s: %s", n.LacksOf, featureList(n.Lacks)))
	}
	return strings.Join(out, "; ")
}

// maxLacking limits how many features a table lists.
const maxLacking = 8

func featureList(features []string) string {
	if n := len(features) - maxLacking; n > 0 {
		return fmt.Sprintf("%s and %d more", kit.CommaList(features[:maxLacking]), n)
	}
	return kit.CommaList(features)
}

func nextStart(m *apipb.CpuMachine, model string) string {
	switch {
	case m.Model == "":
		return "as in its settings"
	case m.Waits:
		return model
	case m.Cluster:
		return "unchanged"
	}
	return "set in its settings"
}
