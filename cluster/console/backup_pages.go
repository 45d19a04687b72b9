package console

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/quantity"
)

// backupsPage shows the schedules, the targets, the latest jobs, and how recent the backup of each VM is.
func backupsPage(a viewRequest) error {
	vms := panel{
		ID: "vms", Title: a.T("VMs"), Columns: a.headings("VM", "Latest restore point", "Schedules"), Empty: a.T("There are none."),
		Search: a.T("VM or schedule"),
	}
	all := readPart(a, &vms, service.BackupStatus, &apipb.BackupStatusRequest{}).GetMachines()
	without := 0
	for _, b := range all {
		if b.Point == "" && b.RunsAt == "" {
			without++
		}
	}
	a.Health = a.worst(a.T("%d of %d VMs have a backup.", len(all)-without, len(all)), "backup")
	if a.Health.Sign == "well" && without > 0 {
		a.Health.Sign = "risk"
	} else if a.Health.Sign == "well" && len(all) > 0 {
		a.Health.Title = a.T("Every VM has a backup.")
	}
	targets, count := a.targetsPanel()
	if count > 0 {
		a.offerButtons(a.opener("schedule", a.T("Schedule backups")), a.opener("backup-run", a.T("Back up now")))
	}
	if a.ReadsCluster() {
		a.showPanels(a.schedulesPanel(), a.reportPanel())
	}
	a.showPanels(targets, a.jobsPanel())
	showPaged(a, vms, all, func(b *apipb.BackupStanding) []string { return append([]string{b.Machine}, b.Schedules...) }, a.standingRow)
	return nil
}

func (a viewRequest) standingRow(b *apipb.BackupStanding) panelRow {
	latest := panelCell{AtMs: b.AtMs, Reason: b.Failed}
	switch {
	case b.RunsAt != "":
		latest.Detail = a.T("runs at %s", b.RunsAt)
	case b.Overdue != "":
		latest.Detail = a.T("overdue for the schedule %s", b.Overdue)
	}
	if b.Point == "" {
		latest.AtMs, latest.Text = 0, a.T("none")
	}
	if b.Overdue != "" || b.Failed != "" {
		latest.Sign = "risk"
	}
	return panelRow{
		ID: b.Machine, Cells: []panelCell{{Text: b.Machine, Link: pointsPath(b.Machine)}, latest, textCell(strings.Join(b.Schedules, ", "))},
	}
}

func pointsPath(machine string) string { return "/points?name=" + escape(machine) }

// coverage describes the VMs of a schedule.
func (p page) coverage(machines, tags, except []string) string {
	covered := slices.Clone(machines)
	for _, tag := range tags {
		covered = append(covered, p.T("tag %s", tag))
	}
	text := cmp.Or(p.someOf(covered), p.T("all VMs"))
	if len(except) > 0 {
		text = p.T("%s, except %s", text, p.someOf(except))
	}
	return text
}

func (a viewRequest) schedulesPanel() panel {
	p := panel{
		ID: "schedules", Title: a.T("Schedules"), Columns: a.headings("Schedule", "VMs", "Backup target", "Every", "Keep", "Next run"),
		Empty: a.T("There is no schedule, so no VM is backed up automatically."),
	}
	for _, s := range readPart(a, &p, service.BackupScheduleList, &apipb.BackupScheduleListRequest{}).GetSchedules() {
		every := textCell(s.Every)
		if s.Window != "always" {
			every.Detail = s.Window + " " + s.TimeZone
		}
		name := textCell(s.Name)
		if s.VerifyEvery != "" {
			name.Detail = a.T("verified every %s", s.VerifyEvery)
		}
		p.Rows = append(p.Rows, panelRow{
			ID: s.Name, Cells: []panelCell{
				name, textCell(a.coverage(s.Machines, s.Tags, s.Except)), textCell(s.Target), every, textCell(a.Word(s.Keep)),
				{AtMs: s.NextMs},
			},
			Buttons: []form{a.opener("schedule", a.T("Change"), "schedule", s.Name), a.opener("schedule-remove", a.T("Remove"), "schedule", s.Name)},
		})
	}
	return p
}

// cachedTargets returns the backup targets, and describes what prevents that. A target that hangs delays no page.
func (a viewRequest) cachedTargets() (targets []*apipb.BackupTargetInfo, faults []string) {
	found := a.console.backups.targets.get(a.User.rightsKey(), func(ctx context.Context) (*apipb.BackupTargetListResponse, error) {
		return message(a.api.BackupTargetList(ctx, connect.NewRequest(&apipb.BackupTargetListRequest{})))
	})
	if found.err != nil {
		faults = []string{a.T("The backup targets cannot be read: %s", found.err)}
	} else if !found.known {
		faults = []string{a.T("A backup target has not responded yet.")}
	}
	return found.value.GetTargets(), faults
}

func (a viewRequest) targetsPanel() (p panel, count int) {
	p = panel{
		ID: "targets", Title: a.T("Backup targets"), Columns: a.headings("Backup target", "Space", "Limits", "Protection"),
		Empty: a.T("There is no backup target. Root on a node adds a directory that all nodes share, or an NFS export."),
		RootOnly: []fact{
			{a.T("Add a target:"), "clusterctl backup target add /mnt/backup"},
			{a.T("Encrypt, hold or archive its restore points:"), "clusterctl backup target set NAME --encrypt-to KEY --hold 30d"},
		},
	}
	targets, faults := a.cachedTargets()
	p.Faults = faults
	for _, t := range targets {
		space := usageCell(t.Size-t.Free, t.Size)
		if t.Fault != "" {
			space = panelCell{Sign: "bad", Reason: t.Fault}
		}
		p.Rows = append(p.Rows, panelRow{
			ID: t.Name, Cells: []panelCell{
				{Text: t.Name, Detail: t.Directory},
				space,
				{Text: a.limitText(t.Bandwidth), Detail: a.T("%d at once on each node", t.AtOnce)},
				textCell(a.protectionOf(t)),
			},
			Buttons: []form{a.opener("target", a.T("Change"), "target", t.Name), a.opener("target-remove", a.T("Remove"), "target", t.Name)},
		})
	}
	return p, len(targets)
}

func (p page) protectionOf(t *apipb.BackupTargetInfo) string {
	var all []string
	if len(t.EncryptTo) > 0 {
		all = append(all, p.T("encrypted"))
	}
	if t.HoldMs > 0 {
		all = append(all, p.T("held for %s", p.spanText(t.HoldMs)))
	}
	if t.AppendOnly {
		all = append(all, p.T("append-only"))
	}
	if t.Archive != "" {
		all = append(all, p.T("archived in %s", t.Archive))
	}
	return cmp.Or(strings.Join(all, ", "), p.T("none"))
}

// maxListedJobs limits the backup jobs on the page of backups.
const maxListedJobs = 10

func (a viewRequest) jobsPanel() panel {
	p := panel{
		ID: "jobs", Title: a.T("Latest backups"), Columns: a.headings("VM", "State", "Backup target", "Time"), Empty: a.T("There are none."),
	}
	all := readPart(a, &p, service.BackupJobs, &apipb.BackupJobsRequest{}).GetJobs()
	open := a.activeJobs(all)
	shown := slices.Clone(open)
	for _, j := range slices.Backward(all) {
		if j.State != "running" && j.State != "waiting" {
			shown = append(shown, backupJob{BackupJobInfo: j})
		}
	}
	for _, j := range shown[:min(maxListedJobs, len(shown))] {
		state := a.stateCell(j.State, j.Reason)
		if j.State == "running" && j.Total > 0 {
			state = usageCell(j.Read, j.Total)
		}
		row := panelRow{ID: strconv.FormatUint(j.Id, 10), Cells: []panelCell{
			a.nameCell(j.Machine), state, {Text: j.Target, Detail: j.Schedule}, {AtMs: cmp.Or(j.EndedMs, j.BegunMs, j.QueuedMs)},
		}}
		if j.Cancel.Name != "" && a.OperatesVM(groupNamed(a.Status, j.Machine).GetTags()) {
			row.Acts = []act{j.Cancel}
		}
		p.Rows = append(p.Rows, row)
	}
	if len(open) > maxListedJobs {
		p.Notes = []string{a.T("and %d more", len(open)-maxListedJobs) + ": `clusterctl backup jobs`"}
	}
	if len(open) > 1 {
		p.Buttons = []form{a.opener("backups-cancel", a.T("Cancel all"))}
	}
	return p
}

// pointsPage lists the restore points of one VM, or else all VMs that have restore points, also deleted ones.
func pointsPage(a viewRequest) error {
	targets, faults := a.cachedTargets()
	name := a.q.Get("name")
	found := &backupsView{Faults: faults}
	found.readAllPoints(a, name, targets)
	p := panel{ID: "points", Faults: found.Faults, Empty: a.T("There are none.")}
	if found.Reading {
		p.Faults = append(p.Faults, a.T("A backup target has not responded yet."))
	}
	if name == "" {
		a.showBackedUpVMs(p, found.Points)
	} else {
		a.Health = health{Sign: "well", Title: a.T("Restore points of %s: %d", name, len(found.Points))}
		if slices.ContainsFunc(found.Points, func(p *apipb.BackupPointInfo) bool { return p.Damage != "" }) {
			a.Health.Sign = "risk"
		}
		if groupNamed(a.Status, name) == nil {
			a.Health.Texts = []string{a.T("The cluster has no VM with this name.")}
		} else if len(targets) > 0 {
			a.offerButtons(a.opener("backup-run", a.T("Back up now"), "name", name))
		}
		p.Title, p.Columns = a.T("Restore points"), a.headings("Time", "Kind", "Backup target", "State")
		for _, point := range found.Points[:min(maxListedPoints, len(found.Points))] {
			p.Rows = append(p.Rows, a.pointRow(point))
		}
		if more := len(found.Points) - maxListedPoints; more > 0 {
			p.Notes = []string{a.T("and %d more", more) + ": `" + clusterctl("backup list", name).String() + "`"}
		}
		a.showPanels(p)
	}
	if slices.ContainsFunc(targets, func(t *apipb.BackupTargetInfo) bool { return t.Archive != "" }) {
		a.offerButtons(a.opener("fetch", a.T("Fetch from the archive"), "name", name))
	}
	return nil
}

// maxListedPoints limits the restore points of one VM on a page.
const maxListedPoints = 500

func (a viewRequest) showBackedUpVMs(p panel, newestFirst []*apipb.BackupPointInfo) {
	byVM, exists := map[string][]*apipb.BackupPointInfo{}, map[string]bool{}
	for _, point := range newestFirst {
		byVM[point.Machine] = append(byVM[point.Machine], point)
	}
	for _, g := range a.Status.Groups {
		exists[g.Name] = true
	}
	a.Health = health{
		Sign: "well", Title: a.T("Restore points: %d", len(newestFirst)),
		Texts: []string{a.T("The list has the VMs that were deleted too. Choose a VM to see its restore points.")},
	}
	p.Title, p.Search, p.Columns = a.T("VMs"), a.T("Name"), a.headings("VM", "Latest restore point", "Restore points", "Stored")
	showPaged(a, p, slices.Sorted(maps.Keys(byVM)), func(name string) []string { return []string{name} }, func(name string) panelRow {
		points, stored := byVM[name], int64(0)
		for _, point := range points {
			stored += point.Stored
		}
		row := panelRow{
			ID: name, Cells: []panelCell{{Text: name, Link: pointsPath(name)}, {AtMs: points[0].AtMs}, numberCell(len(points)), sizeCell(stored)},
		}
		if !exists[name] {
			row.Cells[0].Detail = a.T("not in this cluster")
			if i := slices.IndexFunc(points, func(p *apipb.BackupPointInfo) bool { return p.Damage == "" }); i >= 0 {
				row.Buttons = []form{a.opener("restore-deleted", a.T("Restore"), pointQuery(points[i])...)}
			}
		}
		return row
	})
}

func pointQuery(p *apipb.BackupPointInfo) []string {
	return []string{"name", p.Machine, "point", p.Id, "target", p.Target}
}

func (a viewRequest) pointRow(p *apipb.BackupPointInfo) panelRow {
	kind := []string{a.T("incremental"), unbroken(quantity.Text(p.Stored))}
	if p.Full {
		kind[0] = a.T("full")
	}
	if p.Encrypted {
		kind = append(kind, a.T("encrypted"))
	}
	state := panelCell{Text: a.T("not verified"), Reason: p.Warning}
	if p.Damage != "" {
		state = panelCell{Sign: "bad", Text: a.T("damaged"), Reason: p.Damage}
	} else if p.VerifiedMs > 0 {
		state.Text = a.T("verified")
	}
	row := panelRow{ID: p.Target + "/" + p.Id, Cells: []panelCell{
		{AtMs: p.AtMs}, textCell(strings.Join(kind, ", ")), {Text: p.Target, Detail: p.Schedule}, state,
	}}
	if p.Namesake {
		row.Cells[0].Detail = a.T("another VM with this name")
	}
	row.Buttons, row.Menu = a.pointButtons(p)
	return row
}

// pointButtons returns what the user may do with a restore point: the common actions, and those for its menu.
func (a viewRequest) pointButtons(p *apipb.BackupPointInfo) (buttons, menu []form) {
	var all []form
	offer := func(wizard, label string) {
		if f := a.opener(wizard, label, pointQuery(p)...); f.Path != "" {
			all = append(all, f)
		}
	}
	switch {
	case p.Damage != "":
	case groupNamed(a.Status, p.Machine) == nil:
		offer("restore-deleted", a.T("Restore"))
	case p.Namesake:
		offer("restore-copy", a.T("Restore as new"))
	default:
		offer("restore", a.T("Restore in place"))
		offer("restore-copy", a.T("Restore as new"))
		offer("restore-disk", a.T("Restore one disk"))
	}
	if p.Damage == "" {
		offer("attach", a.T("Get files"))
	}
	offer("verify", a.T("Verify"))
	offer("point-remove", a.T("Delete"))
	const besideMenu = 2
	if len(all) <= besideMenu+1 {
		return all, nil
	}
	return all[:besideMenu], all[besideMenu:]
}
