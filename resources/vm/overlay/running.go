package overlay

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"quorate/host/qemu/qmp"
	"quorate/resources/vm"
)

// How often QEMU is asked about a merge: while the VM runs, and while it is paused for it.
const (
	lookRunning = 50 * time.Millisecond
	lookPaused  = time.Millisecond
)

// MergeRunning is like Merge, for layers that a VM is using. If the VM writes to the last layer, it is paused
// at the end and switched to the layer below; both are equal until it resumes. Whatever the result,
// Machine.OpenOverlays must follow.
func (d Disks) MergeRunning(ctx context.Context, m *vm.Machine, layers []uint64, progress func(done, total int64)) error {
	q, err := m.Monitor(ctx)
	if err != nil {
		return err
	}
	chains, err := m.Chains(ctx)
	if err != nil {
		return err
	}
	upper := layers[len(layers)-1]
	lower := layers[len(layers)-2]
	top := false
	for i, disk := range d.All {
		chain := chains[disk.Path]
		if len(chain) == 0 {
			return fmt.Errorf("the VM runs without its disk %s", disk.Path)
		}
		c := qmp.Commit{
			Job: fmt.Sprint(vm.MergeJob, i), Device: chain[len(chain)-1], Top: vm.NodeOf(chain[0], d.path(i, upper)),
			Base: vm.NodeOf(chain[0], d.path(i, lower)),
		}
		if !slices.Contains(chain, c.Top) {
			continue // an earlier attempt has merged the layer
		}
		if top = c.Top == c.Device; !top {
			c.BackingFile = vm.BackingName(d.path(i, lower))
		}
		if err := q.BlockCommit(ctx, c); err != nil {
			return fmt.Errorf("merge %s: %w", disk.Path, err)
		}
	}
	if !top {
		_, err := await(ctx, q, qmp.JobConcluded, lookRunning, progress)
		return err
	}
	jobs, err := await(ctx, q, qmp.JobReady, lookRunning, progress)
	if err == nil {
		err = q.Stop(ctx)
	}
	for _, j := range jobs {
		if err == nil {
			err = q.JobComplete(ctx, j.ID)
		}
	}
	if err == nil {
		_, err = await(ctx, q, qmp.JobConcluded, lookPaused, progress)
	}
	return err
}

// await waits until all merges are in a state.
func await(
	ctx context.Context, q *qmp.Monitor, want qmp.JobStatus, every time.Duration, progress func(done, total int64),
) ([]qmp.Job, error) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		jobs, err := q.QueryJobs(ctx)
		if err != nil {
			return nil, err
		}
		jobs = slices.DeleteFunc(jobs, func(j qmp.Job) bool { return !strings.HasPrefix(j.ID, vm.MergeJob) })
		var done, total int64
		all := true
		for _, j := range jobs {
			if j.Error != "" || j.Status == qmp.JobConcluded && want != qmp.JobConcluded {
				return nil, fmt.Errorf("QEMU aborted the merge: %s", j.Error)
			}
			done = done + j.Progress
			total = total + j.Total
			all = all && j.Status == want
		}
		progress(done, total)
		if all {
			return jobs, nil
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-tick.C:
		}
	}
}

// EndSave cleans up after an interrupted Machine.SaveRunning. QEMU retakes its disk locks only when the VM
// resumes, so EndSave resumes a VM whose memory was sent completely.
func EndSave(ctx context.Context, m *vm.Machine) error {
	q, err := m.Monitor(ctx)
	if err != nil {
		return err
	}
	tick := time.NewTicker(lookRunning)
	defer tick.Stop()
	for {
		i, err := q.QueryMigrate(ctx)
		if err != nil {
			return err
		}
		if slices.Contains([]qmp.MigrationStatus{"", qmp.MigrationNone, qmp.MigrationCompleted, qmp.MigrationFailed, qmp.MigrationCancelled},
			i.Status) {
			break
		}
		if err := q.MigrateCancel(ctx); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-tick.C:
		}
	}
	s, err := q.QueryStatus(ctx)
	if err == nil && (s.Status == qmp.RunStatePostMigrate || s.Status == qmp.RunStateFinishMigrate) {
		err = q.Cont(ctx)
	}
	return err
}
