package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

// The results of a command for one of several VMs.
const (
	resultDone    = "done"
	resultSkipped = "skipped"
	resultFailed  = "failed"
)

// mostAtOnce limits the concurrent requests of one command.
const mostAtOnce = 64

// selection lets a command act on several VMs, given by their names or by --tag.
type selection struct{ tags []string }

func (s *selection) addTagFlag(a *app, cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&s.tags, "tag", nil, "select the VMs with this `tag`; can be repeated")
	complete(cmd, "tag", a.names(tagNames))
}

// args is a cobra.PositionalArgs.
func (s *selection) args(_ *cobra.Command, names []string) error {
	if len(names)+len(s.tags) == 0 {
		return errors.New("name a VM, or select VMs with --tag")
	}
	return nil
}

// several reports whether the output has the form for several VMs. That depends only on the command line.
func (s *selection) several(names []string) bool { return len(names) > 1 || len(s.tags) > 0 }

func (s *selection) matches(g *apipb.GroupInfo) bool {
	return cluster.HasTag(g.Tags, each(s.tags, strings.TrimSpace))
}

func tagNames(s *apipb.StatusResponse) (tags []string) {
	for _, g := range s.Groups {
		tags = append(tags, g.Tags...)
	}
	slices.Sort(tags)
	return slices.Compact(tags)
}

// checkFormat explains why no VM has a tag in a cluster that was not upgraded yet.
func (s *selection) checkFormat(status *apipb.StatusResponse) error {
	if format := status.Cluster.GetFormat(); len(s.tags) > 0 && format < cluster.TagFormat {
		return &statusError{client.ExitRefused, fmt.Sprintf(
			"--tag needs format %d of the database, which has format %d: see `clusterctl cluster upgrade`", cluster.TagFormat, format)}
	}
	return nil
}

// chosenVM is a VM of a selection. named is false if only a tag has selected it.
type chosenVM struct {
	*apipb.GroupInfo
	named bool
}

// choose returns each selected VM once, in the order in which they start. It fails if a name or a tag matches nothing, because
// that is probably a typing error.
func (s *selection) choose(ctx context.Context, a *app, cl *client.Client, names []string) (chosen []chosenVM, err error) {
	status, err := a.status(ctx, cl)
	if err != nil {
		return nil, err
	}
	if err := s.checkFormat(status); err != nil {
		return nil, err
	}
	for _, tag := range s.tags {
		if !cluster.HasTag(tagNames(status), []string{strings.TrimSpace(tag)}) {
			return nil, &statusError{client.ExitNotFound, fmt.Sprintf("no VM has the tag %q, so nothing was done: see `clusterctl vm list`", tag)}
		}
	}
	machines, named := machineNames(status), map[string]bool{}
	for _, name := range names {
		meant, whole := meantGroup(status, name), strings.Join(names, " ")
		named[meant] = true
		switch {
		case slices.Contains(machines, meant):
		case slices.Contains(machines, meantGroup(status, whole)):
			return nil, usage("there is no VM %q: put a name with spaces in quotes, as in %q", name, whole)
		default:
			return nil, &statusError{client.ExitNotFound, fmt.Sprintf("there is no VM %q, so nothing was done: see `clusterctl vm list`", name)}
		}
	}
	for _, g := range status.Groups {
		if named[g.Name] || s.matches(g) {
			chosen = append(chosen, chosenVM{g, named[g.Name]})
		}
	}
	return inStartOrder(chosen), nil
}

// inStartOrder sorts VMs by priority, and each behind those that it starts after.
func inStartOrder(vms []chosenVM) (sorted []chosenVM) {
	ranks := map[string]int{"high": -1, "low": 1, "no-auto-start": 1}
	slices.SortStableFunc(vms, func(a, b chosenVM) int {
		return cmp.Compare(ranks[a.Policy.GetPriority()], ranks[b.Policy.GetPriority()])
	})
	left := map[string]chosenVM{}
	for _, g := range vms {
		left[g.Name] = g
	}
	var add func(name string)
	add = func(name string) {
		if g, is := left[name]; is {
			delete(left, name)
			for _, before := range g.Policy.GetAfter() {
				add(before)
			}
			sorted = append(sorted, g)
		}
	}
	for _, g := range vms {
		add(g.Name)
	}
	return sorted
}

// batch is what a command does to each VM.
type batch struct {
	// do acts on one VM, and prints through the given app. Several calls run at once.
	do func(a *app, name string) error
	// request, if set, is first called for one VM after the other, in the order in which they start.
	request func(name string) error
	// skip, if set, returns why the command has nothing to do for a VM that a tag has selected.
	skip func(*apipb.GroupInfo) string
}

func skipIfOff(g *apipb.GroupInfo) string {
	if g.State == "offline" || g.State == "saved" {
		return "it is " + g.State
	}
	return ""
}

// resultJSON is the result of a command for one of several VMs. Output is what the command prints for one VM.
type resultJSON struct {
	VM     string          `json:"vm"`
	Result string          `json:"result"`
	Reason string          `json:"reason"`
	Status int             `json:"status"`
	Output json.RawMessage `json:"output"`
}

// forEach runs a batch. One VM's failure does not stop the others; the first one decides the exit status.
func (s *selection) forEach(ctx context.Context, a *app, cl *client.Client, names []string, b batch) error {
	if !s.several(names) {
		return b.do(a, names[0])
	}
	chosen, err := s.choose(ctx, a, cl, names)
	if err != nil {
		return err
	}
	results := make([]resultJSON, len(chosen))
	for i, g := range chosen {
		results[i] = resultJSON{VM: g.Name, Result: resultDone}
		if b.skip != nil && !g.named && b.skip(g.GroupInfo) != "" {
			results[i].Result, results[i].Reason = resultSkipped, b.skip(g.GroupInfo)
		} else if b.request != nil {
			results[i].record(b.request(g.Name))
		}
	}
	var printing sync.Mutex
	var running errgroup.Group
	running.SetLimit(mostAtOnce)
	for i := range results {
		running.Go(func() error {
			r := &results[i]
			output := &bytes.Buffer{}
			one := *a
			one.in = strings.NewReader("")
			one.out = output
			one.err = &bytes.Buffer{}
			if r.Result == resultDone {
				r.record(b.do(&one, r.VM))
			}
			printing.Lock()
			defer printing.Unlock()
			a.report(r, output.Bytes())
			return nil
		})
	}
	if err = running.Wait(); err == nil && a.asJSON() {
		err = a.printJSON(results)
	}
	return cmp.Or(err, summarize(results))
}

func (r *resultJSON) record(err error) {
	var status *statusError
	switch {
	case errors.As(err, &status):
		r.Result = resultFailed
		r.Status = status.status
		r.Reason = status.text
	case err != nil:
		r.Result = resultFailed
		r.Status, r.Reason = client.Explain(err)
	}
}

// report prints the result for one VM, or adds the output to it for JSON.
func (a *app) report(r *resultJSON, output []byte) {
	switch {
	case a.asJSON():
		if len(output) > 0 {
			r.Output = output
		}
	case r.Result == resultSkipped:
		a.printSkipped(r.VM, r.Reason)
	case r.Result == resultFailed:
		a.printError(clean(r.VM) + ": " + r.Reason)
	default:
		a.printf("%s", output)
	}
}

func (a *app) printSkipped(name, why string) {
	a.printf("%s is skipped: %s.\n", clean(name), clean(why))
}

func summarize(results []resultJSON) error {
	failed := slices.DeleteFunc(slices.Clone(results), func(r resultJSON) bool { return r.Result != resultFailed })
	if len(failed) == 0 {
		return nil
	}
	names := clean(list(each(failed, func(r resultJSON) string { return r.VM })))
	return &statusError{failed[0].Status, fmt.Sprintf("the command failed for %d of %d VMs: %s", len(failed), len(results), names)}
}
