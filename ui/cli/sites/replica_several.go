package sites

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/resources"
	"quorate/ui/cli/kit"
)

// replicasNamed returns the cluster's spelling of each name. It fails for a name that is no replica, before anything is changed.
func replicasNamed(ctx context.Context, cl *client.Client, names []string) (spelled []string, err error) {
	res, err := cl.Cluster.ReplicaList(ctx, connect.NewRequest(&apipb.ReplicaListRequest{}))
	if err != nil {
		return nil, err
	}
	all := kit.Map(res.Msg.Replicas, (*apipb.ReplicaInfo).GetMachine)
	for _, name := range names {
		i := slices.Index(all, name)
		if i < 0 {
			i = slices.IndexFunc(all, func(replica string) bool { return resources.SameLabel(replica, name) })
		}
		switch {
		case i < 0:
			return nil, kit.NewStatusError(
				client.ExitNotFound, fmt.Sprintf("there is no replica %q, so nothing was done: see `clusterctl replica list`", name),
			)
		case slices.Contains(spelled, all[i]):
			return nil, kit.UsageError("%s is named twice, so nothing was done: name each VM once, in the order in which they start", all[i])
		}
		spelled = append(spelled, all[i])
	}
	return spelled, nil
}

// inOrder starts the VMs of replicas one after the other. A VM does not wait for the copy of an earlier one's disks, nor is it held
// up by its failure. start returns the name of the VM that it has started.
func inOrder(
	ctx context.Context, a *kit.App, cl *client.Client, names []string, how *apipb.EarlyStart,
	start func(a *kit.App, name string) (string, error),
) error {
	waits := !how.NoWait
	how.NoWait = true
	var results []kit.VMResult
	var started []string
	for _, name := range names {
		r := kit.VMResult{VM: name, Result: kit.ResultDone}
		one := *a
		output := &bytes.Buffer{}
		if a.WantsJSON() {
			one.Out = output
		}
		vm, err := start(&one, name)
		if ctx.Err() != nil {
			return err
		}
		r.Record(err)
		if err == nil {
			started = append(started, vm)
		}
		a.PrintVMResult(&r, output.Bytes())
		results = append(results, r)
	}
	if waits {
		if err := a.AwaitDiskCopies(ctx, cl, started); err != nil {
			return err
		}
	}
	if a.WantsJSON() {
		if err := a.PrintJSON(results); err != nil {
			return err
		}
	}
	return kit.SummarizeResults(results)
}
