package checker

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"quorate/internal/message"
)

func TestCheckThatHangsFailsAndDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, release := newProbes(t.Context()), make(chan struct{})
		var runs atomic.Int32
		hung := check[bool]{key: "hung", every: time.Second, run: func(context.Context) (bool, message.Text) {
			runs.Add(1)
			<-release
			return true, message.Text{}
		}}
		well := check[bool]{key: "well", every: time.Second, run: func(context.Context) (bool, message.Text) { return true, message.Text{} }}
		latest(p, hung)
		latest(p, well)
		synctest.Wait()
		if _, known := latest(p, hung); known {
			t.Error("a check has a result before it has ended")
		}
		if got, known := latest(p, well); !known || !got.value {
			t.Errorf("beside a check that hangs, another has %+v, %v", got, known)
		}
		<-time.After(hangsAfter)
		p.forgetUnused()
		p.forgetUnused()
		if got, known := latest(p, hung); !known || got.fault.IsZero() || runs.Load() != 1 {
			t.Errorf("a check that hangs has %+v, %v after %d starts; want a fault, and one start", got, known, runs.Load())
		}
		close(release)
		synctest.Wait()
		if got, _ := latest(p, hung); !got.fault.IsZero() {
			t.Errorf("a check that has ended well keeps the fault %q", got.fault)
		}
	})
}

func TestFaultOfAMomentIsNotReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProbes(t.Context())
		faults := []string{"missing", ""}
		replaced := check[bool]{key: "file", every: time.Hour, run: func(context.Context) (bool, message.Text) {
			fault := faults[0]
			faults = faults[1:]
			return true, message.Plain(fault)
		}}
		latest(p, replaced)
		<-p.finished
		if got, known := latest(p, replaced); !known || !got.fault.IsZero() {
			t.Errorf("got %+v, %v; want the result of the second look", got, known)
		}
	})
}

func TestOnlyANewSubjectMakesACheckDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProbes(t.Context())
		runs := 0
		target := check[int]{key: "target", every: time.Hour, run: func(context.Context) (int, message.Text) {
			runs++
			return runs, message.Text{}
		}}
		for _, step := range []struct {
			subjects      []string
			before, after int
		}{{[]string{"web"}, 0, 1}, {[]string{"sql", "web"}, 1, 2}, {[]string{"sql"}, 2, 2}} {
			target.subjects = step.subjects
			before, _ := latest(p, target)
			synctest.Wait()
			if after, _ := latest(p, target); before.value != step.before || after.value != step.after {
				t.Errorf("with %v the results are of the runs %d and %d, want %d and %d", step.subjects, before.value, after.value,
					step.before, step.after)
			}
		}
	})
}
