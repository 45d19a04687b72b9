package console

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/shell"
)

// backups caches the backup data that this node last read.
type backups struct {
	targets   slow[*apipb.BackupTargetListResponse]
	points    slow[*apipb.BackupListResponse]
	standings slow[*apipb.BackupStatusResponse]
}

// backupsView is the backups section of a VM's page.
type backupsView struct {
	Acts    []act
	Jobs    []backupJob              // queued and running jobs
	Failed  *apipb.BackupJobInfo     // the latest job, if it failed
	Points  []*apipb.BackupPointInfo // the newest first
	All     int                      // total number of restore points
	Targets int
	Faults  []string
	Reading bool           // a target has not responded yet
	Actions []pointActions // one for each of Points
}

type pointActions struct{ Buttons, Menu []form }

type backupJob struct {
	*apipb.BackupJobInfo
	Cancel act
}

// maxPoints is the number of restore points that a page lists by default.
const maxPoints = 10

// backupsOf builds a VM's backups section. It never fails: read errors are shown in the section.
func backupsOf(a viewRequest, g *apipb.GroupInfo) *backupsView {
	v := &backupsView{}
	if jobs, err := a.backupJobs(g.Name); err != nil {
		v.Faults = append(v.Faults, a.T("The backup jobs cannot be read: %s", err))
	} else if len(jobs) > 0 {
		v.Jobs = a.activeJobs(jobs)
		if last := jobs[len(jobs)-1]; last.State == "failed" || last.State == "missed" {
			v.Failed = last
		}
	}
	list := a.console.backups.targets.get(a.User.rightsKey(), func(ctx context.Context) (*apipb.BackupTargetListResponse, error) {
		return message(a.api.BackupTargetList(ctx, connect.NewRequest(&apipb.BackupTargetListRequest{})))
	})
	switch {
	case list.err != nil:
		v.Faults = append(v.Faults, a.T("The backup targets cannot be read: %s", list.err))
	case !list.known:
		v.Reading = true
	}
	targets := list.value.GetTargets()
	v.Targets = len(targets)
	v.readPoints(a, g.Name, targets)
	for _, t := range targets {
		run := act{
			Name: "backup", On: g.Name, To: t.Name, Says: a.T("Back up now"),
			Same: command("backup run", shell.Quote(g.Name), "--target", shell.Quote(t.Name)),
		}
		if len(targets) > 1 {
			run.Says = a.T("Back up to %s", t.Name)
		}
		if !slices.ContainsFunc(v.Jobs, func(j backupJob) bool { return j.Target == t.Name }) {
			v.Acts = append(v.Acts, run)
		}
	}
	return v
}

// readAllPoints reads the restore points of one VM, or of all VMs. It queries each target separately, so that a hung
// target does not hide the restore points of the others.
func (v *backupsView) readAllPoints(a viewRequest, machine string, targets []*apipb.BackupTargetInfo) {
	found := make([]reading[*apipb.BackupListResponse], len(targets))
	var work sync.WaitGroup
	for i, t := range targets {
		work.Go(func() {
			key := a.User.rightsKey() + strconv.Quote(t.Name) + machine
			found[i] = a.console.backups.points.get(key, func(ctx context.Context) (*apipb.BackupListResponse, error) {
				return message(a.api.BackupList(ctx, connect.NewRequest(&apipb.BackupListRequest{Machine: machine, Target: t.Name})))
			})
		})
	}
	work.Wait()
	for i, r := range found {
		switch t := targets[i]; {
		case t.Fault != "":
			v.Faults = append(v.Faults, a.T("The target %s cannot be read: %s", t.Name, t.Fault))
		case r.late:
			v.Faults = append(v.Faults, a.T("The target %s does not respond.", t.Name))
		case r.err != nil:
			v.Faults = append(v.Faults, a.T("The target %s cannot be read: %s", t.Name, r.err))
		case !r.known:
			v.Reading = true
		default:
			for _, text := range r.value.Faults {
				shown := func(p *apipb.BackupPointInfo) bool { return p.Damage != "" && strings.Contains(text, p.Damage) }
				if !slices.ContainsFunc(r.value.Points, shown) {
					v.Faults = append(v.Faults, a.T("The target %s cannot be read: %s", t.Name, text))
				}
			}
		}
		v.Points = append(v.Points, r.value.GetPoints()...)
	}
	slices.Reverse(v.Points)
	slices.SortStableFunc(v.Points, func(x, y *apipb.BackupPointInfo) int { return cmp.Compare(y.AtMs, x.AtMs) })
}

// readPoints reads the restore points that the page of a VM lists.
func (v *backupsView) readPoints(a viewRequest, machine string, targets []*apipb.BackupTargetInfo) {
	v.readAllPoints(a, machine, targets)
	if v.All = len(v.Points); a.q.Get("points") != "all" {
		v.Points = v.Points[:min(maxPoints, v.All)]
	}
	for _, p := range v.Points {
		buttons, menu := a.pointButtons(p)
		v.Actions = append(v.Actions, pointActions{buttons, menu})
	}
}

// pointCommand returns a `clusterctl backup` command for a restore point.
func pointCommand(verb string, p *apipb.BackupPointInfo, flags ...string) string {
	if p.Encrypted {
		flags = slices.Concat(flags, []string{"--key-file FILE"})
	}
	return command(append([]string{"backup", verb, shell.Quote(p.Machine + "@" + p.Id), "--target", shell.Quote(p.Target)}, flags...)...)
}

// backupJobs returns the backup jobs of a VM, or of all VMs, oldest first.
func (a viewRequest) backupJobs(machine string) ([]*apipb.BackupJobInfo, error) {
	ctx, cancel := context.WithTimeout(a.ctx, partTime)
	defer cancel()
	res, err := message(a.api.BackupJobs(ctx, connect.NewRequest(&apipb.BackupJobsRequest{Machine: machine})))
	return res.GetJobs(), err
}

// activeJobs returns the running jobs, followed by the queued jobs.
func (p page) activeJobs(jobs []*apipb.BackupJobInfo) (out []backupJob) {
	for _, state := range []string{"running", "waiting"} {
		for _, j := range jobs {
			if j.State == state {
				id := strconv.FormatUint(j.Id, 10)
				out = append(out, backupJob{
					j, act{Name: "backup-cancel", On: j.Machine, To: id, Says: p.T("Cancel the backup"), Same: command("backup cancel --job", id)},
				})
			}
		}
	}
	return out
}

func backUp(ctx context.Context, api service, machine, target string) error {
	_, err := api.BackupRun(ctx, connect.NewRequest(&apipb.BackupRunRequest{Machines: []string{machine}, Target: target}))
	return err
}

func cancelBackup(ctx context.Context, api service, _, job string) error {
	id, err := strconv.ParseUint(job, 10, 64)
	if err != nil {
		return errButton
	}
	res, err := message(api.BackupCancel(ctx, connect.NewRequest(&apipb.BackupCancelRequest{Job: id})))
	if err == nil && res.Cancelled == 0 {
		return fault("the backup has ended already")
	}
	return err
}

// backupSummary is the part of the summary about backups.
type backupSummary struct {
	Jobs                []backupJob
	Lacking             []*apipb.BackupStanding // VMs that the cluster warns about
	MoreJobs, MoreLacks int                     // numbers of entries that are not listed
	Unprotected         int                     // number of other VMs without a recent restore point
}

const (
	// maxBackups limits both the jobs and the VMs without a recent restore point in the summary.
	maxBackups = 5
	// recentPoint is the maximum age of a recent restore point for a VM without a schedule.
	recentPoint = 7 * 24 * time.Hour
)

// summarizeBackups builds the backups section of the summary, or returns nil if it would be empty.
func summarizeBackups(a viewRequest) *backupSummary {
	v := &backupSummary{Lacking: slices.Clone(a.Status.Backups)}
	if !a.Status.Stale {
		jobs, _ := a.backupJobs("") // the summary is shown even if this call fails
		v.Jobs = a.activeJobs(jobs)
		all := a.console.backups.standings.get(a.User.rightsKey(), func(ctx context.Context) (*apipb.BackupStatusResponse, error) {
			return message(a.api.BackupStatus(ctx, connect.NewRequest(&apipb.BackupStatusRequest{})))
		})
		warned := map[string]bool{}
		for _, b := range v.Lacking {
			warned[b.Machine] = true
		}
		for _, b := range all.value.GetMachines() {
			stale := len(b.Schedules) == 0 && time.Since(time.UnixMilli(b.AtMs)) > recentPoint
			if !warned[b.Machine] && b.RunsAt == "" && (b.Point == "" || stale) {
				v.Unprotected++
			}
		}
	}
	if len(v.Jobs)+len(v.Lacking)+v.Unprotected == 0 {
		return nil
	}
	v.MoreJobs, v.MoreLacks = max(0, len(v.Jobs)-maxBackups), max(0, len(v.Lacking)-maxBackups)
	v.Jobs, v.Lacking = v.Jobs[:len(v.Jobs)-v.MoreJobs], v.Lacking[:len(v.Lacking)-v.MoreLacks]
	return v
}
