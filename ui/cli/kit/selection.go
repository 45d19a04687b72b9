package kit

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
	ResultDone    = "done"
	ResultSkipped = "skipped"
	ResultFailed  = "failed"
)

// mostAtOnce limits the concurrent requests of one command.
const mostAtOnce = 64

// Selection lets a command act on several VMs, given by their names or by --tag.
type Selection struct{ Tags []string }

// AddTagFlag adds the flag --tag to a command.
func (s *Selection) AddTagFlag(a *App, cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&s.Tags, "tag", nil, "select the VMs with this `tag`; can be repeated")
	CompleteFlag(cmd, "tag", a.CompleteFromStatus(TagNames))
}

// Args is a cobra.PositionalArgs.
func (s *Selection) Args(_ *cobra.Command, names []string) error {
	if len(names)+len(s.Tags) == 0 {
		return errors.New("name a VM, or select VMs with --tag")
	}
	return nil
}

// IsSeveral reports whether the output has the form for several VMs. That depends only on the command line.
func (s *Selection) IsSeveral(names []string) bool { return len(names) > 1 || len(s.Tags) > 0 }

// Matches reports whether a group has one of the selected tags.
func (s *Selection) Matches(g *apipb.GroupInfo) bool {
	return cluster.HasTag(g.Tags, Map(s.Tags, strings.TrimSpace))
}

// ChosenVM is a VM of a selection. named is false if only a tag has selected it.
type ChosenVM struct {
	*apipb.GroupInfo
	Named bool
}

// Choose returns each selected VM once, in the order in which they start. It fails if a name or a tag matches nothing, because
// that is probably a typing error.
func (s *Selection) Choose(ctx context.Context, a *App, cl *client.Client, names []string) (chosen []ChosenVM, err error) {
	status, err := a.FetchStatus(ctx, cl)
	if err != nil {
		return nil, err
	}
	for _, tag := range s.Tags {
		if !cluster.HasTag(TagNames(status), []string{strings.TrimSpace(tag)}) {
			return nil, NewStatusError(client.ExitNotFound, fmt.Sprintf("no VM has the tag %q, so nothing was done: see `clusterctl vm list`", tag))
		}
	}
	machines, named := VMNames(status), map[string]bool{}
	for _, name := range names {
		meant, whole := ResolveGroup(status, name), strings.Join(names, " ")
		named[meant] = true
		switch {
		case slices.Contains(machines, meant):
		case slices.Contains(machines, ResolveGroup(status, whole)):
			return nil, UsageError("there is no VM %q: put a name with spaces in quotes, as in %q", name, whole)
		default:
			return nil, NewStatusError(client.ExitNotFound, fmt.Sprintf("there is no VM %q, so nothing was done: see `clusterctl vm list`", name))
		}
	}
	for _, g := range status.Groups {
		if named[g.Name] || s.Matches(g) {
			chosen = append(chosen, ChosenVM{g, named[g.Name]})
		}
	}
	return inStartOrder(chosen), nil
}

// inStartOrder sorts VMs by priority, and each behind those that it starts after.
func inStartOrder(vms []ChosenVM) (sorted []ChosenVM) {
	ranks := map[string]int{"high": -1, "low": 1, "no-auto-start": 1}
	slices.SortStableFunc(vms, func(a, b ChosenVM) int {
		return cmp.Compare(ranks[a.Policy.GetPriority()], ranks[b.Policy.GetPriority()])
	})
	left := map[string]ChosenVM{}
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

// Batch is what a command does to each VM.
type Batch struct {
	// Do acts on one VM, and prints through the given app. Several calls run at once.
	Do func(a *App, name string) error
	// Request, if set, is first called for one VM after the other, in the order in which they start.
	Request func(name string) error
	// Skip, if set, returns why the command has nothing to do for a VM that a tag has selected.
	Skip func(*apipb.GroupInfo) string
}

// VMResult is the result of a command for one of several VMs. Output is what the command prints for one VM.
type VMResult struct {
	VM     string          `json:"vm"`
	Result string          `json:"result"`
	Reason string          `json:"reason"`
	Status int             `json:"status"`
	Output json.RawMessage `json:"output"`
}

// ForEach runs a batch. One VM's failure does not stop the others; the first one decides the exit status.
func (s *Selection) ForEach(ctx context.Context, a *App, cl *client.Client, names []string, b Batch) error {
	if !s.IsSeveral(names) {
		return b.Do(a, names[0])
	}
	chosen, err := s.Choose(ctx, a, cl, names)
	if err != nil {
		return err
	}
	results := make([]VMResult, len(chosen))
	for i, g := range chosen {
		results[i] = VMResult{VM: g.Name, Result: ResultDone}
		if b.Skip != nil && !g.Named && b.Skip(g.GroupInfo) != "" {
			results[i].Result, results[i].Reason = ResultSkipped, b.Skip(g.GroupInfo)
		} else if b.Request != nil {
			results[i].Record(b.Request(g.Name))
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
			one.In = strings.NewReader("")
			one.Out = output
			one.Err = &bytes.Buffer{}
			if r.Result == ResultDone {
				r.Record(b.Do(&one, r.VM))
			}
			printing.Lock()
			defer printing.Unlock()
			a.PrintVMResult(r, output.Bytes())
			return nil
		})
	}
	if err = running.Wait(); err == nil && a.WantsJSON() {
		err = a.PrintJSON(results)
	}
	return cmp.Or(err, SummarizeResults(results))
}

// Record marks the result as failed, with the exit status and text of err. It does nothing if err is nil.
func (r *VMResult) Record(err error) {
	var status *StatusError
	switch {
	case errors.As(err, &status):
		r.Result = ResultFailed
		r.Status = status.status
		r.Reason = status.text
	case err != nil:
		r.Result = ResultFailed
		r.Status, r.Reason = client.Explain(err)
	}
}

// PrintVMResult prints the result for one VM, or adds the output to it for JSON.
func (a *App) PrintVMResult(r *VMResult, output []byte) {
	switch {
	case a.WantsJSON():
		if len(output) > 0 {
			r.Output = output
		}
	case r.Result == ResultSkipped:
		a.PrintSkipped(r.VM, r.Reason)
	case r.Result == ResultFailed:
		a.PrintError(Sanitize(r.VM) + ": " + r.Reason)
	default:
		a.Printf("%s", output)
	}
}

// PrintSkipped prints why a command has left a VM out.
func (a *App) PrintSkipped(name, why string) {
	a.Printf("%s is skipped: %s.\n", Sanitize(name), Sanitize(why))
}

// SummarizeResults returns an error that names the VMs that failed and has the exit status of the first, or nil if none failed.
func SummarizeResults(results []VMResult) error {
	failed := slices.DeleteFunc(slices.Clone(results), func(r VMResult) bool { return r.Result != ResultFailed })
	if len(failed) == 0 {
		return nil
	}
	names := Sanitize(CommaList(Map(failed, func(r VMResult) string { return r.VM })))
	return NewStatusError(failed[0].Status, fmt.Sprintf("the command failed for %d of %d VMs: %s", len(failed), len(results), names))
}
