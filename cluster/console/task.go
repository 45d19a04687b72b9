package console

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/quantity"
	"quorate/internal/shell"
)

// operationTitles names the operations on VMs (TaskInfo.operation).
var operationTitles = map[string]phrase{
	"start": say("Startup"), "stop": say("Shutdown"), "save": say("Saving"), "migration": say("Migration"),
	"storage-move": say("Storage move"), "storage-cleanup": say("Cleanup after a storage move"), "checkpoint": say("Checkpoint"),
	"revert": say("Return to a checkpoint"), "merge": say("Merge of checkpoints"), "backup": say("Backup"),
	"replication": say("Replication"), "restore": say("Restoration"), "clone": say("Cloning"),
	"checkpoint-clone": say("Cloning of a checkpoint"), "create": say("Creation"), "import": say("Import of a VM"),
	"rename": say("Renaming"), "template": say("Conversion"), "delete": say("Deletion"),
	"settings-change": say("Change of settings"), "disk-change": say("Change of disks"), "restart": say("Reboot"),
	"disk-copy": say("Copy of disks"), "attach": say("Attached disks of a restore point"),
	"reset": say("Hard reset"), "pause": say("Pausing"), "resume": say("Resumption"),
}

// administratorsCancel are the operations that an operator may not begin, and so may not cancel.
var administratorsCancel = []string{
	"revert", "restore", "clone", "checkpoint-clone", "create", "import", "rename", "template", "delete", "settings-change", "disk-change",
	"attach",
}

func (p page) operationTitle(t *apipb.TaskInfo) string {
	return cmp.Or(operationTitles[t.Operation].in(p.Lang), t.Operation)
}

func hasEnded(t *apipb.TaskInfo) bool {
	return t.State == "done" || t.State == "failed" || t.State == "cancelled"
}

func waitsForKey(t *apipb.TaskInfo) bool {
	return !hasEnded(t) && strings.Contains(t.Reason, "clusterctl backup unlock")
}

// taskState shows the state of a task, and its progress if that is known.
func (p page) taskState(t *apipb.TaskInfo) panelCell {
	c := p.stateCell(t.State, t.Reason)
	if t.State == "running" && t.Total > 0 {
		c.Text, c.Gauge = percent(float64(t.Percent)), new(int64(t.Percent))
		c.Detail = unbroken(quantity.Text(t.Done)) + " / " + unbroken(quantity.Text(t.Total))
		if t.LeftMs >= 1000 {
			c.Detail += ", " + p.T("about %s left", p.spanText(t.LeftMs/1000*1000))
		}
	}
	if isShuttingDown(t) {
		c.Detail = p.T("for less than a minute")
		if lasted := time.Since(time.UnixMilli(t.BegunMs)).Truncate(time.Minute); lasted > 0 {
			c.Detail = p.T("for %s", p.spanText(lasted.Milliseconds()))
		}
	}
	if t.CancelledBy != "" {
		c.Detail = p.T("by %s", t.CancelledBy)
	}
	return c
}

// cancelButton returns the button that cancels a task, if the user may do that. The API checks the tags of the VM. The copy of
// a VM's disks cannot be cancelled.
func (p page) cancelButton(t *apipb.TaskInfo, tags []string) []act {
	if hasEnded(t) || t.State == "cancelling" || t.Operation == "disk-copy" || !p.OperatesVM(tags) ||
		slices.Contains(administratorsCancel, t.Operation) && !p.AdministersVM(tags) {
		return nil
	}
	id, says := strconv.FormatUint(t.Id, 10), p.T("Cancel")
	if t.Operation == "attach" {
		says = p.T("Detach")
	}
	return []act{{Name: "task-cancel", On: t.Machine, To: id, Says: says, Same: command("task cancel", id)}}
}

func isShuttingDown(t *apipb.TaskInfo) bool { return t.Operation == "stop" && t.State == "running" }

// taskButtons returns cancelButton, and for a shutdown also the button that cuts the power.
func (p page) taskButtons(t *apipb.TaskInfo, tags []string) []act {
	buttons := p.cancelButton(t, tags)
	if len(buttons) == 0 || !isShuttingDown(t) {
		return buttons
	}
	return append(buttons, act{
		Name: "task-off", On: t.Machine, To: buttons[0].To, Says: p.T("Switch off"), Same: command("vm stop --hard", shell.Quote(t.Machine)),
		Loses: p.T("This cuts the power of %s. Data that it has not written to its disks is lost.", t.Machine),
	})
}

// switchOffInTask cuts the power of a VM unless its shutdown has ended: the VM may have been started again since.
func switchOffInTask(ctx context.Context, api service, _, number string) error {
	id, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return errButton
	}
	t, err := message(api.TaskShow(ctx, connect.NewRequest(&apipb.TaskRequest{Id: id})))
	if err != nil {
		return err
	} else if !isShuttingDown(t) {
		return fault("the task has finished already")
	}
	return switchOff(ctx, api, t.Machine, "")
}

// unlockButton returns the button that gives a task the key for which it waits, or an empty one.
func (a viewRequest) unlockButton(t *apipb.TaskInfo) form {
	if !waitsForKey(t) {
		return form{}
	}
	return a.opener("unlock", a.T("Give the key again"), "name", t.Machine)
}

func cancelTask(ctx context.Context, api service, _, number string) error {
	id, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return errButton
	}
	t, err := message(api.TaskCancel(ctx, connect.NewRequest(&apipb.TaskRequest{Id: id})))
	if err == nil && t.State == "done" {
		return fault("the task has finished already")
	}
	return err
}

// tasksPage lists the operations in progress, the user's own jobs on this node, and the operations that have ended.
func tasksPage(a viewRequest) error {
	columns := a.headings("Operation", "VM", "State", "Started", "Requested by")
	open := panel{ID: "open", Title: a.T("In progress"), Columns: columns, Empty: a.T("No operation on a VM is in progress.")}
	all := readPart(a, &open, service.TaskList, &apipb.TaskListRequest{}).GetTasks()
	row := func(t *apipb.TaskInfo) panelRow {
		began := panelCell{AtMs: t.BegunMs}
		if t.EndedMs > 0 {
			began.Detail = unbroken(a.T("took %s", a.spanText(max(0, t.EndedMs-t.BegunMs))))
		}
		return panelRow{
			Buttons: []form{a.unlockButton(t)},
			ID:      strconv.FormatUint(t.Id, 10), Acts: a.taskButtons(t, groupNamed(a.Status, t.Machine).GetTags()), Cells: []panelCell{
				{Text: a.operationTitle(t), Reason: t.Detail},
				a.nameCell(t.Machine), a.taskState(t), began,
				textCell(cmp.Or(t.By, a.T("the cluster itself"))),
			},
		}
	}
	var ended []*apipb.TaskInfo
	count := 0
	for _, t := range all {
		if hasEnded(t) {
			ended = append(ended, t)
		} else if count++; count <= pageRows {
			open.Rows = append(open.Rows, row(t))
		}
	}
	if count > pageRows {
		open.Notes = []string{a.T("and %d more", count-pageRows) + ": `clusterctl task list --running`"}
	}
	a.Health = health{
		Sign: "well", Title: a.T("%d tasks in progress", count), Texts: []string{a.T("Tasks continue when you close the page.")},
	}
	if slices.ContainsFunc(all, waitsForKey) {
		a.Health.Sign = "risk"
	}
	a.showPanels(open)
	if jobs := a.console.jobs.startedBy(a.User); len(jobs) > 0 {
		own := panel{ID: "jobs", Title: a.T("Your forms on this node"), Columns: a.headings("Form", "State", "Started")}
		for _, j := range jobs[:min(maxOwnJobs, len(jobs))] {
			own.Rows = append(own.Rows, panelRow{
				ID: j.id, Cells: append(a.jobCells(j), panelCell{AtMs: j.began.UnixMilli()}), Buttons: a.jobButtons(j),
			})
		}
		a.showPanels(own)
	}
	slices.Reverse(ended)
	history := panel{ID: "ended", Title: a.T("Ended"), Columns: columns, Empty: a.T("There are none."), Search: a.T("VM, operation or user")}
	showPaged(a, history, ended, func(t *apipb.TaskInfo) []string {
		return []string{t.Machine, t.Operation, a.operationTitle(t), t.State, a.Word(t.State), t.By}
	}, row)
	return nil
}

// maxOwnJobs limits the user's jobs on the page of tasks.
const maxOwnJobs = 10

// jobCells returns the title of a job, which links to its page, and its state.
func (p page) jobCells(j *job) []panelCell {
	j.mu.Lock()
	defer j.mu.Unlock()
	state := panelCell{Text: p.Word("running"), Detail: j.step.in(p.Lang)}
	if j.err != nil {
		state = panelCell{Sign: "bad", Text: p.Word("failed"), Detail: plain(p.Lang, j.err)}
	} else if j.end != nil {
		state = textCell(j.end.Text.in(p.Lang))
	}
	return []panelCell{{Text: p.T(j.title), Link: "/job?id=" + escape(j.id)}, state}
}

func (p page) jobButtons(j *job) []form {
	if !j.cancellable || j.ended() {
		return nil
	}
	return []form{{"/wizard?do=job-cancel&job=" + escape(j.id), p.T("Cancel")}}
}

var cancelJob = wizard{
	title: "Cancel a task", intro: "It ends without a result.", operators: true, byTag: true, back: backTo("/tasks"), fields: carrying("job"),
	prepare: func(a viewRequest, in input) (plan, error) {
		j := a.console.jobs.of(a.User, in.get("job"))
		if j == nil || a.jobButtons(j) == nil {
			return plan{}, fault("this node runs no such task of yours that can be cancelled")
		}
		return plan{
			Title: a.T("Cancel this task?"), Facts: []fact{{a.T("Form"), a.T(j.title)}}, Command: j.command + "\n^C",
			run: func(context.Context, service, func(phrase)) (outcome, error) {
				j.cancel()
				<-j.done
				return outcome{Text: say("The task was cancelled.")}, nil
			},
		}, nil
	},
}

// taskBar is the list of the operations in progress at the bottom of every page.
type taskBar struct {
	Count   int
	Preview string // describes the first tasks while the list is collapsed
	Rows    []panelRow
}

// maxInBar limits the tasks that the bar lists.
const maxInBar = 8

// openTasks is what the bar needs from the cluster.
type openTasks struct {
	tasks []*apipb.TaskInfo
	tags  map[string][]string // by VM; only read for a user whose rights depend on tags
}

func readOpenTasks(ctx context.Context, api service, u user) (openTasks, error) {
	res, err := message(api.TaskList(ctx, connect.NewRequest(&apipb.TaskListRequest{})))
	open := openTasks{tasks: slices.DeleteFunc(res.GetTasks(), hasEnded), tags: map[string][]string{}}
	if len(open.tasks) > 0 && len(u.grants.All()) > 0 {
		s, _ := message(api.Status(ctx, connect.NewRequest(&apipb.StatusRequest{}))) // without it, the tasks have no buttons
		for _, g := range s.GetGroups() {
			open.tags[g.Name] = g.Tags
		}
	}
	return open, err
}

func (c *Console) openTasksOf(u user) reading[openTasks] {
	return c.tasks.get(u.rightsKey(), func(ctx context.Context) (openTasks, error) { return readOpenTasks(ctx, c.client(u), u) })
}

// taskBarOf returns the bar for a page, or nil if nothing is in progress or the tasks cannot be read.
func (c *Console) taskBarOf(p page) *taskBar {
	if path, _, _ := strings.Cut(p.Path, "?"); p.User.name == "" || path == "/tasks" {
		return nil
	}
	found := c.openTasksOf(p.User)
	bar := &taskBar{}
	var preview []string
	if !found.late && !p.Status.GetStale() { // without quorum the last result would stay for a minute
		bar.Count = len(found.value.tasks)
	}
	for _, t := range found.value.tasks[:min(maxInBar, bar.Count)] {
		state := p.taskState(t)
		preview = append(preview, t.Machine+": "+strings.ToLower(p.operationTitle(t))+", "+state.Text)
		bar.Rows = append(bar.Rows, panelRow{
			ID: strconv.FormatUint(t.Id, 10), Acts: p.taskButtons(t, found.value.tags[t.Machine]),
			Cells: []panelCell{{Text: t.Machine, Detail: p.operationTitle(t)}, state},
		})
	}
	for _, j := range c.jobs.startedBy(p.User) {
		if !j.ended() && p.Path != "/job?id="+escape(j.id) {
			bar.Count++
			bar.Rows = append(bar.Rows, panelRow{ID: j.id, Cells: p.jobCells(j), Buttons: p.jobButtons(j)})
			preview = append(preview, p.T(j.title))
		}
	}
	if bar.Preview = strings.Join(preview, "; "); bar.Count == 0 {
		return nil
	}
	return bar
}

// Page returns the page, for templates that pass it on.
func (p page) Page() page { return p }
