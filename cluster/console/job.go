package console

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"sync"
	"time"

	"go.uber.org/zap"

	"quorate/cluster/api/apipb"
)

const (
	// maxJobs is how many jobs a node knows at once. Those that have ended are forgotten first.
	maxJobs = 200
	// maxRunning is how many of them may run at once.
	maxRunning = 20
	// jobTime limits a job: a large disk is copied for hours.
	jobTime = 24 * time.Hour
	// quickJob is how long a browser waits for a job, so that most pages have its end at once.
	quickJob = 1500 * time.Millisecond
)

// job is something that was begun by a form, and goes on whether anybody looks or not. Other nodes do not
// know it: what it does is shown there by its effect.
type job struct {
	id      string // that of its form
	title   string // in English
	command string // that does the same
	again   string // the address of its wizard, with the answers
	began   time.Time

	mu   sync.Mutex // guards what follows
	step phrase
	end  *outcome // nil: it runs
	err  error
	done chan struct{}
}

// outcome is what came of a job.
type outcome struct {
	Text   phrase
	Next   []link // with texts that are translated
	Made   string // the name of a machine to which the page leads
	Node   string // the same for a node
	Report *apipb.Report
}

type link struct{ Path, Text string }

// jobs are those of this node.
type jobs struct {
	mu  sync.Mutex
	all map[string]*job
}

// errBusy means that too much goes on.
var errBusy = fault("%d tasks of the console run on this node already: wait until one of them has ended", maxRunning)

// begin runs a function as a job of a user. The same form begins one job, however often it is sent.
func (c *Console) begin(j *job, u user, do func(context.Context, service, func(phrase)) (outcome, error)) (*job, error) {
	c.jobs.mu.Lock()
	defer c.jobs.mu.Unlock()
	id := u.name + "/" + j.id
	if old := c.jobs.all[id]; old != nil {
		return old, nil
	}
	running := 0
	oldest := (*job)(nil)
	for _, j := range c.jobs.all {
		if !j.ended() {
			running++
		} else if oldest == nil || j.began.Before(oldest.began) {
			oldest = j
		}
	}
	if running >= maxRunning {
		return nil, errBusy
	}
	if len(c.jobs.all) >= maxJobs {
		maps.DeleteFunc(c.jobs.all, func(_ string, j *job) bool { return j == oldest })
	}
	if c.jobs.all == nil {
		c.jobs.all = map[string]*job{}
	}
	j.began, j.done = time.Now(), make(chan struct{})
	c.jobs.all[id] = j
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), jobTime)
		defer cancel()
		end, err := do(ctx, c.client(u), j.tell)
		c.Log.Info("a task of the console has ended", zap.String("user", u.name), zap.String("task", j.title), zap.Error(err))
		j.mu.Lock()
		defer j.mu.Unlock()
		j.end, j.err = &end, err
		close(j.done)
	}()
	return j, nil
}

// of returns the job that a user has begun with a form; nil: there is none on this node.
func (all *jobs) of(u user, form string) *job {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.all[u.name+"/"+form]
}

func (j *job) tell(step phrase) {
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
	Again         string // the address of the wizard, after a failure
	outcome
}

// jobPage shows what a job does, and at last what came of it.
func jobPage(a asked) error {
	j := a.console.jobs.of(a.User, a.q.Get("id"))
	if j == nil {
		return fault("this node does not know the task: if another node had begun it, its effect is on the other pages")
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	v := &jobView{Command: j.command}
	if j.end != nil {
		v.outcome = *j.end
	}
	a.View = v
	switch {
	case j.end == nil:
		v.Step = j.step.in(a.Lang)
		a.Health = health{Sign: "busy", Title: a.T(j.title), Texts: []string{a.T("This goes on, also when you leave this page.")}}
	case j.err != nil:
		v.outcome, v.Again = outcome{}, j.again
		a.Health = health{Sign: "bad", Title: a.T("%s: this has failed.", a.T(j.title)), Texts: []string{sentence(plain(a.Lang, j.err))}}
	default:
		a.Health = health{Sign: "well", Title: j.end.Text.in(a.Lang)}
		if r := j.end.Report; r != nil && r.Errors+r.Warnings > 0 {
			a.Health.Sign = "risk"
			if r.Errors > 0 {
				a.Health.Sign = "bad"
			}
		}
	}
	return nil
}

// toJob waits a moment for a job, and shows its page.
func toJob(w http.ResponseWriter, r *http.Request, j *job) {
	select {
	case <-j.done:
	case <-time.After(quickJob):
	case <-r.Context().Done():
	}
	http.Redirect(w, r, "/job?id="+url.QueryEscape(j.id), http.StatusSeeOther)
}
