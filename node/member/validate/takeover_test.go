package validate

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/host/disk"
	"quorate/host/disk/san"
)

// asked modifies the responses to a step with the given reservation type. Arbitration uses the witness's
// type.
func asked(step string, typ uint32, do func(*apipb.ProbeLunResponse)) func(*apipb.ProbeLunRequest, *apipb.ProbeLunResponse) {
	return answering(step, func(q *apipb.ProbeLunRequest, r *apipb.ProbeLunResponse) {
		if q.Type == typ {
			do(r)
		}
	})
}

// both makes both nodes of a pair get the same responses, as from one target.
func both(answer func(*apipb.ProbeLunRequest, *apipb.ProbeLunResponse)) func(a, b *fake) {
	return func(a, b *fake) { a.answer, b.answer = answer, answer }
}

func granted(r *apipb.ProbeLunResponse) { r.Conflict = false }
func denied(r *apipb.ProbeLunResponse)  { r.Conflict = true }

// reported changes what the target says that it supports.
func reported(do func(*apipb.ProbeLunResponse)) func(*apipb.ProbeLunRequest, *apipb.ProbeLunResponse) {
	return answering("capabilities", func(_ *apipb.ProbeLunRequest, r *apipb.ProbeLunResponse) { do(r) })
}

// held changes the answers to writes while a LUN has the reservation of a witness.
func held(f *fake, do func(*apipb.ProbeLunResponse)) {
	f.answer = answering("write", func(q *apipb.ProbeLunRequest, r *apipb.ProbeLunResponse) {
		if have, err := f.luns[q.Url].Nexus("look").Reservations(context.Background()); err == nil && have.Type == disk.WriteExclusive {
			do(r)
		}
	})
}

var unusable = []string{"Witness", "Volume"}

// takeovers lists the faults that the takeover and write cache tests must find.
var takeovers = []finding{
	{
		"two winners", both(asked("reserve", witnessType, granted)), "Arbitration", Failed, "s1, s2 all reserved the LUN at the same moment",
		unusable,
	},
	{"no winner", both(asked("reserve", witnessType, denied)), "Arbitration", Failed, "of s1, s2, nobody reserved the LUN", unusable},
	{
		"a holder that nobody can challenge", both(asked("preempt", witnessType, denied)), "Arbitration", Failed,
		"nobody took the LUN over from s", unusable,
	},
	{"controllers that share no reservations", func(_, b *fake) {
		b.answer = answering("read-keys", func(_ *apipb.ProbeLunRequest, r *apipb.ProbeLunResponse) {
			if r.Type == witnessType {
				r.Holder++
			}
		})
	}, "Arbitration", Failed, "s2 sees the holder 0x", unusable},
	{"a loser that writes", func(_, b *fake) { held(b, granted) }, "Arbitration", Failed, "s1 has the LUN, but s2 can still write", unusable},
	{"a winner that cannot write", func(_, b *fake) { held(b, denied) }, "Arbitration", Failed, "s2 has the LUN, but cannot write", unusable},
	{"old data after a takeover", func(_, b *fake) {
		b.answer = answering("check", func(_ *apipb.ProbeLunRequest, r *apipb.ProbeLunResponse) { r.Error = "it reads other data" })
	}, "Failover", Failed, "the takeover from s1 fails: s2, check: it reads other data", unusable},
	{"no reset", func(a, _ *fake) {
		a.answer = answering("fence", func(_ *apipb.ProbeLunRequest, r *apipb.ProbeLunResponse) { r.Error = "LOGICAL UNIT RESET: refused" })
	}, "Failover", Failed, "the takeover from s2 fails: s1, fence: LOGICAL UNIT RESET: refused", unusable},
	{
		"a slow reset", func(a, _ *fake) { a.fence = 4 * time.Second }, "Failover", Warning, "s1 from s2 in 4s, s2 from s1 in 0s",
		[]string{"Simultaneous failover"},
	},
	{"a reset that is lost beside others", func(a, b *fake) {
		var before, lost atomic.Int32
		both(answering("fence", func(_ *apipb.ProbeLunRequest, r *apipb.ProbeLunResponse) {
			if before.Add(1) > 4 && lost.Add(1) == 1 { // two for each LUN alone
				r.Error = "LOGICAL UNIT RESET: no answer"
			}
		}))(a, b)
	}, "Simultaneous failover", Failed, "LOGICAL UNIT RESET: no answer", unusable},
	{"no flush of the cache", both(answering("flush", func(_ *apipb.ProbeLunRequest, r *apipb.ProbeLunResponse) {
		r.Error = "SYNCHRONIZE CACHE (10): not supported by the target"
	})), "Write cache", Failed, "It refuses to flush its cache", unusable},
	{"FUA that is promised and refused", both(answering("fua", func(_ *apipb.ProbeLunRequest, r *apipb.ProbeLunResponse) {
		r.Error = "sense key 5, 24/00"
	})), "Write cache", Warning, "writes with FUA are refused although the target reports that it supports them", nil},
	{
		"a cache that is not reported", both(reported(func(r *apipb.ProbeLunResponse) { r.WriteCache = nil })), "Write cache", Warning,
		"no caching mode page", nil,
	},
	{
		"no write cache", both(reported(func(r *apipb.ProbeLunResponse) { *r.WriteCache, *r.Fua = false, false })), "Write cache", Passed,
		"(WCE=0): acknowledged writes survive a loss of power. SYNCHRONIZE CACHE succeeds; FUA is not supported", nil,
	},
}

// TestDataAtTheEndIsSpared checks that takeovers are tested without test data if the end of the LUN is in
// use.
func TestDataAtTheEndIsSpared(t *testing.T) {
	a, b := pair()
	both(answering("mark", func(_ *apipb.ProbeLunRequest, r *apipb.ProbeLunResponse) { r.Spared = true }))(a, b)
	rep := validated(t, Options{}, a, b)
	if c := check(t, rep, "Failover"); c.Result != Passed || !strings.Contains(c.Text, "no test data was written") {
		t.Errorf("Failover check = %v, want passed without test data", c)
	}
	if steps := append(a.steps, b.steps...); slices.Contains(steps, "check") || slices.Contains(steps, "unmark") {
		t.Errorf("steps = %v, want neither check nor unmark", steps)
	}
}

// TestNoResetsInRunningCluster checks that a LUN is taken over without a reset while VMs may use other LUNs.
func TestNoResetsInRunningCluster(t *testing.T) {
	a, b := pair()
	a.desc.Joined, b.desc.Joined = true, true
	if c := check(t, validated(t, Options{}, a, b), "Failover"); c.Result != Passed {
		t.Errorf("Failover check = %v, want passed", c)
	}
	if slices.Contains(append(a.steps, b.steps...), "fence") || a.luns[volumeLUN].Resets() > 0 {
		t.Error("validation fenced or reset a LUN of a running cluster")
	}
}

// TestWitnessInUse checks that nodes do not contend for a cluster's witness, but must see the same holder.
func TestWitnessInUse(t *testing.T) {
	for _, c := range []struct {
		more   uint64
		result string
		text   string
	}{
		{0, Passed, "as the witness, so the nodes did not contend for it"},
		{1, Failed, "s1 sees the holder 0x0000000000000007, type 1 and the keys [7], but s2 sees the holder 0x0000000000000008"},
	} {
		a, b := pair()
		a.desc.Joined = true
		b.desc.Joined = true
		a.desc.Disks = map[string]string{"naa.1": "the witness"}
		host := a.luns[witnessLUN].Nexus("host")
		for _, r := range []disk.ReserveOut{
			{Action: disk.RegisterIgnore, ServiceKey: 7}, {Action: disk.ReserveAction, Key: 7, Type: disk.WriteExclusive},
		} {
			if err := host.Reserve(t.Context(), r); err != nil {
				t.Fatal(err)
			}
		}
		b.answer = answering("read-keys", func(_ *apipb.ProbeLunRequest, r *apipb.ProbeLunResponse) { r.Holder += c.more })
		if k := check(t, validated(t, Options{}, a, b), "Arbitration"); k.Result != c.result || !strings.Contains(k.Text, c.text) {
			t.Errorf("Arbitration check = %v, want %s with %q", k, c.result, c.text)
		}
	}
}

// TestKernelOfAClusterIsSpared checks that a cluster member does not open kernel-attached LUNs.
func TestKernelOfAClusterIsSpared(t *testing.T) {
	a, b := pair()
	b.desc.Joined = true
	rep := validated(t, Options{Disks: []string{"/dev/sdz"}}, a, b)
	for _, c := range rep.Checks {
		if c.Name != "SAN answers" {
			continue
		}
		if want := map[string]string{
			"s1": "disk /dev/sdz: no such device", "s2": "disk /dev/sdz: a node of a cluster does not test LUNs of its kernel",
		}[c.Subject]; c.Result != Failed || c.Text != want {
			t.Errorf("got check %v, want failed with %q", c, want)
		}
	}
}

// check is the first check of a name.
func check(t *testing.T, rep *apipb.Report, name string) *apipb.Check {
	t.Helper()
	i := slices.IndexFunc(rep.Checks, func(c *apipb.Check) bool { return c.Name == name })
	if i < 0 {
		t.Fatalf("the report has no check %q: %v", name, rep.Checks)
	}
	return rep.Checks[i]
}

// TestNodeDiesInTheTest checks that when a node hangs in any step, the other node removes its keys and the
// report names it.
func TestNodeDiesInTheTest(t *testing.T) {
	for step, name := range map[string]string{
		"reserve": "Reservations", "preempt": "Reservations", "fence": "Failover", "mark": "Failover", "flush": "Write cache",
	} {
		synctest.Test(t, func(t *testing.T) {
			a, b := pair()
			a.hang = step
			c := check(t, validated(t, Options{}, a, b), name)
			if c.Result == Passed || !strings.Contains(c.Text, "s1, "+step) {
				t.Errorf("with a hang in %s, check = %v, want a finding that names s1 and the step", step, c)
			}
			for url, m := range a.luns {
				if have, err := m.Nexus("look").Reservations(t.Context()); err != nil || len(have.Keys) > 0 || have.Type != 0 {
					t.Errorf("hang in %s: Reservations of %s = %+v, %v, want none", step, url, have, err)
				}
			}
		})
	}
}

// TestClusterTakesTheLUNMeanwhile checks that when a cluster takes the LUN during any step, its key is kept
// and the test is skipped.
func TestClusterTakesTheLUNMeanwhile(t *testing.T) {
	for step, name := range map[string]string{
		"reserve": "Reservations", "preempt": "Reservations", "fence": "Failover", "mark": "Failover", "unmark": "Failover",
	} {
		a, b := pair()
		var once sync.Once
		a.at = func(q *apipb.ProbeLunRequest) {
			if q.Step != step || q.Url != witnessLUN {
				return
			}
			once.Do(func() {
				owner := a.luns[witnessLUN].Nexus("owner")
				for _, r := range []disk.ReserveOut{
					{Action: disk.RegisterIgnore, ServiceKey: 99},
					{Action: disk.Clear, Key: 99},
					{Action: disk.RegisterIgnore, ServiceKey: 99},
					{Action: disk.ReserveAction, Key: 99, Type: disk.WriteExclusiveRegistrantsOnly},
				} {
					if err := owner.Reserve(t.Context(), r); err != nil {
						t.Error(err)
					}
				}
			})
		}
		b.at = a.at
		rep := validated(t, Options{}, a, b)
		if c := check(t, rep, name); c.Result != Skipped || c.Text != errTaken.Error() {
			t.Errorf("with the LUN taken in %s, check = %v, want skipped with errTaken", step, c)
		}
		have, err := a.luns[witnessLUN].Nexus("observer").Reservations(t.Context())
		if err != nil || !slices.Equal(have.Keys, []disk.Key{99}) || have.Holder != 99 {
			t.Errorf("LUN taken in %s: Reservations = %+v, %v, want only the cluster's key 99 as holder", step, have, err)
		}
	}
}

// TestLeftovers checks that a validation removes the reservations left after all nodes lost power during a
// test, but does not touch a LUN that another validation is testing.
func TestLeftovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := pair()
		dead := a.luns[witnessLUN].Nexus("of a session that ended")
		for _, r := range []disk.ReserveOut{
			{Action: disk.RegisterIgnore, ServiceKey: disk.Key(san.ProbeKeys | 1)},
			{Action: disk.ReserveAction, Key: disk.Key(san.ProbeKeys | 1), Type: disk.WriteExclusive},
		} {
			if err := dead.Reserve(t.Context(), r); err != nil {
				t.Fatal(err)
			}
		}
		rep := validated(t, Options{}, a, b)
		if c := check(t, rep, "Leftovers"); rep.Errors+rep.Warnings > 0 || c.Result != Passed || !strings.Contains(c.Text, "were removed: 1") {
			t.Errorf("checks = %v, want one leftover key removed and no findings", rep.Checks)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		a, b := pair()
		ctx, end := context.WithCancel(t.Context())
		other := a.luns[witnessLUN].Nexus("of another validation")
		key := disk.ReserveOut{Action: disk.RegisterIgnore, ServiceKey: disk.Key(san.ProbeKeys | 1)}
		if err := other.Reserve(ctx, key); err != nil {
			t.Fatal(err)
		}
		var work sync.WaitGroup
		work.Go(func() {
			for ctx.Err() == nil {
				_ = other.Reserve(ctx, key)
				time.Sleep(stillFor / 4)
			}
		})
		c := check(t, validated(t, Options{}, a, b), "Leftovers")
		if have, err := other.Reservations(t.Context()); c.Result != Skipped || err != nil || len(have.Keys) != 1 {
			t.Errorf("check = %v, Reservations = %+v, %v, want skipped and the key kept", c, have, err)
		}
		end()
		work.Wait()
	})
}
