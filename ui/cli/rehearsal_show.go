package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/cluster/report"
)

type cmdRehearsalShow struct {
	app               *app
	html, screenshots string
}

func (c *cmdRehearsalShow) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "show REHEARSAL", Short: "Show the report of a rehearsal", Args: cobra.ExactArgs(1),
		Long: `Shows what a rehearsal saw of each VM. Of a VM without a QEMU guest agent, only the screenshot
shows whether it has booted.`,
		Example:           "  clusterctl rehearsal show 17 --html report.html\n  clusterctl rehearsal show 17 --screenshots screens",
		ValidArgsFunction: c.app.rehearsalNumbers(),
		RunE:              c.app.long(c.run),
	}
	cmd.Flags().StringVar(&c.html, "html", "", "save the report with its screenshots as one HTML `file`")
	cmd.Flags().StringVar(&c.screenshots, "screenshots", "", "save the screenshots as PNG files in this `directory`")
	complete(cmd, "html", cobra.FixedCompletions([]string{"html"}, cobra.ShellCompDirectiveFilterFileExt))
	complete(cmd, "screenshots", cobra.FixedCompletions(nil, cobra.ShellCompDirectiveFilterDirs))
	return cmd
}

func (c *cmdRehearsalShow) run(ctx context.Context, cl *client.Client, args []string) error {
	rehearsal, err := readRehearsal(ctx, cl, args[0])
	if err != nil {
		return err
	}
	if c.html == "" && c.screenshots == "" {
		return c.app.printRehearsal(rehearsal)
	}
	if err := c.save(ctx, cl, rehearsal); err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(message(rehearsal))
	}
	if c.html != "" {
		c.app.printf("The report is in %s.\n", clean(c.html))
	}
	if c.screenshots != "" {
		c.app.printf("The screenshots are in %s.\n", clean(c.screenshots))
	}
	return nil
}

// reportFacts are the labelled lines of a report.
type reportFacts [][2]string

func (f *reportFacts) add(label, text string) {
	if text != "" {
		*f = append(*f, [2]string{label, text})
	}
}

func (f reportFacts) rows() []table.Row {
	return each(f, func(pair [2]string) table.Row { return row(pair[0], pair[1]) })
}

func (a *app) printRehearsal(rehearsal *apipb.Rehearsal) error {
	if a.asJSON() {
		return a.printJSON(message(rehearsal))
	}
	printPairs(a.out, a.rehearsalFacts(rehearsal).rows()...)
	for _, v := range rehearsal.Vms {
		a.printf("\n")
		printPairs(a.out, append([]table.Row{row(fmt.Sprint("VM ", v.Number), v.Name)}, a.rehearsedVMFacts(v).rows()...)...)
	}
	if slices.ContainsFunc(rehearsal.Vms, (*apipb.RehearsedVm).GetHasScreenshot) {
		a.printf("\nSee the screenshots with `clusterctl rehearsal show %d --html report.html`.\n", rehearsal.Id)
	}
	if at := slices.IndexFunc(rehearsal.Vms, (*apipb.RehearsedVm).GetRunning); at >= 0 {
		a.printf("\nOpen a screen with `clusterctl rehearsal vnc %d %d`, and finish with `clusterctl rehearsal end %[1]d`.\n", rehearsal.Id, at+1)
	}
	return nil
}

func (a *app) rehearsalFacts(r *apipb.Rehearsal) (facts reportFacts) {
	facts.add("State", withReason(r.State, r.Reason, ""))
	facts.add("Node", r.Node)
	facts.add("Begun", a.minute(r.BegunMs))
	facts.add("Begun by", r.By)
	if r.EndedMs > 0 {
		facts.add("Took", wholeSeconds(r.EndedMs-r.BegunMs).String())
	}
	if r.IsolatedNetwork {
		facts.add("Network", "isolated")
	} else if !r.Unavailable {
		facts.add("Network", "none")
	}
	return facts
}

func (a *app) rehearsedVMFacts(v *apipb.RehearsedVm) (facts reportFacts) {
	meaning := map[string]string{
		report.Responded: "its guest agent is running",
		report.Ran:       "no guest agent responded, so only its screen shows whether it has booted",
		report.Stopped:   "the guest switched itself off",
	}
	facts.add("Result", v.State+colon(meaning[v.State]))
	facts.add("Reason", v.Reason)
	if v.AgentAfterMs > 0 {
		facts.add("Guest agent", "responded after "+wholeSeconds(v.AgentAfterMs).String())
	}
	facts.add("Host name", v.HostName)
	facts.add("System", v.System)
	facts.add("Addresses", strings.Join(v.Addresses, ", "))
	if v.WatchedMs > 0 {
		facts.add("Watched for", wholeSeconds(v.WatchedMs).String())
	}
	if v.ReadBytes > 0 {
		facts.add("Disks", formatSize(v.ReadBytes)+" read, "+formatSize(v.WrittenBytes)+" written")
	}
	if v.MemoryMib > 0 {
		firmware := report.Firmware(v.Firmware, v.SecureBoot, v.Tpm)
		facts.add("Hardware", fmt.Sprintf("%s, %d vCPU, %d NIC, %s", memory(uint64(v.MemoryMib)), v.Cpus, v.Nics, firmware))
	}
	if v.StateDiscarded {
		facts.add("Note", "it is suspended at its source, and boots as after a power failure")
	}
	if v.KeptUntilMs > 0 {
		facts.add("Runs until", a.minute(v.KeptUntilMs))
	}
	return facts
}
