package console

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"quorate/cluster/api/apipb"
)

const (
	// maxJobs is the number of jobs that a node remembers. Finished jobs are forgotten first.
	maxJobs = 200
	// maxRunning limits the number of concurrent jobs, and maxRunningPerUser those of one user.
	maxRunning        = 60
	maxRunningPerUser = 20
	// jobTime is the timeout of a job. Copying a large disk takes hours.
	jobTime = 24 * time.Hour
	// quickJob is how long a request waits for its job, so that most job pages show the result immediately.
	quickJob = 1500 * time.Millisecond
)

// job is an operation that a form started. It continues even if no page is open. Other nodes do not know the
// job and show only its effects.
type job struct {
	id      string // ID of the form that started the job
	user    string
	title   string // in English
	command string // equivalent clusterctl command
	again   string // URL of the wizard, with the answers filled in
	back    string // page that shows the result; optional
	began   time.Time
	// cancellable allows the user to call cancel.
	cancellable bool
	cancel      context.CancelFunc

	mu   sync.Mutex // guards the following fields
	step phrase
	end  *outcome // nil while the job is running
	err  error
	done chan struct{}
}

// outcome is the result of a job.
type outcome struct {
	Text   phrase
	Next   []link // links whose texts are translated
	Made   string // name of a VM to link to
	Node   string // name of a node to link to
	Report *apipb.Report
	Facts  []fact // results to read or copy; their names are translated
	// ShowsPage shows the job's own page even if it was quick, because its link to the VM is the next step.
	ShowsPage bool
	// Partial means that some of several operations have failed. Facts has the result of each.
	Partial bool
}

type link struct{ Path, Text string }

// jobs holds the jobs of this node.
type jobs struct {
	mu  sync.Mutex
	all map[string]*job
}

// errBusy means that too many jobs are running.
var errBusy = fault("%d console tasks are already running on this node: wait until one of them finishes", maxRunning)

var errOwnJobs = fault("you have %d console tasks running on this node, the limit for a user: wait until one of them finishes",
	maxRunningPerUser)

// admitLocked refuses another job of a user if too many are running.
func (all *jobs) admitLocked(user string) error {
	var running, own int
	for _, j := range all.all {
		if j.ended() {
			continue
		}
		running++
		if j.user == user {
			own++
		}
	}
	switch {
	case own >= maxRunningPerUser:
		return errOwnJobs
	case running >= maxRunning:
		return errBusy
	}
	return nil
}

// forgetOneLocked forgets the oldest finished job of the user who has the most, so that no user displaces the results of others.
func (all *jobs) forgetOneLocked() {
	var finished []*job
	count := map[string]int{}
	for _, j := range all.all {
		if j.ended() {
			finished = append(finished, j)
			count[j.user]++
		}
	}
	oldest := slices.MinFunc(finished, func(x, y *job) int { return cmp.Or(count[y.user]-count[x.user], x.began.Compare(y.began)) })
	maps.DeleteFunc(all.all, func(_ string, j *job) bool { return j == oldest })
}

// begin runs do as a job of the user. A form starts only one job, however often it is submitted.
func (c *Console) begin(j *job, u user, do work) (*job, error) {
	c.jobs.mu.Lock()
	defer c.jobs.mu.Unlock()
	id := u.name + "/" + j.id
	if old := c.jobs.all[id]; old != nil {
		return old, nil
	}
	if err := c.jobs.admitLocked(u.name); err != nil {
		return nil, err
	}
	if len(c.jobs.all) >= maxJobs { // more than can be running
		c.jobs.forgetOneLocked()
	}
	if c.jobs.all == nil {
		c.jobs.all = map[string]*job{}
	}
	j.user, j.began, j.done = u.name, time.Now(), make(chan struct{})
	c.jobs.all[id] = j
	ctx, cancel := context.WithTimeout(context.Background(), jobTime)
	j.cancel = cancel
	go func() {
		defer cancel()
		end, err := do(ctx, c.client(u), j.setStep)
		if err != nil && errors.Is(ctx.Err(), context.Canceled) {
			err = fault("you have cancelled it")
		}
		c.Log.Info("console task finished", zap.String("user", u.name), zap.String("task", j.title), zap.Error(err))
		c.forgetCaches()
		j.mu.Lock()
		defer j.mu.Unlock()
		j.end, j.err = &end, err
		close(j.done)
	}()
	return j, nil
}

// of returns the job that the user started with the form, or nil if this node has none.
func (all *jobs) of(u user, form string) *job {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.all[u.name+"/"+form]
}

// startedBy returns the jobs of a user, newest first.
func (all *jobs) startedBy(u user) (out []*job) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, j := range all.all {
		if j.user == u.name {
			out = append(out, j)
		}
	}
	slices.SortFunc(out, func(x, y *job) int { return y.began.Compare(x.began) })
	return out
}

func (j *job) setStep(step phrase) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.step = step
}

func (j *job) ended() bool {
	select {
	case <-j.done:
		return true
	default:
		return false
	}
}

type jobView struct {
	Step, Command string
	Again         string // URL of the wizard, set after a failure
	Back          string
	Cancel        []form
	outcome
}

// jobPage renders the progress of a job and finally its result.
func jobPage(a viewRequest) error {
	j := a.console.jobs.of(a.User, a.q.Get("id"))
	if j == nil {
		return fault("this node does not know the task: if another node started it, the other pages show its effect")
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	v := &jobView{Command: j.command, Back: cmp.Or(j.back, "/"), Cancel: a.jobButtons(j)}
	if j.end != nil {
		v.outcome = *j.end
	}
	a.View = v
	switch {
	case j.end == nil:
		v.Step = j.step.in(a.Lang)
		a.Health = health{Sign: "busy", Title: a.T(j.title), Texts: []string{a.T("The task continues even if you leave this page.")}}
	case j.err != nil:
		v.outcome, v.Again = outcome{}, j.again
		a.Health = health{Sign: "bad", Title: a.T("%s: failed.", a.T(j.title)), Texts: []string{sentence(plain(a.Lang, j.err))}}
	default:
		a.Health = health{Sign: "well", Title: j.end.Text.in(a.Lang)}
		if j.end.Partial {
			a.Health.Sign = "bad"
		}
		if r := j.end.Report; r != nil && r.Errors+r.Warnings > 0 {
			a.Health.Sign = "risk"
			if r.Errors > 0 {
				a.Health.Sign = "bad"
			}
		}
	}
	return nil
}

// awaitBriefly gives a quick job the time to finish.
func (j *job) awaitBriefly(ctx context.Context) {
	select {
	case <-j.done:
	case <-time.After(quickJob):
	case <-ctx.Done():
	}
}

// failure returns the error of a job that has failed.
func (j *job) failure() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.err
}

// toJob redirects to the page of a job. If the job has succeeded and one sentence says it all, it redirects to the
// page on which the user started.
func (c *Console) toJob(w http.ResponseWriter, r *http.Request, j *job) {
	j.mu.Lock()
	defer j.mu.Unlock()
	to := "/job?id=" + url.QueryEscape(j.id)
	end := j.end
	if j.back != "" && end != nil && j.err == nil && !end.ShowsPage && end.Report == nil && len(end.Facts)+len(end.Next) == 0 {
		setResultCookie(w, end.Text.in(langOf(r)))
		to = j.back
	}
	http.Redirect(w, r, to, http.StatusSeeOther)
}
