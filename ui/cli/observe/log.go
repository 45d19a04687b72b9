package observe

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/host/files/durable"
	"quorate/ui/cli/kit"
	"quorate/ui/support"
)

// LogCommand returns `clusterctl log`, which groups the commands for logs.
func LogCommand(a *kit.App) *cobra.Command {
	return kit.Noun("log", "Collect the logs of all nodes", `Collects the logs of all nodes in one archive.`,
		"  clusterctl log collect failure.tar.gz --since 2h", &cmdLogCollect{app: a})
}

type cmdLogCollect struct {
	app          *kit.App
	since, until string
}

func (c *cmdLogCollect) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "collect FILE", Short: "Write the logs of all nodes to one archive, without secrets", Args: cobra.ExactArgs(1),
		Long: `Writes an archive (.tar.gz) with diagnostic data, for example to attach to a bug report:

- for each node, the journal of clusterd and noded, QEMU's logs and the configuration files
- the state of the cluster and its events, as JSON

Passwords and keys are redacted, and guest output is left out. The archive does contain the names
and addresses of VMs and servers. It includes at most the last 16 MiB of each journal. If a node
does not respond, the other nodes are still collected, and missing.txt lists the gaps.

Run this command as root on a node, or with --as-owner.`,
		Example: "  clusterctl log collect failure.tar.gz --since 2h\n  clusterctl log collect night.tar.gz --since 02:00 --until 04:30",
		RunE:    c.app.LongRunning(c.run),
	}
	sinceFlag(cmd, &c.since, "24h")
	cmd.Flags().StringVar(&c.until, "until", "", "show only what happened until this `time` (default: now)")
	kit.CompleteFlag(cmd, "until", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdLogCollect) run(ctx context.Context, cl *client.Client, args []string) error {
	span := apipb.LogCollectRequest{UntilMs: c.app.Now().UnixMilli()}
	var err error
	if span.SinceMs, err = parseTimeFlag(c.app, "since", c.since); err != nil {
		return err
	}
	if c.until != "" {
		if span.UntilMs, err = parseTimeFlag(c.app, "until", c.until); err != nil {
			return err
		}
	}
	if span.UntilMs <= span.SinceMs {
		return kit.UsageError("--until is not after --since, so there is nothing to collect")
	}
	status, err := c.app.FetchStatus(ctx, cl)
	if err != nil {
		return err
	}
	// Write to a temporary file, so that the archive appears only when it is complete.
	f, err := os.CreateTemp(filepath.Dir(args[0]), "."+filepath.Base(args[0])+"-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(f.Name()) }() // fails harmlessly after the rename
	defer f.Close()
	a := support.NewArchive(f, c.app.Now())
	nodes, err := c.fill(ctx, cl, a, status, &span)
	if err := errors.Join(err, a.Close(), f.Sync()); err != nil {
		return err
	}
	if err := durable.Rename(f.Name(), args[0]); err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(struct {
			File  string              `json:"file"`
			Nodes []support.Collected `json:"nodes"`
		}{args[0], nodes})
	}
	g := kit.Grid{Head: table.Row{"Node", "Files", "Missing"}}
	for _, n := range nodes {
		g.Rows = append(g.Rows, kit.Row(n.Node, n.Files, n.Fault))
	}
	c.app.PrintGrid(g)
	c.app.Printf("\nThe logs are in %s.\n", kit.Sanitize(args[0]))
	return nil
}

// fill adds the status, the events and the logs of all nodes to the archive. Data that cannot be fetched is
// noted as missing and is not an error.
func (c *cmdLogCollect) fill(
	ctx context.Context, cl *client.Client, a *support.Archive, status *apipb.StatusResponse, span *apipb.LogCollectRequest,
) ([]support.Collected, error) {
	state, err := json.MarshalIndent(kit.MessageJSON(status), "", "  ")
	if err != nil {
		return nil, err
	}
	a.Add("status.json", state)
	if events, err := c.events(ctx, cl, span); err != nil {
		a.NoteMissing("events.json", err.Error())
	} else {
		a.Add("events.json", events)
	}
	explain := func(err error) string {
		_, text := client.Explain(err)
		return text
	}
	return a.AddLogs(ctx, cl.Cluster, status.Nodes, span, explain), ctx.Err()
}

// events returns the events of the time span in the format of `events -o json`.
func (c *cmdLogCollect) events(ctx context.Context, cl *client.Client, span *apipb.LogCollectRequest) ([]byte, error) {
	all, err := events(ctx, cl, &apipb.EventsRequest{SinceMs: span.SinceMs})
	if err != nil {
		return nil, err
	}
	var out []byte
	for _, e := range all {
		if e.AtMs > span.UntilMs {
			continue
		}
		line, err := json.Marshal(newEventJSON(e, c.app.Zone))
		if err != nil {
			return nil, err
		}
		out = append(append(out, line...), '\n')
	}
	return out, nil
}
