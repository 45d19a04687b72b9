package capture

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"quorate/host/qemu/qmp"
)

// Red Hat builds QEMU without the drivers copy-before-write and snapshot-access (block_drivers_rw_list in
// qemu-kvm.spec). There, a backup job with sync=none copies what the guest overwrites to the scratch file.
// The disk is the scratch file's backing node, so the scratch file reads as the snapshot. QEMU calls that
// image fleecing (backup_job_create and backup_run in block/backup.c).
//
// Unlike the filter, a job fails the guest's write if it cannot copy the block, which pauses the VM
// (werror=stop). The snapshot is then removed and the VM resumed, and QEMU repeats the write.

const (
	// jobPrefix is followed by the disk's index.
	jobPrefix = "backup-job-"
	// jobsNote exists while a job may have paused the VM.
	jobsNote = "backup-jobs"
	// jobPollInterval is how often cancelled jobs are polled until they finish.
	jobPollInterval = 5 * time.Millisecond
)

// allowsFilter asks QEMU whether it allows snapshot-access, which only works with copy-before-write. QEMU's
// schema lists drivers that the build forbids, so the only way to ask is to open one (bdrv_open_common in block.c).
func allowsFilter(ctx context.Context, q *qmp.Monitor) (bool, error) {
	const node = snapshotPrefix + "probe" // Clean removes this node after a crash
	err := q.BlockdevAdd(ctx, map[string]any{"driver": "snapshot-access", "node-name": node, "file": map[string]any{"driver": "null-co"}})
	if refused := (*qmp.Error)(nil); errors.As(err, &refused) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, q.BlockdevDel(ctx, node)
}

// startJob begins to preserve a disk's blocks. The job inserts its own filter, to which the build's list does not apply.
func startJob(ctx context.Context, q *qmp.Monitor, index int, top, scratch string) error {
	return q.Execute(ctx, "blockdev-backup", map[string]any{
		"job-id": fmt.Sprint(jobPrefix, index), "device": top, "target": scratch, "sync": "none", "filter-node-name": filterPrefix + top,
	}, nil)
}

// backupJobs returns the jobs of a snapshot. QEMU dismisses each when it ends.
func backupJobs(ctx context.Context, q *qmp.Monitor) ([]qmp.Job, error) {
	jobs, err := q.QueryJobs(ctx)
	return slices.DeleteFunc(jobs, func(j qmp.Job) bool { return !strings.HasPrefix(j.ID, jobPrefix) }), err
}

// verifyJobs returns an error if a job has ended. Its scratch file then shows the guest's later writes, without any error.
func (s *running) verifyJobs(ctx context.Context) error {
	q, err := s.machine.Monitor(ctx)
	if err != nil {
		return err
	}
	jobs, err := backupJobs(ctx, q)
	if err == nil && len(jobs) < len(s.disks) {
		return errors.New("a backup job of QEMU has ended, so the snapshot is incomplete")
	}
	return err
}

// pausedByJob reports whether the VM was paused by an I/O error, which a job may have caused.
func (s *running) pausedByJob() bool {
	if !s.usesJobs {
		return false
	}
	ctx, cancel := context.WithTimeout(s.alive, commandsTimeout)
	defer cancel()
	q, err := s.machine.Monitor(ctx)
	if err != nil {
		return false
	}
	status, err := q.QueryStatus(ctx)
	return err == nil && status.Status == qmp.RunStateIOError
}

// cancelJobs cancels the jobs of a snapshot and waits until QEMU has removed them and their filters.
func cancelJobs(ctx context.Context, q *qmp.Monitor) error {
	ctx, cancel := context.WithTimeout(ctx, commandsTimeout)
	defer cancel()
	for {
		jobs, err := backupJobs(ctx, q)
		if err != nil || len(jobs) == 0 {
			return err
		}
		for _, j := range jobs {
			// QEMU refuses to cancel a job that is already ending.
			if err, refused := q.JobCancel(ctx, j.ID), (*qmp.Error)(nil); err != nil && !errors.As(err, &refused) {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the job %s does not end: %w", jobs[0].ID, ctx.Err())
		case <-time.After(jobPollInterval):
		}
	}
}

// resumeAfterJobs resumes a VM that a job may have paused. If its own disk has failed, it pauses again.
func resumeAfterJobs(ctx context.Context, q *qmp.Monitor) error {
	if had, err := hasMarkerNode(ctx, q, jobsNote); err != nil || !had {
		return err
	}
	status, err := q.QueryStatus(ctx)
	if err == nil && status.Status == qmp.RunStateIOError {
		err = q.Cont(ctx)
	}
	if err != nil {
		return err
	}
	return q.BlockdevDel(ctx, jobsNote)
}
