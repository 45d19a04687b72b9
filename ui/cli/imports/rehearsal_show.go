package imports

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
	"quorate/ui/cli/kit"
)

type cmdRehearsalShow struct {
	app               *kit.App
	html, screenshots string
}

func (c *cmdRehearsalShow) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "show REHEARSAL", Short: "Show the report of a rehearsal", Args: cobra.ExactArgs(1),
		Long: `Shows what a rehearsal saw of each VM. Of a VM without a QEMU guest agent, only the screenshot
shows whether it has booted.`,
		Example:           "  clusterctl rehearsal show 17 --html report.html\n  clusterctl rehearsal show 17 --screenshots screens",
		ValidArgsFunction: completeRehearsals(c.app),
		RunE:              c.app.LongRunning(c.run),
	}
	cmd.Flags().StringVar(&c.html, "html", "", "save the report with its screenshots as one HTML `file`")
	cmd.Flags().StringVar(&c.screenshots, "screenshots", "", "save the screenshots as PNG files in this `directory`")
	kit.CompleteFlag(cmd, "html", cobra.FixedCompletions([]string{"html"}, cobra.ShellCompDirectiveFilterFileExt))
	kit.CompleteFlag(cmd, "screenshots", cobra.FixedCompletions(nil, cobra.ShellCompDirectiveFilterDirs))
	return cmd
}

func (c *cmdRehearsalShow) run(ctx context.Context, cl *client.Client, args []string) error {
	rehearsal, err := readRehearsal(ctx, cl, args[0])
	if err != nil {
		return err
	}
	if c.html == "" && c.screenshots == "" {
		return printRehearsal(c.app, rehearsal)
	}
	if err := c.save(ctx, cl, rehearsal); err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(rehearsal))
	}
	if c.html != "" {
		c.app.Printf("The report is in %s.\n", kit.Sanitize(c.html))
	}
	if c.screenshots != "" {
		c.app.Printf("The screenshots are in %s.\n", kit.Sanitize(c.screenshots))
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
	return kit.Map(f, func(pair [2]string) table.Row { return kit.Row(pair[0], pair[1]) })
}

func printRehearsal(a *kit.App, rehearsal *apipb.Rehearsal) error {
	if a.WantsJSON() {
		return a.PrintJSON(kit.MessageJSON(rehearsal))
	}
	kit.PrintPairs(a.Out, rehearsalFacts(a, rehearsal).rows()...)
	for _, v := range rehearsal.Vms {
		a.Printf("\n")
		kit.PrintPairs(a.Out, append([]table.Row{kit.Row(fmt.Sprint("VM ", v.Number), v.Name)}, rehearsedVMFacts(a, v).rows()...)...)
	}
	if slices.ContainsFunc(rehearsal.Vms, (*apipb.RehearsedVm).GetHasScreenshot) {
		a.Printf("\nSee the screenshots with `clusterctl rehearsal show %d --html report.html`.\n", rehearsal.Id)
	}
	if at := slices.IndexFunc(rehearsal.Vms, (*apipb.RehearsedVm).GetRunning); at >= 0 {
		a.Printf("\nOpen a screen with `clusterctl rehearsal vnc %d %d`, and finish with `clusterctl rehearsal end %[1]d`.\n", rehearsal.Id, at+1)
	}
	return nil
}

func rehearsalFacts(a *kit.App, r *apipb.Rehearsal) (facts reportFacts) {
	facts.add("State", kit.StateWithReason(r.State, r.Reason, ""))
	facts.add("Node", r.Node)
	facts.add("Begun", a.FormatMinute(r.BegunMs))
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

func rehearsedVMFacts(a *kit.App, v *apipb.RehearsedVm) (facts reportFacts) {
	meaning := map[string]string{
		report.Responded: "its guest agent is running",
		report.Ran:       "no guest agent responded, so only its screen shows whether it has booted",
		report.Stopped:   "the guest switched itself off",
	}
	facts.add("Result", v.State+kit.ReasonSuffix(meaning[v.State]))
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
		facts.add("Disks", kit.FormatSize(v.ReadBytes)+" read, "+kit.FormatSize(v.WrittenBytes)+" written")
	}
	if v.MemoryMib > 0 {
		firmware := report.Firmware(v.Firmware, v.SecureBoot, v.Tpm)
		facts.add("Hardware", fmt.Sprintf("%s, %d vCPU, %d NIC, %s", kit.FormatMiB(uint64(v.MemoryMib)), v.Cpus, v.Nics, firmware))
	}
	if v.StateDiscarded {
		facts.add("Note", "it is suspended at its source, and boots as after a power failure")
	}
	if v.KeptUntilMs > 0 {
		facts.add("Runs until", a.FormatMinute(v.KeptUntilMs))
	}
	return facts
}
