package cli

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/resources"
)

// replicasNamed returns the cluster's spelling of each name. It fails for a name that is no replica, before anything is changed.
func replicasNamed(ctx context.Context, cl *client.Client, names []string) (spelled []string, err error) {
	res, err := cl.Cluster.ReplicaList(ctx, connect.NewRequest(&apipb.ReplicaListRequest{}))
	if err != nil {
		return nil, err
	}
	all := each(res.Msg.Replicas, (*apipb.ReplicaInfo).GetMachine)
	for _, name := range names {
		i := slices.Index(all, name)
		if i < 0 {
			i = slices.IndexFunc(all, func(replica string) bool { return resources.SameLabel(replica, name) })
		}
		switch {
		case i < 0:
			return nil, &statusError{
				client.ExitNotFound, fmt.Sprintf("there is no replica %q, so nothing was done: see `clusterctl replica list`", name),
			}
		case slices.Contains(spelled, all[i]):
			return nil, usage("%s is named twice, so nothing was done: name each VM once, in the order in which they start", all[i])
		}
		spelled = append(spelled, all[i])
	}
	return spelled, nil
}

// inOrder starts the VMs of replicas one after the other. A VM does not wait for the copy of an earlier one's disks, nor is it held
// up by its failure. start returns the name of the VM that it has started.
func (a *app) inOrder(
	ctx context.Context, cl *client.Client, names []string, how *apipb.EarlyStart, start func(a *app, name string) (string, error),
) error {
	waits := !how.NoWait
	how.NoWait = true
	var results []resultJSON
	var started []string
	for _, name := range names {
		r := resultJSON{VM: name, Result: resultDone}
		one := *a
		output := &bytes.Buffer{}
		if a.asJSON() {
			one.out = output
		}
		vm, err := start(&one, name)
		if ctx.Err() != nil {
			return err
		}
		r.record(err)
		if err == nil {
			started = append(started, vm)
		}
		a.report(&r, output.Bytes())
		results = append(results, r)
	}
	if waits {
		if err := a.awaitDiskCopies(ctx, cl, started); err != nil {
			return err
		}
	}
	if a.asJSON() {
		if err := a.printJSON(results); err != nil {
			return err
		}
	}
	return summarize(results)
}

func (a *app) awaitDiskCopies(ctx context.Context, cl *client.Client, vms []string) error {
	line := a.live(a.err)
	defer line.clear()
	for tick := time.Tick(copyPollInterval); ; {
		res, err := cl.Cluster.TaskList(ctx, connect.NewRequest(&apipb.TaskListRequest{}))
		if err != nil {
			return err
		}
		copies := slices.DeleteFunc(res.Msg.Tasks, func(t *apipb.TaskInfo) bool {
			return t.Operation != "disk-copy" || t.EndedMs != 0 || !slices.Contains(vms, t.Machine)
		})
		if len(copies) == 0 {
			return nil
		}
		line.update("copies", "copying the disks of "+clean(list(each(copies, func(t *apipb.TaskInfo) string {
			return fmt.Sprintf("%s (%s%s)", t.Machine, cmp.Or(taskProgress(t), "0 %"), colon(t.Reason))
		}))))
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick:
		}
	}
}
