package kit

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
	"quorate/internal/message"
	"quorate/ui/console/i18n"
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

// job is an operation that a form started. It continues even if no page is open. Other nodes know only that it
// has begun, and the sentence of its result.
type job struct {
	ID      string // ID of the form that started the job
	user    string
	Title   string // in English
	command Command
	again   string  // URL of the wizard, with the answers filled in
	fields  []Field // those of the wizard, whose labels an error names
	back    string  // page that shows the result; optional
	Began   time.Time
	// cancellable allows the user to call cancel.
	cancellable bool
	cancel      context.CancelFunc
	// asRoot means that an owner has confirmed the job. Its results may be secret, and are only for the same session.
	asRoot  bool
	session string

	mu   sync.Mutex // guards the following fields
	step i18n.Phrase
	end  *Outcome // nil while the job is running
	err  error
	Done chan struct{}
}

// Outcome is the result of a job.
type Outcome struct {
	Text   i18n.Phrase
	Next   []Link // links whose texts are translated
	Made   string // name of a VM to link to
	Node   string // name of a node to link to
	Report *apipb.Report
	Facts  []Fact // results to read or copy; their names are translated
	// Listing is a text of several lines to read or copy, and Download a file to save. Both are optional.
	Listing  string
	Download *Download
	// Secret means that Listing is a credential. Like a Download, it is only for the session that has started the job, and expires.
	Secret bool
	// ShowsPage shows the job's own page even if it was quick, because its link to the VM is the next step.
	ShowsPage bool
	// Warnings has what did not go as asked.
	Warnings []message.Text
	// Partial means that some of several operations have failed. Facts has the result of each.
	Partial bool
	// Failures has the error, or nil, for each of Facts. An error replaces the text of its fact.
	Failures []error
}

func (o *Outcome) isOneSentence() bool {
	return !o.ShowsPage && o.Report == nil && o.Download == nil && o.Listing == "" && len(o.Facts)+len(o.Next)+len(o.Warnings) == 0
}

// Link is a link to a page.
type Link struct{ Path, Text string }

// jobs holds the jobs of this node.
type jobs struct {
	mu  sync.Mutex
	all map[string]*job
}

// errBusy means that too many jobs are running.
var errBusy = i18n.Fault("%d console tasks are already running on this node: wait until one of them finishes", maxRunning)

var errOwnJobs = i18n.Fault("you have %d console tasks running on this node, the limit for a user: wait until one of them finishes",
	maxRunningPerUser)

// admitLocked refuses another job of a user if too many are running.
func (all *jobs) admitLocked(user string) error {
	var running, own int
	for _, j := range all.all {
		if j.Ended() {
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
		if j.Ended() {
			finished = append(finished, j)
			count[j.user]++
		}
	}
	oldest := slices.MinFunc(finished, func(x, y *job) int { return cmp.Or(count[y.user]-count[x.user], x.Began.Compare(y.Began)) })
	maps.DeleteFunc(all.all, func(_ string, j *job) bool { return j == oldest })
}

// begin runs do as a job of the user. A form starts only one job, however often it is submitted.
func (s *Server) begin(j *job, u User, do Work) (*job, error) {
	s.Jobs.mu.Lock()
	defer s.Jobs.mu.Unlock()
	id := u.Name + "/" + j.ID
	if old := s.Jobs.all[id]; old != nil {
		return old, nil
	}
	if err := s.Jobs.admitLocked(u.Name); err != nil {
		return nil, err
	}
	if len(s.Jobs.all) >= maxJobs { // more than can be running
		s.Jobs.forgetOneLocked()
	}
	if s.Jobs.all == nil {
		s.Jobs.all = map[string]*job{}
	}
	j.user = u.Name
	j.session = u.Session
	j.Began = time.Now()
	j.Done = make(chan struct{})
	s.Jobs.all[id] = j
	ctx, cancel := context.WithTimeout(context.Background(), jobTime)
	j.cancel = cancel
	go func() {
		defer cancel()
		end, err := s.once(ctx, j, u, do)
		if err != nil && errors.Is(ctx.Err(), context.Canceled) {
			err = i18n.Fault("you have cancelled it")
		}
		s.Log.Info("console task finished", zap.String("user", u.Name), zap.String("task", j.Title), zap.Error(err))
		s.forgetCaches()
		j.mu.Lock()
		j.end, j.err = new(end), err
		j.mu.Unlock()
		close(j.Done)
		if end.Download != nil || end.Secret {
			time.AfterFunc(downloadTime, j.dropSecrets)
		}
		s.publish(context.Background(), j)
	}()
	return j, nil
}

// Of returns the job that the user started with the form, or nil if this node has none.
func (all *jobs) Of(u User, form string) *job {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.all[u.Name+"/"+form]
}

func (j *job) setStep(step i18n.Phrase) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.step = step
}

// Ended reports whether the job has succeeded or failed.
func (j *job) Ended() bool {
	select {
	case <-j.Done:
		return true
	default:
		return false
	}
}

// awaitBriefly gives a quick job the time to finish.
func (j *job) awaitBriefly(ctx context.Context) {
	select {
	case <-j.Done:
	case <-time.After(quickJob):
	case <-ctx.Done():
	}
}

// Failure returns the error of a job that has failed.
func (j *job) Failure() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.err
}

func jobPath(form string) string { return "/job?id=" + url.QueryEscape(form) }

// toJob redirects to the page of a job. If the job has succeeded and one sentence says it all, it redirects to the
// page on which the user started.
func (s *Server) toJob(w http.ResponseWriter, r *http.Request, j *job) {
	j.mu.Lock()
	defer j.mu.Unlock()
	to := jobPath(j.ID)
	end := j.end
	if j.back != "" && end != nil && j.err == nil && end.isOneSentence() {
		SetResultCookie(w, end.Text.In(i18n.LanguageOf(r)))
		to = j.back
	}
	http.Redirect(w, r, to, http.StatusSeeOther)
}
