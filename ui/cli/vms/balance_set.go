package vms

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/input/edited"
	"quorate/ui/cli/kit"
)

// balanceFlags are the balancer's settings as flags.
type balanceFlags struct {
	level, hours, rules string
	after               time.Duration
}

func (b *balanceFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&b.level, "level", "", "when to migrate VMs: off, rules (only by your rules), low, medium or high")
	f.StringVar(&b.hours, "hours", "", "`hours` (UTC) in which VMs may be migrated automatically, as in 22-6,12-13, or any")
	f.DurationVar(&b.after, "after", 0, "how long a load must last before VMs are migrated; 0: the level's default")
	f.StringVar(&b.rules, "rules", "", "`file` with all rules, one per line; - reads standard input, none removes all rules")
	kit.CompleteFlag(cmd, "level",
		cobra.FixedCompletions([]string{"off", "rules", "low", "medium", "high"}, cobra.ShellCompDirectiveNoFileComp))
	kit.CompleteFlag(cmd, "hours", cobra.NoFileCompletions)
	kit.CompleteFlag(cmd, "after", cobra.NoFileCompletions)
}

func (b *balanceFlags) request(a *kit.App, cmd *cobra.Command) (*apipb.BalanceSetRequest, error) {
	r, set := &apipb.BalanceSetRequest{}, cmd.Flags().Changed
	if set("level") {
		r.Level = &b.level
	}
	if set("hours") {
		r.Hours = &b.hours
	}
	if set("after") {
		ms := b.after.Milliseconds()
		r.AfterMs = &ms
	}
	if set("rules") {
		text, err := rulesIn(a, b.rules)
		if err != nil {
			return nil, err
		}
		r.Rules = &text
	}
	if b.level == "" && set("level") || b.hours == "" && set("hours") {
		return nil, kit.UsageError("--level or --hours is empty: give a value, as in --level medium --hours any")
	}
	return r, nil
}

// maxRuleText limits the text of all rules, in bytes.
const maxRuleText = 1 << 20

func rulesIn(a *kit.App, name string) (string, error) {
	if name == "none" {
		return "", nil
	}
	text, err := readAll(a, name, maxRuleText)
	if err != nil {
		return "", err
	}
	rules := string(edited.Text(text))
	return rules, kit.CheckUTF8(name, rules)
}

type cmdBalanceSet struct {
	app *kit.App
	balanceFlags
}

func (c *cmdBalanceSet) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set", Short: "Set when VMs are migrated because of load", Args: cobra.NoArgs,
		Long: `Changes the settings that you name and keeps the others.

  level   VMs leave a node that is        if the target is then less loaded by
  low     above 80%, for ten minutes      20%
  medium  above 70%, for five minutes     15%
  high    5% above the average of all,    8%
          for three minutes

You can add your own rules, one per line:

  NAME: when MACHINE processor|memory|pressure over|under N% for TIME move to CLASS

MACHINE is a VM's name, or a pattern such as sql*, in quotation marks if it has spaces.
processor and memory are the VM's CPU and memory usage; pressure is the share of time in which tasks
on its node wait. CLASS is a class of nodes (see node set --class). A VM that runs on a node of
that class is never migrated out of the class because of load. If balancing is off, setting rules
also sets the level to rules.`,
		Example: `  clusterctl balance set --level medium --hours 22-6
  clusterctl node set s3 --class big
  echo 'hot: when vWS08-SQL01 processor over 80% for 5m move to big' | clusterctl balance set --rules -`,
	}
	c.add(cmd)
	cmd.RunE = c.app.SingleRequest(func(ctx context.Context, cl *client.Client, _ []string) error {
		r, err := c.request(c.app, cmd)
		if err != nil {
			return err
		}
		if r.Level == nil && r.Hours == nil && r.AfterMs == nil && r.Rules == nil {
			return kit.UsageError("name a setting, as in --level medium")
		}
		res, err := cl.Cluster.BalanceSet(ctx, connect.NewRequest(r))
		if err != nil {
			return err
		}
		return printBalance(c.app, res.Msg)
	})
	return cmd
}

// maxRecording limits the size of a recording, in bytes.
const maxRecording = 64 << 20

type cmdBalanceTest struct {
	app *kit.App
	balanceFlags
}

func (c *cmdBalanceTest) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "test FILE", Short: "Show which VMs would have been migrated during a recording", Args: cobra.ExactArgs(1),
		Long: `Runs the cluster's balancer code on a recording from balance show --record, and shows which VMs
would have been migrated, when and why. Nothing is changed.

The recording contains the cluster's settings; flags override them. If neither sets a level, the
level is medium.`,
		Example: "  clusterctl balance test monday.load\n  clusterctl balance test monday.load --level high\n  clusterctl balance test " +
			"monday.load --rules rules.txt",
	}
	c.add(cmd)
	cmd.RunE = c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
		set, err := c.request(c.app, cmd)
		if err != nil {
			return err
		}
		text, err := readAll(c.app, args[0], maxRecording)
		if err != nil {
			return err
		}
		res, err := cl.Cluster.BalanceTest(ctx, connect.NewRequest(&apipb.BalanceTestRequest{Recording: text, Settings: set}))
		if err != nil {
			return err
		}
		return c.print(res.Msg)
	})
	return cmd
}

func (c *cmdBalanceTest) print(r *apipb.BalanceTestResponse) error {
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(r))
	}
	at := func(ms int64) string { return time.UnixMilli(ms).In(c.app.Zone).Format(time.DateTime) }
	g := kit.Grid{Head: table.Row{"At", "Machine", "From", "To", "Why"}}
	for _, m := range r.Moves {
		g.Rows = append(g.Rows, kit.Row(at(m.AtMs), m.Group, m.From, m.To, m.Why))
	}
	if len(r.Moves) > 0 {
		c.app.PrintGrid(g)
		c.app.Printf("\n")
	}
	c.app.Printf("Migrations from %s to %s: %d.\n", at(r.FromMs), at(r.UntilMs), len(r.Moves))
	return nil
}

// readAll reads a file, or standard input if its name is -.
func readAll(a *kit.App, name string, most int64) ([]byte, error) {
	from := a.In
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		from = f
	}
	text, err := io.ReadAll(io.LimitReader(from, most+1))
	if err == nil && int64(len(text)) > most {
		err = fmt.Errorf("%s is larger than %s", name, kit.FormatSize(most))
	}
	return text, err
}
