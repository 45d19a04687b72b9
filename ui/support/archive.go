// Package support writes the archive with the logs of all nodes, which clusterctl and the web console offer.
package support

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
)

const (
	// collectAtOnce is the number of nodes whose logs are received concurrently. Each needs up to 16 MiB of
	// memory here.
	collectAtOnce = 8
	// collectSilence is the idle timeout for a node's log stream. Reading the journal takes up to 30 s for
	// each of the two daemons.
	collectSilence = 45 * time.Second
)

// Collected summarizes the logs received from one node.
type Collected struct {
	Node  string `json:"node"`
	Files int    `json:"files"`
	Fault string `json:"fault"`
}

// AddLogs adds the files of several nodes. What cannot be fetched is noted as missing, in the words of explain.
func (a *Archive) AddLogs(
	ctx context.Context, api apipbconnect.ClusterServiceClient, nodes []*apipb.NodeInfo, span *apipb.LogCollectRequest,
	explain func(error) string,
) []Collected {
	all := make([]Collected, len(nodes))
	turns := make(chan struct{}, collectAtOnce)
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() {
			turns <- struct{}{}
			defer func() { <-turns }()
			all[i].Node = n.Name
			var err error
			if all[i].Files, err = a.receiveLogs(ctx, api, n.Name, span); err != nil {
				all[i].Fault = explain(err)
				a.NoteMissing(n.Name, all[i].Fault)
			}
		})
	}
	wg.Wait()
	return all
}

// printable keeps each gap on one line, and escape sequences out of the terminal that shows it.
func printable(r rune) rune {
	if unicode.IsControl(r) {
		return ' '
	}
	return r
}

// receiveLogs adds a node's files to the archive and returns their number. It gives up if the node sends
// nothing for collectSilence.
func (a *Archive) receiveLogs(
	ctx context.Context, api apipbconnect.ClusterServiceClient, node string, span *apipb.LogCollectRequest,
) (files int, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := fmt.Errorf("%s has sent nothing for %v", node, collectSilence)
	timer := time.AfterFunc(collectSilence, func() { cancel(silence) })
	defer timer.Stop()
	stream, err := api.LogCollect(ctx,
		connect.NewRequest(&apipb.LogCollectRequest{Node: node, SinceMs: span.SinceMs, UntilMs: span.UntilMs}))
	if err != nil {
		return 0, err
	}
	defer func() { _ = stream.Close() }()
	name, data := "", []byte(nil)
	end := func() {
		if len(data) > 0 {
			a.Add(path.Join(node, name), data)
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
			a.NoteMissing(path.Join(node, name), m.Fault)
		}
	}
	end()
	if errors.Is(context.Cause(ctx), silence) {
		return files, silence
	}
	return files, stream.Err()
}

// Archive is a .tar.gz to which several nodes add files.
type Archive struct {
	mu      sync.Mutex
	zip     *gzip.Writer // mu guards this and the following fields
	tar     *tar.Writer
	at      time.Time
	missing []string
	err     error
}

// NewArchive begins an archive whose files have a date.
func NewArchive(w io.Writer, at time.Time) *Archive {
	z := gzip.NewWriter(w)
	return &Archive{zip: z, tar: tar.NewWriter(z), at: at}
}

// Add adds a file to the archive. It rejects names that would escape the extraction directory.
func (a *Archive) Add(name string, data []byte) {
	if !filepath.IsLocal(name) {
		a.NoteMissing("a file", fmt.Sprintf("its name %q leads out of the archive", name))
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

// NoteMissing records an item that could not be added to the archive.
func (a *Archive) NoteMissing(what, why string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.missing = append(a.missing, strings.Map(printable, what+": "+why)+"\n")
}

// Close adds the list of what is missing, and ends the archive.
func (a *Archive) Close() error {
	if len(a.missing) > 0 {
		slices.Sort(a.missing)
		a.Add("missing.txt", []byte(strings.Join(a.missing, "")))
	}
	return errors.Join(a.err, a.tar.Close(), a.zip.Close())
}
