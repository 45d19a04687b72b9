package agent

import (
	"sync"
	"time"

	"go.uber.org/zap"

	"quorate/cluster/rules/notes"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

const (
	// failureReminder is the interval between events for a background job that keeps failing.
	failureReminder = 24 * time.Hour
	// lastingFailure is how long an action must fail continuously before an event is recorded. Shorter
	// failures are part of failovers, which have their own events.
	lastingFailure = 2 * time.Minute
)

// jobFailures tracks failures of background jobs, so that not every repetition causes an event.
type jobFailures struct {
	// reported has, for each job whose last run failed, the time of its last event.
	reported sync.Map
	// streaks are by lane, and guarded by Agent.mu.
	streaks map[string]failureStreak
}

type failureStreak struct{ first, last time.Time }

func actionJob(lane string) string { return "the action " + lane }

// ReportAttempt records the result of an action that is retried soon. Only a lasting failure causes an event.
func (a *Agent) ReportAttempt(action string, err error) { a.recordResult(action, err) }

// actionFailed reports an action that keeps failing, once in each lastingFailure at most. The caller holds a.mu.
func (a *Agent) actionFailed(lane string, err error) {
	now, streak := a.clock().Now(), a.jobs.streaks[lane]
	if _, failing := a.failing[lane]; !failing || now.Sub(streak.last) > lastingFailure {
		streak.first = now
	}
	if now.Sub(streak.first) >= lastingFailure {
		streak.first = now
		a.ReportJob(actionJob(lane), "", err)
	}
	if a.jobs.streaks == nil {
		a.jobs.streaks = map[string]failureStreak{}
	}
	a.jobs.streaks[lane] = failureStreak{streak.first, now}
}

// ReportJob records the result of a background job. A failure is logged, and causes an event unless the job
// is still failing after a recent event. job is a phrase such as "removing old files"; subject is the event's
// subject, or empty for this node. ReportJob does not wait for the event to be committed.
func (a *Agent) ReportJob(job, subject string, err error) {
	if err == nil || a.Ctx.Err() != nil {
		a.jobs.reported.Delete(job)
		return
	}
	a.Log.Warn("a background job has failed", zap.String("job", job), zap.Error(err))
	now := a.clock().Now()
	if last, failing := a.jobs.reported.Load(job); failing && now.Sub(last.(time.Time)) < failureReminder {
		return
	}
	a.jobs.reported.Store(job, now)
	if subject == "" {
		subject = a.ID.NodeName
	}
	note := notes.Command(subject, catalog.JobFailed.With(job, a.ID.NodeName, message.OfError(err)))
	a.clock().Go(func() {
		if _, err := a.Propose(a.Ctx, note); err != nil {
			a.jobs.reported.Delete(job) // the next failure retries the event
		}
	})
}
