package main

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/durable"
)

func init() { commands = append(commands, func(a *app) maker { return nounLog{a} }) }

// nounLog groups the commands for logs.
type nounLog struct{ app *app }

func (n nounLog) command() *cobra.Command {
	return noun("log", "Collect the logs of all nodes", `Collects the logs of all nodes in one archive.`,
		"  clusterctl log collect failure.tar.gz --since 2h", &cmdLogCollect{app: n.app})
}

const (
	// collectAtOnce is the number of nodes whose logs are received concurrently. Each needs up to 16 MiB of
	// memory here.
	collectAtOnce = 8
	// collectSilence is the idle timeout for a node's log stream. Reading the journal takes up to 30 s for
	// each of the two daemons.
	collectSilence = 45 * time.Second
)

type cmdLogCollect struct {
	app          *app
	since, until string
}

func (c *cmdLogCollect) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "collect FILE", Short: "Write the logs of all nodes to one archive, without secrets", Args: cobra.ExactArgs(1),
		Long: `Writes an archive (.tar.gz) with diagnostic data, for example to attach to a bug report:

- for each node, the journal of clusterd and noded, QEMU's logs and the configuration files
- the state of the cluster and its events, as JSON

Passwords and keys are redacted, and guest output is left out. The archive does contain the names
and addresses of VMs and servers. It includes at most the last 16 MiB of each journal. If a node
does not respond, the other nodes are still collected, and missing.txt lists the gaps.

Run this command as root on a node.`,
		Example: "  clusterctl log collect failure.tar.gz --since 2h\n  clusterctl log collect night.tar.gz --since 02:00 --until 04:30",
		RunE:    c.app.long(c.run),
	}
	sinceFlag(cmd, &c.since, "24h")
	cmd.Flags().StringVar(&c.until, "until", "", "show only what happened until this `time` (default: now)")
	complete(cmd, "until", cobra.NoFileCompletions)
	return cmd
}

// collectedJSON summarizes the logs received from one node.
type collectedJSON struct {
	Node  string `json:"node"`
	Files int    `json:"files"`
	Fault string `json:"fault"`
}

func (c *cmdLogCollect) run(ctx context.Context, cl *client.Client, args []string) error {
	span := apipb.LogCollectRequest{UntilMs: c.app.now().UnixMilli()}
	var err error
	if span.SinceMs, err = c.app.parseTimeFlag("since", c.since); err != nil {
		return err
	}
	if c.until != "" {
		if span.UntilMs, err = c.app.parseTimeFlag("until", c.until); err != nil {
			return err
		}
	}
	if span.UntilMs <= span.SinceMs {
		return usage("--until is not after --since, so there is nothing to collect")
	}
	status, err := c.app.status(ctx, cl)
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
	a := newArchive(f, c.app.now())
	nodes, err := c.fill(ctx, cl, a, status, &span)
	if err := errors.Join(err, a.close(), f.Sync()); err != nil {
		return err
	}
	if err := durable.Rename(f.Name(), args[0]); err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(struct {
			File  string          `json:"file"`
			Nodes []collectedJSON `json:"nodes"`
		}{args[0], nodes})
	}
	g := grid{head: table.Row{"Node", "Files", "Missing"}}
	for _, n := range nodes {
		g.rows = append(g.rows, row(n.Node, n.Files, n.Fault))
	}
	c.app.grid(g)
	c.app.printf("\nThe logs are in %s.\n", clean(args[0]))
	return nil
}

// fill adds the status, the events and the logs of all nodes to the archive. Data that cannot be fetched is
// noted as missing and is not an error.
func (c *cmdLogCollect) fill(
	ctx context.Context, cl *client.Client, a *archive, status *apipb.StatusResponse, span *apipb.LogCollectRequest,
) ([]collectedJSON, error) {
	state, err := json.MarshalIndent(message(status), "", "  ")
	if err != nil {
		return nil, err
	}
	a.add("status.json", state)
	if events, err := c.events(ctx, cl, span); err != nil {
		a.noteMissing("events.json", err.Error())
	} else {
		a.add("events.json", events)
	}
	nodes := make([]collectedJSON, len(status.Nodes))
	turns := make(chan struct{}, collectAtOnce)
	var wg sync.WaitGroup
	for i, n := range status.Nodes {
		wg.Go(func() {
			turns <- struct{}{}
			defer func() { <-turns }()
			nodes[i].Node = n.Name
			var err error
			if nodes[i].Files, err = receiveLogs(ctx, cl, a, n.Name, span); err != nil {
				_, nodes[i].Fault = client.Explain(err)
				a.noteMissing(n.Name, nodes[i].Fault)
			}
		})
	}
	wg.Wait()
	return nodes, ctx.Err()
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
		line, err := json.Marshal(newEventJSON(e, c.app.zone))
		if err != nil {
			return nil, err
		}
		out = append(append(out, line...), '\n')
	}
	return out, nil
}

// receiveLogs adds a node's files to the archive and returns their number. It gives up if the node sends
// nothing for collectSilence.
func receiveLogs(ctx context.Context, cl *client.Client, a *archive, node string, span *apipb.LogCollectRequest) (files int, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := fmt.Errorf("%s has sent nothing for %v", node, collectSilence)
	timer := time.AfterFunc(collectSilence, func() { cancel(silence) })
	defer timer.Stop()
	stream, err := cl.Cluster.LogCollect(ctx,
		connect.NewRequest(&apipb.LogCollectRequest{Node: node, SinceMs: span.SinceMs, UntilMs: span.UntilMs}))
	if err != nil {
		return 0, err
	}
	defer func() { _ = stream.Close() }()
	name, data := "", []byte(nil)
	end := func() {
		if len(data) > 0 {
			a.add(path.Join(node, name), data)
			files++
		}
	}
	for stream.Receive() {
		timer.Reset(collectSilence)
		m := stream.Msg()
		if m.File != name {
			end()
			name, data = m.File, nil
		}
		data = append(data, m.Data...)
		if m.Fault != "" {
			a.noteMissing(path.Join(node, name), m.Fault)
		}
	}
	end()
	if errors.Is(context.Cause(ctx), silence) {
		return files, silence
	}
	return files, stream.Err()
}

// archive is a .tar.gz to which several nodes add files.
type archive struct {
	mu      sync.Mutex
	zip     *gzip.Writer // mu guards this and the following fields
	tar     *tar.Writer
	at      time.Time
	missing []string
	err     error
}

func newArchive(w io.Writer, at time.Time) *archive {
	z := gzip.NewWriter(w)
	return &archive{zip: z, tar: tar.NewWriter(z), at: at}
}

// add adds a file to the archive. It rejects names that would escape the extraction directory.
func (a *archive) add(name string, data []byte) {
	if !filepath.IsLocal(name) {
		a.noteMissing("a file", fmt.Sprintf("its name %q leads out of the archive", name))
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.err == nil {
		a.err = a.tar.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(data)), ModTime: a.at})
	}
	if a.err == nil {
		_, a.err = a.tar.Write(data)
	}
}

// noteMissing records an item that could not be added to the archive.
func (a *archive) noteMissing(what, why string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.missing = append(a.missing, clean(what+": "+why)+"\n")
}

func (a *archive) close() error {
	if len(a.missing) > 0 {
		slices.Sort(a.missing)
		a.add("missing.txt", []byte(strings.Join(a.missing, "")))
	}
	return errors.Join(a.err, a.tar.Close(), a.zip.Close())
}
