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

// backups is what this node has last read of them.
type backups struct {
	targets   slow[*apipb.BackupTargetListResponse]
	points    slow[*apipb.BackupListResponse]
	standings slow[*apipb.BackupStatusResponse]
}

// backupsView is the part of a machine's page about its backups.
type backupsView struct {
	Acts    []act
	Jobs    []backupJob              // that wait or run
	Failed  *apipb.BackupJobInfo     // the latest job, if it made no point
	Points  []*apipb.BackupPointInfo // the newest first
	All     int                      // how many points there are
	Targets int
	Faults  []string
	Reading bool   // a target has not answered yet
	Was     string // as in act
	// Decrypt is the command that restores an encrypted point; empty: none is listed.
	Decrypt string
}

type backupJob struct {
	*apipb.BackupJobInfo
	Cancel act
}

// maxPoints is how many points a page lists unless all are asked for.
const maxPoints = 10

// backupsOf never fails: the section says what could not be read.
func backupsOf(a asked, g *apipb.GroupInfo) *backupsView {
	v := &backupsView{Was: groupStanding(g)}
	if jobs, err := a.backupJobs(g.Name); err != nil {
		v.Faults = append(v.Faults, a.T("The backup jobs cannot be read: %s", err))
	} else if len(jobs) > 0 {
		v.Jobs = a.underWay(jobs)
		if last := jobs[len(jobs)-1]; last.State == "failed" || last.State == "missed" {
			v.Failed = last
		}
	}
	list := a.console.backups.targets.get("", func(ctx context.Context) (*apipb.BackupTargetListResponse, error) {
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
		run := act{Name: "backup", On: g.Name, To: t.Name, Says: a.T("Back up now"), Same: command("backup run", shell.Quote(g.Name), "--target", shell.Quote(t.Name))}
		if len(targets) > 1 {
			run.Says = a.T("Back up to %s", t.Name)
		}
		if !slices.ContainsFunc(v.Jobs, func(j backupJob) bool { return j.Target == t.Name }) {
			v.Acts = append(v.Acts, run)
		}
	}
	return v
}

// readPoints asks each target by itself, so that one that hangs hides no points of the others.
func (v *backupsView) readPoints(a asked, machine string, targets []*apipb.BackupTargetInfo) {
	found := make([]reading[*apipb.BackupListResponse], len(targets))
	var work sync.WaitGroup
	for i, t := range targets {
		work.Go(func() {
			found[i] = a.console.backups.points.get(strconv.Quote(t.Name)+machine, func(ctx context.Context) (*apipb.BackupListResponse, error) {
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
			v.Faults = append(v.Faults, a.T("The target %s does not answer.", t.Name))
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
	if v.All = len(v.Points); a.q.Get("points") != "all" {
		v.Points = v.Points[:min(maxPoints, v.All)]
	}
	if i := slices.IndexFunc(v.Points, func(p *apipb.BackupPointInfo) bool { return p.Encrypted }); i >= 0 {
		v.Decrypt = pointCommand("restore", v.Points[i], "--as NAME --key-file FILE")
	}
}

// pointCommand is a command of `clusterctl backup` for a point.
func pointCommand(verb string, p *apipb.BackupPointInfo, flags ...string) string {
	return command(append([]string{"backup", verb, shell.Quote(p.Machine + "@" + p.Id), "--target", shell.Quote(p.Target)}, flags...)...)
}

// backupJobs returns those of a machine, or of all, the oldest first.
func (a asked) backupJobs(machine string) ([]*apipb.BackupJobInfo, error) {
	ctx, cancel := context.WithTimeout(a.ctx, partTime)
	defer cancel()
	res, err := message(a.api.BackupJobs(ctx, connect.NewRequest(&apipb.BackupJobsRequest{Machine: machine})))
	return res.GetJobs(), err
}

// underWay returns the jobs that run, and then those that wait.
func (p page) underWay(jobs []*apipb.BackupJobInfo) (out []backupJob) {
	for _, state := range []string{"running", "waiting"} {
		for _, j := range jobs {
			if j.State == state {
				id := strconv.FormatUint(j.Id, 10)
				out = append(out, backupJob{j, act{Name: "backup-cancel", On: j.Machine, To: id, Says: p.T("Cancel the backup"), Same: command("backup cancel --job", id)}})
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
	Lacking             []*apipb.BackupStanding // machines without a recent point
	MoreJobs, MoreLacks int                     // for how many there is no room
}

const (
	// maxBackups is how many jobs, and how many machines without a recent point, the summary lists.
	maxBackups = 5
	// recentPoint is the age up to which a point is recent if no schedule says so.
	recentPoint = 7 * 24 * time.Hour
)

// summarizeBackups returns nil if there is nothing to say.
func summarizeBackups(a asked) *backupSummary {
	v := &backupSummary{Lacking: slices.Clone(a.Status.Backups)} // those of which the cluster warns come first
	if !a.Status.Stale {
		jobs, _ := a.backupJobs("") // the summary is shown whatever else fails
		v.Jobs = a.underWay(jobs)
		all := a.console.backups.standings.get("", func(ctx context.Context) (*apipb.BackupStatusResponse, error) {
			return message(a.api.BackupStatus(ctx, connect.NewRequest(&apipb.BackupStatusRequest{})))
		})
		listed := map[string]bool{}
		for _, b := range v.Lacking {
			listed[b.Machine] = true
		}
		for _, b := range all.value.GetMachines() {
			if !listed[b.Machine] && (b.Point == "" || len(b.Schedules) == 0 && time.Since(time.UnixMilli(b.AtMs)) > recentPoint) {
				v.Lacking = append(v.Lacking, b)
			}
		}
	}
	if len(v.Jobs)+len(v.Lacking) == 0 {
		return nil
	}
	v.MoreJobs, v.MoreLacks = max(0, len(v.Jobs)-maxBackups), max(0, len(v.Lacking)-maxBackups)
	v.Jobs, v.Lacking = v.Jobs[:len(v.Jobs)-v.MoreJobs], v.Lacking[:len(v.Lacking)-v.MoreLacks]
	return v
}
