package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/mutant"
)

const (
	// maxEndedBackups is the number of jobs that are kept after their end.
	maxEndedBackups = 500
	// maxBackupAttempts is the number of attempts after which a job has failed, even if all were only
	// interrupted: the backup itself may be what interrupts them.
	maxBackupAttempts = 20
)

// applyBackup applies commands about backups of VMs.
func (d *Database) applyBackup(c *pb.Command) *pb.Result {
	switch k := c.Kind.(type) {
	case *pb.Command_BackupTargetSet:
		return d.backupTargetSet(c, k.BackupTargetSet)
	case *pb.Command_BackupTargetRemove:
		return d.backupTargetRemove(c, k.BackupTargetRemove)
	case *pb.Command_BackupScheduleSet:
		return d.backupScheduleSet(c, k.BackupScheduleSet)
	case *pb.Command_BackupScheduleRemove:
		return d.backupScheduleRemove(c, k.BackupScheduleRemove)
	case *pb.Command_BackupSlot:
		return d.backupSlot(c, k.BackupSlot)
	case *pb.Command_BackupRun:
		return d.backupRun(c, k.BackupRun)
	case *pb.Command_BackupCancel:
		return d.backupCancel(c, k.BackupCancel)
	case *pb.Command_BackupBegin:
		return d.backupBegin(c, k.BackupBegin)
	case *pb.Command_BackupEnd:
		return d.backupEnd(c, k.BackupEnd)
	case *pb.Command_BackupLatest:
		return d.backupLatest(k.BackupLatest)
	case *pb.Command_BackupRead:
		return d.backupRead(c, k.BackupRead)
	case *pb.Command_BackupChecked:
		return d.backupChecked(c, k.BackupChecked)
	case *pb.Command_BackupArchived:
		return d.backupArchived(c, k.BackupArchived)
	case *pb.Command_BackupReportingSet:
		return d.backupReportingSet(c, k.BackupReportingSet)
	case *pb.Command_BackupReport:
		return d.backupReport(c, k.BackupReport)
	}
	return nil
}

// groupsMatching returns the groups that satisfy a predicate, sorted by name.
func (d *Database) groupsMatching(are func(*pb.Group) bool) (out []*pb.Group) {
	for _, g := range d.s.Groups {
		if are(g) {
			out = append(out, g)
		}
	}
	slices.SortFunc(out, byName)
	return out
}

func (d *Database) withBackups() []*pb.Group {
	return d.groupsMatching(func(g *pb.Group) bool { return g.Backups != nil })
}

// queueBackup queues a backup job of a VM to a target. An existing job that has not begun is reused, so a VM
// has at most two jobs per target. A manual request detaches the reused job from its schedule.
func (d *Database) queueBackup(c *pb.Command, g *pb.Group, target, schedule string) {
	if j := findJob(g, func(j *pb.BackupJob) bool { return j.Target == target && j.Attempts == 0 }); j != nil {
		if schedule == "" {
			j.Schedule = ""
		}
		return
	}
	if g.Backups == nil {
		g.Backups = &pb.Backups{}
	}
	d.s.NextBackup++
	g.Backups.Jobs = append(g.Backups.Jobs, &pb.BackupJob{Id: d.s.NextBackup, Target: target, Schedule: schedule, QueuedMs: c.AtMs})
}

func (d *Database) backupRun(c *pb.Command, k *pb.BackupRun) *pb.Result {
	if d.s.BackupTargets[k.Target] == nil {
		return notFound(catalog.NoSuchBackupTarget.With(k.Target))
	}
	if k.Schedule != "" && d.s.BackupSchedules[k.Schedule].GetTarget() != k.Target {
		return notFound(catalog.NoSuchSchedule.With(k.Schedule))
	}
	for _, name := range k.Machines {
		if g := d.s.Groups[name]; g == nil {
			return notFound(catalog.NoSuchGroup.With(name))
		} else if g.Type != TypeVM {
			return refuse(pb.Code_CODE_REFUSED, catalog.BackupNeedsVM.With(name))
		} else if d.getsNoBackups(g) {
			return refuse(pb.Code_CODE_REFUSED, catalog.NotBackedUpHere.With(name, StaleCopy(d.s, g)))
		}
	}
	asked := &pb.BackupSchedule{Machines: k.Machines}
	machines := d.groupsMatching(func(g *pb.Group) bool { return Covers(asked, g) && !d.getsNoBackups(g) })
	if len(machines) == 0 {
		return refuse(pb.Code_CODE_REFUSED, catalog.ClusterHasNoVMs.With())
	}
	for _, g := range machines {
		d.queueBackup(c, g, k.Target, k.Schedule)
		firstFor(g, k.Target).NotBeforeMs = 0 // a job that waits after a failure would hold up the new one
	}
	d.event(c, k.Target, catalog.BackupAsked.With(k.Target, someNames(machines)))
	return &pb.Result{Number: d.s.NextBackup}
}

// someNames lists the names of the first few groups, and the number of the others.
func someNames(groups []*pb.Group) message.Text {
	const named = 5
	var names []string
	for _, g := range groups[:min(len(groups), named)] {
		names = append(names, g.Name)
	}
	if len(groups) > named {
		return catalog.NamesAndMore.With(message.ListOf(names, ", "), len(groups)-named)
	}
	return message.Plain(strings.Join(names, ", "))
}

// backupSlot closes a schedule's current time slot and queues the jobs of the next. The command names the
// previous slot, so that two leaders cannot both queue the jobs.
func (d *Database) backupSlot(c *pb.Command, k *pb.BackupSlot) *pb.Result {
	b := d.s.BackupSchedules[k.Schedule]
	switch {
	case b == nil:
		return notFound(catalog.NoSuchSchedule.With(k.Schedule))
	case b.SinceMs != k.SinceMs || b.SlotMs != k.AfterMs:
		return refuse(pb.Code_CODE_STALE, catalog.ScheduleAdvanced.With(b.Name))
	}
	d.missBackups(c, b)
	b.SlotMs, b.UntilMs = k.SlotMs, k.UntilMs
	machines := d.groupsMatching(func(g *pb.Group) bool { return Covers(b, g) && !d.getsNoBackups(g) })
	switch {
	case k.SlotMs == k.AfterMs || len(machines) == 0:
	case k.UntilMs == 0:
		d.event(c, b.Name,
			catalog.BackupMissedClusterOff.With(b.Name, time.UnixMilli(k.SlotMs).UTC().Format("2006-01-02 15:04 MST"), someNames(machines)))
	default:
		for _, g := range machines {
			d.queueBackup(c, g, b.Target, b.Name)
		}
	}
	return ok()
}

// missBackups marks a schedule's jobs that have not begun as missed. Jobs in progress continue past their
// slot.
func (d *Database) missBackups(c *pb.Command, b *pb.BackupSchedule) {
	var missed []*pb.Group
	var first message.Text
	for _, g := range d.withBackups() {
		if j := findJob(g, func(j *pb.BackupJob) bool { return j.Schedule == b.Name && j.Attempts == 0 }); j != nil {
			why := cmp.Or(BackupWaits(d.s, g), catalog.WaitedForBackups.With())
			if FormatOf(d.s) >= IdentityFormat {
				why = cmp.Or(BackupWaitsForPeer(d.s, g, j), why)
			}
			d.endBackup(c, g, j, pb.BackupOutcome_BACKUP_OUTCOME_MISSED, catalog.DidNotBeginInTime.With(why))
			missed, first = append(missed, g), cmp.Or(first, catalog.VMWithCause.With(g.Name, why))
		}
	}
	if len(missed) > 0 {
		d.event(c, b.Name, catalog.BackupMissed.With(b.Name, someNames(missed), first))
	}
}

// endBackup moves a job to the list of finished jobs.
func (d *Database) endBackup(c *pb.Command, g *pb.Group, j *pb.BackupJob, outcome pb.BackupOutcome, reason message.Text) {
	b := g.Backups
	b.Jobs = slices.DeleteFunc(b.Jobs, func(other *pb.BackupJob) bool { return other == j })
	j.Machine = g.Name
	j.Outcome = outcome
	j.Reason, j.CodedReason = reason.String(), d.coded(reason)
	j.EndedMs = c.AtMs
	j.NotBeforeMs = 0
	d.s.EndedBackups = append(d.s.EndedBackups, j)
	d.s.EndedBackups = d.s.EndedBackups[max(len(d.s.EndedBackups)-maxEndedBackups, 0):]
	if outcome == pb.BackupOutcome_BACKUP_OUTCOME_FAILED || outcome == pb.BackupOutcome_BACKUP_OUTCOME_MISSED {
		d.setFailed(g, j.Target, reason)
	}
}

// cancelBackups ends some jobs of a VM, and returns how many. An attempt stays until its node has
// cleaned up.
func (d *Database) cancelBackups(c *pb.Command, g *pb.Group, why message.Text, which func(*pb.BackupJob) bool) (count uint64) {
	for j := findJob(g, which); j != nil; j = findJob(g, which) {
		if g.Backups.Attempt.GetJob() == j.Id {
			d.interruptBackup(g, why)
		}
		d.endBackup(c, g, j, pb.BackupOutcome_BACKUP_OUTCOME_CANCELLED, why)
		count++
	}
	return count
}

func (d *Database) backupCancel(c *pb.Command, k *pb.BackupCancel) *pb.Result {
	if k.Machine != "" && d.s.Groups[k.Machine] == nil {
		return notFound(catalog.NoSuchGroup.With(k.Machine))
	}
	var count uint64
	var machines []*pb.Group
	for _, g := range d.withBackups() {
		n := d.cancelBackups(c, g, catalog.CancelledByAUser.With(), func(j *pb.BackupJob) bool {
			return (k.Machine == "" || k.Machine == g.Name) && (k.Job == 0 || k.Job == j.Id) && !IsReplicaTarget(j.Target)
		})
		count += n
		if n > 0 {
			machines = append(machines, g)
		}
	}
	if count == 0 {
		return refuse(pb.Code_CODE_REFUSED, catalog.NoSuchBackup.With())
	}
	d.event(c, cmp.Or(k.Machine, d.s.Cluster.Name), catalog.BackupCancelled.With(someNames(machines)))
	return &pb.Result{Number: count}
}

// backupBegin admits a backup attempt. Until it ends, no operation that needs the VM's disks begins.
func (d *Database) backupBegin(c *pb.Command, k *pb.BackupBegin) *pb.Result {
	g := d.s.Groups[k.Machine]
	j := BackupJobOf(g, k.Job)
	switch {
	case j == nil:
		return refuse(pb.Code_CODE_REFUSED, catalog.BackupHasEnded.With(k.Job, k.Machine))
	case g.Epoch != k.Epoch:
		return stale(catalog.NamedGroup.With(g.Name), g.Epoch, k.Epoch)
	case j.Attempts != k.Attempts || g.Backups.Attempt != nil || k.Off != staysOff(d.s, g):
		return refuse(pb.Code_CODE_STALE, catalog.BackupAttemptAdvanced.With(j.Id, g.Name))
	case !BackupWaits(d.s, g).IsZero():
		return refuse(pb.Code_CODE_REFUSED, catalog.BackupWaits.With(g.Name, BackupWaits(d.s, g)))
	case d.outageUnknown(g, j):
		return refuse(pb.Code_CODE_STALE, catalog.OutageNotRecorded.With(g.Name))
	case attemptsOn(g.Owner, d.holdings.of(g.Owner).groups)[j.Target] >= BackupsAtOnce(d.s.BackupTargets[j.Target]):
		return refuse(pb.Code_CODE_REFUSED, catalog.BackupWaitsForOthers.With(g.Name, d.nodeName(g.Owner)))
	}
	d.s.NextBackup++
	j.Attempts = j.Attempts + 1
	j.Node = g.Owner
	j.BegunMs = c.AtMs
	j.NotBeforeMs = 0
	if j.PointId == "" || mutant.On("point named by its attempt") {
		j.PointId = fmt.Sprintf("%s-%d", time.UnixMilli(c.AtMs).UTC().Format("20060102-150405"), j.Id)
	}
	g.Backups.Attempt = &pb.BackupAttempt{Id: d.s.NextBackup, Job: j.Id, Target: j.Target, Epoch: g.Epoch, Off: k.Off}
	return &pb.Result{Number: d.s.NextBackup}
}

// interruptBackup makes a VM's backup attempt end without a restore point. It does nothing if there is no
// attempt or why is empty.
func (d *Database) interruptBackup(g *pb.Group, why message.Text) {
	if a := g.GetBackups().GetAttempt(); a != nil && a.Interrupted == "" {
		a.Interrupted, a.CodedInterrupted = d.split(why)
	}
}

// interruptBackups is called after each command with the groups that it may have changed. The interruption is
// recorded so that a node that polls late still sees it: a VM that was backed up from its files may have run
// in between.
func (d *Database) interruptBackups(changed []string, all bool) {
	check := func(g *pb.Group) {
		a := g.GetBackups().GetAttempt()
		if a == nil {
			return
		}
		if a.Epoch != g.Epoch {
			d.interruptBackup(g, catalog.GivenToAnotherNode.With())
		}
		d.interruptBackup(g, BackupWaits(d.s, g))
		if a.Off != staysOff(d.s, g) {
			d.interruptBackup(g, catalog.StartedOrStopped.With())
		}
	}
	for _, name := range changed {
		check(d.s.Groups[name])
	}
	if all && len(d.s.BackupTargets)+len(d.s.Replicas) > 0 {
		for _, g := range d.s.Groups {
			check(g)
		}
	}
}

// backupEnd ends a backup attempt. Only the current owner can confirm that the VM's QEMU was cleaned up.
func (d *Database) backupEnd(c *pb.Command, k *pb.BackupEnd) *pb.Result {
	g := d.s.Groups[k.Machine]
	a := g.GetBackups().GetAttempt()
	switch {
	case a == nil || a.Id != k.Attempt:
		return refuse(pb.Code_CODE_REFUSED, catalog.BackupAttemptEnded.With(k.Attempt, k.Machine))
	case g.Epoch != k.Epoch:
		return stale(catalog.NamedGroup.With(g.Name), g.Epoch, k.Epoch)
	}
	g.Backups.Attempt = nil
	if IsReplicaTarget(a.Target) {
		d.replicaSent(c, g, a, k)
		return ok()
	}
	if k.Point != nil && d.s.BackupTargets[a.Target] != nil {
		setLatest(g, a.Target, k.Point)
		forgetFailure(g, a.Target)
		if k.Point.Full {
			forgetDamage(g, a.Target)
		}
	}
	switch j := BackupJobOf(g, a.Job); {
	case j == nil: // the job was cancelled
	case k.Point != nil:
		d.backupDone(c, g, j, k.Point)
	default:
		why := cmp.Or(a.CodedInterrupted.Text(a.Interrupted), BackupWaits(d.s, g))
		d.repeatBackup(c, g, j, cmp.Or(why, k.CodedReason.Text(k.Reason)), k.Failed && why.IsZero())
	}
	return ok()
}

func setLatest(g *pb.Group, target string, p *pb.BackupPoint) {
	if g.Backups.Latest == nil {
		g.Backups.Latest = map[string]*pb.BackupPoint{}
	}
	g.Backups.Latest[target] = p
}

func (d *Database) backupDone(c *pb.Command, g *pb.Group, j *pb.BackupJob, p *pb.BackupPoint) {
	j.Point = p
	d.endBackup(c, g, j, pb.BackupOutcome_BACKUP_OUTCOME_DONE, message.Text{})
	level, kind := Info, catalog.BackupOfChanges.With()
	if p.Full {
		kind = catalog.BackupOfAllData.With()
	}
	if p.Note != "" {
		level = Warning
	}
	d.eventAt(c, level, g.Name, catalog.BackupDone.With(g.Name, j.Target, p.Id, kind, p.Stored, withReason(message.Plain(p.Note))))
}

// repeatBackup schedules a job's next attempt, or fails the job if it has no attempts left.
func (d *Database) repeatBackup(c *pb.Command, g *pb.Group, j *pb.BackupJob, why message.Text, failed bool) {
	j.Reason, j.CodedReason = d.split(why)
	if failed {
		j.Failures++
	}
	switch delays := retryDelays(j); {
	case int(j.Failures) > len(delays) || j.Attempts >= maxBackupAttempts:
		d.endBackup(c, g, j, pb.BackupOutcome_BACKUP_OUTCOME_FAILED, why)
		d.event(c, g.Name, catalog.BackupFailed.With(g.Name, j.Target, j.Attempts, why))
	case failed:
		j.NotBeforeMs = c.AtMs + delays[j.Failures-1].Milliseconds()
		d.event(c, g.Name, catalog.BackupInterruptedRetried.With(g.Name, j.Target, seconds(delays[j.Failures-1]), why))
	default:
		d.event(c, g.Name, catalog.BackupInterrupted.With(g.Name, j.Target, why))
	}
}

// backupLatest updates a VM's latest restore point, so that a removed restore point is no longer considered
// recent.
func (d *Database) backupLatest(k *pb.BackupLatest) *pb.Result {
	g := d.s.Groups[k.Machine]
	switch was := g.GetBackups().GetLatest()[k.Target]; {
	case was.GetId() != k.Removed, was == nil && (g.GetBackups() == nil || FormatOf(d.s) < SafeDefaultsFormat):
	case k.Point == nil:
		delete(g.Backups.Latest, k.Target)
	default:
		setLatest(g, k.Target, k.Point)
	}
	return ok()
}

// backupRead logs the result of verifying a restore point. The result is also recorded in the target, if that
// is writable.
func (d *Database) backupRead(c *pb.Command, k *pb.BackupRead) *pb.Result {
	if d.s.BackupTargets[k.Target] == nil {
		return notFound(catalog.NoSuchBackupTarget.With(k.Target))
	}
	if k.Damage == "" {
		d.event(c, k.Machine, catalog.BackupVerified.With(k.Point, k.Machine, k.Target))
		return ok()
	}
	d.event(c, k.Machine, catalog.BackupDamaged.With(k.Point, k.Machine, k.Target, k.Damage))
	g := d.s.Groups[k.Machine]
	if g == nil {
		return ok()
	}
	if g.Backups == nil {
		g.Backups = &pb.Backups{}
	}
	forgetDamage(g, k.Target)
	g.Backups.Damaged = append(g.Backups.Damaged, k.Target)
	if g.Backups.Latest[k.Target].GetId() == k.Point {
		delete(g.Backups.Latest, k.Target)
		d.setFailed(g, k.Target, catalog.LatestPointDamaged.With())
	}
	return ok()
}

func (d *Database) setFailed(g *pb.Group, target string, reason message.Text) {
	forgetFailure(g, target)
	if g.Backups.Failed == nil {
		g.Backups.Failed = map[string]string{}
	}
	g.Backups.Failed[target] = reason.String()
	if coded := d.coded(reason); coded != nil {
		if g.Backups.CodedFailed == nil {
			g.Backups.CodedFailed = map[string]*messagepb.Message{}
		}
		g.Backups.CodedFailed[target] = coded
	}
}

func forgetFailure(g *pb.Group, target string) {
	delete(g.Backups.Failed, target)
	delete(g.Backups.CodedFailed, target)
}

func forgetDamage(g *pb.Group, target string) {
	g.Backups.Damaged = slices.DeleteFunc(g.Backups.Damaged, func(t string) bool { return t == target })
}
