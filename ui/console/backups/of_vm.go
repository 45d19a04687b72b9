package backups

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
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// View is the backups section of a VM's page.
type View struct {
	Acts    []kit.Button
	Jobs    []backupJob              // queued and running jobs
	Failed  *apipb.BackupJobInfo     // the latest job, if it failed
	Points  []*apipb.BackupPointInfo // the newest first
	All     int                      // total number of restore points
	Targets int
	Faults  []string
	Reading bool           // a target has not responded yet
	Actions []pointActions // one for each of Points
}

type pointActions struct{ Buttons, Menu []kit.Opener }

type backupJob struct {
	*apipb.BackupJobInfo
	Cancel kit.Button
}

// maxPoints is the number of restore points that a page lists by default.
const maxPoints = 10

// OfVM builds a VM's backups section. It never fails: read errors are shown in the section.
func OfVM(a kit.Request, g *apipb.GroupInfo) *View {
	v := &View{}
	if jobs, err := backupJobs(a, g.Name); err != nil {
		v.Faults = append(v.Faults, a.T("The backup jobs cannot be read: %s", err))
	} else if len(jobs) > 0 {
		v.Jobs = activeJobs(a.Page, jobs)
		if last := jobs[len(jobs)-1]; last.State == "failed" || last.State == "missed" {
			v.Failed = last
		}
	}
	list := kit.Cached(a.Server, a.User, "", func(ctx context.Context, api kit.Service) (*apipb.BackupTargetListResponse, error) {
		return kit.Message(api.BackupTargetList(ctx, connect.NewRequest(&apipb.BackupTargetListRequest{})))
	})
	switch {
	case list.Err != nil:
		v.Faults = append(v.Faults, a.T("The backup targets cannot be read: %s", list.Err))
	case !list.Known:
		v.Reading = true
	}
	targets := list.Value.GetTargets()
	v.Targets = len(targets)
	v.readPoints(a, g.Name, targets)
	for _, t := range targets {
		run := kit.Button{
			Name: "backup", On: g.Name, To: t.Name, Says: a.T("Back up now"),
			Same: kit.Clusterctl("backup run", g.Name).With("--target", t.Name),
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
func (v *View) readAllPoints(a kit.Request, machine string, targets []*apipb.BackupTargetInfo) {
	found := make([]kit.Reading[*apipb.BackupListResponse], len(targets))
	var work sync.WaitGroup
	for i, t := range targets {
		work.Go(func() {
			key := strconv.Quote(t.Name) + machine
			found[i] = kit.Cached(a.Server, a.User, key, func(ctx context.Context, api kit.Service) (*apipb.BackupListResponse, error) {
				return kit.Message(api.BackupList(ctx, connect.NewRequest(&apipb.BackupListRequest{Machine: machine, Target: t.Name})))
			})
		})
	}
	work.Wait()
	for i, r := range found {
		switch t := targets[i]; {
		case t.Fault != "":
			v.Faults = append(v.Faults, a.T("The target %s cannot be read: %s", t.Name, t.Fault))
		case r.Late:
			v.Faults = append(v.Faults, a.T("The target %s does not respond.", t.Name))
		case r.Err != nil:
			v.Faults = append(v.Faults, a.T("The target %s cannot be read: %s", t.Name, r.Err))
		case !r.Known:
			v.Reading = true
		default:
			for _, text := range r.Value.Faults {
				shown := func(p *apipb.BackupPointInfo) bool { return p.Damage != "" && strings.Contains(text, p.Damage) }
				if !slices.ContainsFunc(r.Value.Points, shown) {
					v.Faults = append(v.Faults, a.T("The target %s cannot be read: %s", t.Name, text))
				}
			}
		}
		v.Points = append(v.Points, r.Value.GetPoints()...)
	}
	slices.Reverse(v.Points)
	slices.SortStableFunc(v.Points, func(x, y *apipb.BackupPointInfo) int { return cmp.Compare(y.AtMs, x.AtMs) })
}

// readPoints reads the restore points that the page of a VM lists.
func (v *View) readPoints(a kit.Request, machine string, targets []*apipb.BackupTargetInfo) {
	v.readAllPoints(a, machine, targets)
	v.All = len(v.Points)
	if a.Query.Get("points") != "all" {
		v.Points = v.Points[:min(maxPoints, v.All)]
	}
	for _, p := range v.Points {
		buttons, menu := pointButtons(a, p)
		v.Actions = append(v.Actions, pointActions{buttons, menu})
	}
}

// pointCommand returns a `clusterctl backup` command for a restore point.
func pointCommand(verb string, p *apipb.BackupPointInfo) kit.Command {
	return kit.Clusterctl("backup "+verb, p.Machine+"@"+p.Id).With("--target", p.Target).WithFile("--key-file", p.Encrypted)
}

// backupJobs returns the backup jobs of a VM, or of all VMs, oldest first.
func backupJobs(a kit.Request, machine string) ([]*apipb.BackupJobInfo, error) {
	ctx, cancel := context.WithTimeout(a.Ctx, kit.PartTime)
	defer cancel()
	res, err := kit.Message(a.API.BackupJobs(ctx, connect.NewRequest(&apipb.BackupJobsRequest{Machine: machine})))
	return res.GetJobs(), err
}

// activeJobs returns the running jobs, followed by the queued jobs.
func activeJobs(p *kit.Page, jobs []*apipb.BackupJobInfo) (out []backupJob) {
	for _, state := range []string{"running", "waiting"} {
		for _, j := range jobs {
			if j.State == state {
				id := strconv.FormatUint(j.Id, 10)
				out = append(out, backupJob{
					j, kit.Button{
						Name: "backup-cancel", On: j.Machine, To: id, Says: p.T("Cancel the backup"), Same: kit.Clusterctl("backup cancel --job", id),
					},
				})
			}
		}
	}
	return out
}

// BackUp queues a backup of a VM.
func BackUp(ctx context.Context, api kit.Service, machine, target string) error {
	_, err := api.BackupRun(ctx, connect.NewRequest(&apipb.BackupRunRequest{Machines: []string{machine}, Target: target}))
	return err
}

func cancelBackup(ctx context.Context, api kit.Service, _, job string) error {
	id, err := strconv.ParseUint(job, 10, 64)
	if err != nil {
		return kit.ErrButton
	}
	res, err := kit.Message(api.BackupCancel(ctx, connect.NewRequest(&apipb.BackupCancelRequest{Job: id})))
	if err == nil && res.Cancelled == 0 {
		return i18n.Fault("the backup has ended already")
	}
	return err
}

// Summary is the part of the summary about backups.
type Summary struct {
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

// standings returns nil if they are not known.
func standings(a kit.Request) *apipb.BackupStatusResponse {
	return kit.Cached(a.Server, a.User, "", func(ctx context.Context, api kit.Service) (*apipb.BackupStatusResponse, error) {
		return kit.Message(api.BackupStatus(ctx, connect.NewRequest(&apipb.BackupStatusRequest{})))
	}).Value
}

// HasRecentPoint reports whether a VM has a restore point that its schedules accept or, without a schedule, one that is not old.
func HasRecentPoint(b *apipb.BackupStanding) bool {
	return b.Point != "" && b.Overdue == "" && (len(b.Schedules) > 0 || time.Since(time.UnixMilli(b.AtMs)) <= recentPoint)
}

// CountRecent returns the number of VMs with a recent restore point.
func CountRecent(a kit.Request) (count int64, known bool) {
	if a.Status.Stale {
		return 0, false
	}
	all := standings(a)
	for _, b := range all.GetMachines() {
		if HasRecentPoint(b) {
			count++
		}
	}
	return count, all != nil
}

// Summarize builds the backups section of the summary, or returns nil if it would be empty.
func Summarize(a kit.Request) *Summary {
	v := &Summary{Lacking: slices.Clone(a.Status.Backups)}
	if !a.Status.Stale {
		jobs, _ := backupJobs(a, "") // the summary is shown even if this call fails
		v.Jobs = activeJobs(a.Page, jobs)
		warned := map[string]bool{}
		for _, b := range v.Lacking {
			warned[b.Machine] = true
		}
		for _, b := range standings(a).GetMachines() {
			if !warned[b.Machine] && b.RunsAt == "" && !HasRecentPoint(b) {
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
