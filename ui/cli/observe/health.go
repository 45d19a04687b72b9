package observe

import (
	"context"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/input/quantity"
	"quorate/ui/cli/kit"
)

// HealthCommand returns `clusterctl health`, which groups the commands for the cluster's verdict.
func HealthCommand(a *kit.App) *cobra.Command {
	return kit.Noun("health", "Show what the cluster checks, and acknowledge problems",
		`The cluster is healthy if each of its promises was checked and holds. status lists the problems
that break one. Acknowledge a problem that you know of, so that a new one stands out.`,
		"  clusterctl health show\n  clusterctl health acknowledge 3f2a91c4 --for 7d --why \"a new NIC is ordered\"",
		&cmdHealthShow{a}, &cmdHealthAcknowledge{app: a}, &cmdHealthUnacknowledge{a})
}

// printVerdict prints the problems, the missing evidence, and what is left to set up.
func printVerdict(a *kit.App, s *apipb.StatusResponse) {
	switch {
	case s.Verdict == "acknowledged":
		a.Printf("All problems are acknowledged.\n")
	case s.Verdict == "unconfirmed":
		a.Printf("No new problem is known, but not everything is confirmed yet.\n")
	case len(s.Problems) == 0:
		a.Printf("Everything is healthy.\n")
	}
	printProblems(a, s.Problems)
	printNotices(a, "Not confirmed yet:", s.Unconfirmed)
	printNotices(a, "Left to set up:", s.Setup)
}

// maxProblems limits how many problems or notices are printed. -o json has all.
const maxProblems = 20

func printProblems(a *kit.App, all []*apipb.ProblemInfo) {
	for _, p := range all[:min(len(all), maxProblems)] {
		text := kit.Sanitize(p.Text) + " [" + kit.Sanitize(p.Id) + "]"
		if p.Acknowledged != nil {
			a.Printf("\nACKNOWLEDGED: %s\n         %s\n", text, acknowledgementText(a, p.Acknowledged))
		} else {
			a.Printf("\n%s: %s\n         %s\n         %s\n", strings.ToUpper(p.Severity), text, kit.Sanitize(p.Means), kit.Sanitize(p.Remedy))
		}
	}
	if more := len(all) - maxProblems; more > 0 {
		a.Printf("\nand %d more: see `clusterctl status -o json`\n", more)
	}
}

func acknowledgementText(a *kit.App, k *apipb.AcknowledgementInfo) string {
	text := "Until " + time.UnixMilli(k.UntilMs).In(a.Zone).Format("2006-01-02 15:04")
	if k.By != "" {
		text += ", by " + k.By
	}
	return kit.Sanitize(text + ": " + k.Why)
}

func printNotices(a *kit.App, heading string, all []*apipb.NoticeInfo) {
	if len(all) > 0 {
		a.Printf("\n%s\n", heading)
	}
	for _, notice := range all[:min(len(all), maxProblems)] {
		a.Printf("  %s\n", kit.Sanitize(notice.Text))
	}
	if more := len(all) - maxProblems; more > 0 {
		a.Printf("  and %d more: see `clusterctl status -o json`\n", more)
	}
}

type cmdHealthShow struct{ app *kit.App }

func (c *cmdHealthShow) Command() *cobra.Command {
	return &cobra.Command{
		Use: "show", Short: "Show each promise of the cluster, and whether it holds", Args: cobra.NoArgs,
		Long: `Shows the verdict, and the state of each promise: holds, broken, acknowledged, unconfirmed while
its evidence is missing, or unused if nothing is set up that needs it. Then it lists the results
of the checks for each VM, node and target, which status summarizes.`,
		Example: "  clusterctl health show\n  clusterctl health show -o json | jq -r .verdict",
		RunE:    c.app.SingleRequest(c.run),
	}
}

func (c *cmdHealthShow) run(ctx context.Context, cl *client.Client, _ []string) error {
	s, err := c.app.FetchStatus(ctx, cl)
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(s))
	}
	printVerdict(c.app, s)
	promises := kit.Grid{Head: table.Row{"Promise", "State", "Meaning"}}
	for _, p := range s.Promises {
		promises.Rows = append(promises.Rows, kit.Row(p.Name, p.State, p.Text))
	}
	if len(promises.Rows) > 0 { // a user by tag gets none
		c.app.PrintSection("Promises", promises)
	}
	findings := kit.Grid{Head: table.Row{"Promise", "Object", "Finding", "Reason"}}
	for _, f := range s.Findings {
		findings.Rows = append(findings.Rows, kit.Row(f.Promise, f.Subject, f.Code, f.Reason))
	}
	c.app.PrintSection("Findings", findings)
	return nil
}

type cmdHealthAcknowledge struct {
	app         *kit.App
	length, why string
}

func (c *cmdHealthAcknowledge) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "acknowledge ID --for TIME --why REASON", Short: "Mark a problem as known, for a time", Args: cobra.ExactArgs(1),
		Long: `Marks a problem as known. status shows its ID in brackets. The problem is still listed, after the
others, and the cluster is not called healthy. It counts again when the time is over, or when it
spreads to another VM. Repeat the command to change the time or the reason.`,
		Example:           `  clusterctl health acknowledge 3f2a91c4 --for 7d --why "a new NIC is ordered"`,
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(problemIDs)),
		RunE:              c.app.SingleRequest(c.run),
	}
	cmd.Flags().StringVar(&c.length, "for", "", "`time` for which the problem is known, as in 4h or 7d; at most 366d")
	cmd.Flags().StringVar(&c.why, "why", "", "`reason`, shown in status")
	kit.CompleteFlag(cmd, "for", cobra.NoFileCompletions)
	kit.CompleteFlag(cmd, "why", cobra.NoFileCompletions)
	return cmd
}

func problemIDs(s *apipb.StatusResponse) (ids []string) {
	for _, p := range s.Problems {
		ids = append(ids, p.Id)
	}
	return ids
}

func (c *cmdHealthAcknowledge) run(ctx context.Context, cl *client.Client, args []string) error {
	if c.length == "" || strings.TrimSpace(c.why) == "" {
		return kit.UsageError("a problem is acknowledged for a time and with a reason: give both --for and --why")
	}
	length, err := quantity.Time(c.length)
	if err != nil {
		return kit.UsageError("--for: %v", err)
	}
	request := &apipb.ProblemAcknowledgeRequest{Problem: args[0], ForMs: length.Milliseconds(), Why: c.why}
	res, err := cl.Health.ProblemAcknowledge(ctx, connect.NewRequest(request))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(res.Msg))
	}
	c.app.Printf("Acknowledged: %s\n", kit.Sanitize(res.Msg.Text))
	if res.Msg.Acknowledged != nil {
		c.app.Printf("%s\n", acknowledgementText(c.app, res.Msg.Acknowledged))
	}
	return nil
}

type cmdHealthUnacknowledge struct{ app *kit.App }

func (c *cmdHealthUnacknowledge) Command() *cobra.Command {
	return &cobra.Command{
		Use: "unacknowledge ID", Short: "Let an acknowledged problem count again", Args: cobra.ExactArgs(1),
		Long:              "Removes the acknowledgement of a problem before its time is over.",
		Example:           "  clusterctl health unacknowledge 3f2a91c4",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(problemIDs)),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdHealthUnacknowledge) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Health.ProblemUnacknowledge(ctx, connect.NewRequest(&apipb.ProblemUnacknowledgeRequest{Problem: args[0]}))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(res.Msg))
	}
	c.app.Printf("The problem %s is no longer acknowledged.\n", kit.Sanitize(args[0]))
	return nil
}
