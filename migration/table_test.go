package migration

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// drive feeds inputs, a tenth of a second apart, and returns the names of the
// effects.
func drive(s *Source, inputs ...SourceInput) string {
	now := time.Unix(0, 0)
	var names []string
	for _, in := range inputs {
		now = now.Add(100 * time.Millisecond)
		if w, ok := in.(wait); ok {
			now = now.Add(time.Duration(w))
			in = Tick{}
		}
		for _, e := range s.Step(now, in) {
			name := strings.TrimPrefix(fmt.Sprintf("%T", e), "migration.")
			if f, ok := e.(SourceFinished); ok {
				name += ":" + f.Outcome.String()
			}
			names = append(names, name)
		}
	}
	return strings.Join(names, " ")
}

// wait advances the clock.
type wait time.Duration

func (wait) sourceInput() {}

func status(r Run, tr Transfer) SourceInput { return SourceStatus{Run: r, Transfer: tr} }

// Inputs for a Source.
var (
	running = status(Running, TransferNone)
	active  = status(Running, TransferActive)
	failed  = status(Running, TransferFailed)
	device  = status(Finishing, TransferDevice)
	sent    = status(Sent, TransferCompleted)
	// copying holds the inputs up to the start of the copy, and both those until source and target are
	// complete.
	copying = []SourceInput{running, Begin{}, TargetReady{}, ItsTurn{}, active}
	both    = slices.Clip(slices.Concat(copying, []SourceInput{device, sent, TargetLoaded{}}))
)

// begun lists the effects of a source up to the start of the copy.
const begun = "PrepareTarget AwaitTurn StartTransfer "

// failures lists failure scenarios with the expected effects.
var failures = []struct {
	name   string
	inputs []SourceInput
	want   string
}{
	{
		"it goes well", append(both, Answered{Answer: AnswerCommitted}, TargetRunning{}),
		begun + "ProposeSwitch TellRun KillSource CloseRelay SourceFinished:moved",
	},
	{
		"the target is not made",
		[]SourceInput{running, Begin{}, TargetFailed{Reason: "no memory"}},
		"PrepareTarget CloseRelay KillTarget SourceFinished:stayed",
	},
	{
		"the VM is not running",
		[]SourceInput{status(Paused, TransferNone), Begin{}, TargetReady{}, ItsTurn{}},
		"PrepareTarget AwaitTurn CloseRelay KillTarget SourceFinished:stayed",
	},
	{
		"its turn comes after an hour, which is not counted",
		append([]SourceInput{running, Begin{}, TargetReady{}, wait(time.Hour)}, ItsTurn{}, active, active),
		"PrepareTarget AwaitTurn StartTransfer",
	},
	{
		"the target ends while it waits for its turn",
		[]SourceInput{running, Begin{}, TargetReady{}, TargetFailed{Reason: "killed"}},
		"PrepareTarget AwaitTurn CloseRelay KillTarget SourceFinished:stayed",
	},
	{
		"cancelled while it waits for its turn",
		[]SourceInput{running, Begin{}, TargetReady{}, Cancel{"x"}, ItsTurn{}},
		"PrepareTarget AwaitTurn CloseRelay KillTarget SourceFinished:stayed",
	},
	{
		"cancelled while copying", append(copying, Cancel{"x"}, active, failed),
		begun + "CloseRelay KillTarget SourceFinished:stayed",
	},
	{
		"the relay breaks while copying", append(copying, RelayBroken{"x"}, failed, failed),
		begun + "CloseRelay KillTarget SourceFinished:stayed",
	},
	{
		"the target dies in pre-switchover", append(copying, status(Finishing, TransferWaiting), TargetFailed{Reason: "died"}, failed),
		begun + "ContinueTransfer CloseRelay KillTarget SourceFinished:stayed",
	},
	{
		"the target dies when the source is complete", append(copying, device, sent, TargetFailed{Reason: "died"}, sent, running),
		begun + "CloseRelay KillTarget ResumeSource SourceFinished:stayed",
	},
	{
		"the target hangs when the source is complete", append(copying, device, sent, wait(16*time.Second), sent, wait(6*time.Second), running),
		begun + "CloseRelay KillTarget ResumeSource SourceFinished:stayed",
	},
	{
		"refused: the target is ended first", append(both, Answered{Answer: AnswerRefused}, sent, TargetGone{}, running),
		begun + "ProposeSwitch CloseRelay KillTarget ResumeSource SourceFinished:stayed",
	},
	{
		"unknown: both stay paused",
		append(both, Answered{Answer: AnswerUnknown}, Cancel{"x"}, ControlLost{Reason: "x"}, sent, Tick{}, Answered{Answer: AnswerCommitted}),
		begun + "ProposeSwitch ProposeSwitch TellRun KillSource CloseRelay SourceFinished:moved-unseen",
	},
	{
		"nobody's any more", append(both, Answered{Answer: AnswerSuperseded}),
		begun + "ProposeSwitch CloseRelay KillTarget KillSource SourceFinished:superseded",
	},
	{
		"the target never says that it runs", append(both, Answered{Answer: AnswerCommitted}, wait(21*time.Second)),
		begun + "ProposeSwitch TellRun KillSource CloseRelay SourceFinished:moved-unseen",
	},
	{
		"the source dies when the target has everything",
		append(copying, device, TargetLoaded{}, SourceLost{Reason: "x"}, Answered{Answer: AnswerCommitted}, TargetRunning{}),
		begun + "ProposeSwitch TellRun KillSource CloseRelay SourceFinished:moved",
	},
	{
		"the source dies while copying", append(copying, SourceLost{Reason: "x"}),
		begun + "CloseRelay KillTarget SourceFinished:lost",
	},
	{
		"the source's QEMU never answers again", append(copying, Cancel{"x"}, wait(61*time.Second)),
		begun + "CloseRelay KillTarget SourceFinished:stayed-unseen",
	},
	{
		"paused first, and it goes well",
		[]SourceInput{
			running,
			Begin{PauseFirst: true},
			TargetReady{},
			ItsTurn{},
			status(Paused, TransferActive), sent,
			TargetLoaded{},
			Answered{Answer: AnswerCommitted},
			TargetRunning{},
		},
		"PrepareTarget AwaitTurn PauseSource StartTransfer ProposeSwitch TellRun KillSource CloseRelay SourceFinished:moved",
	},
	{
		"paused first, and the relay breaks",
		[]SourceInput{
			running,
			Begin{PauseFirst: true},
			TargetReady{},
			ItsTurn{},
			status(Paused, TransferFailed), status(Paused, TransferFailed),
			TargetGone{},
			status(Running, TransferFailed),
		},
		"PrepareTarget AwaitTurn PauseSource StartTransfer CloseRelay KillTarget ResumeSource SourceFinished:stayed",
	},
	{
		"paused first, and QEMU does not begin",
		[]SourceInput{
			running,
			Begin{PauseFirst: true},
			TargetReady{},
			ItsTurn{},
			TransferRefused{Reason: "x"},
			status(Paused, TransferNone),
			TargetGone{},
			running,
		},
		"PrepareTarget AwaitTurn PauseSource StartTransfer CloseRelay KillTarget ResumeSource SourceFinished:stayed",
	},
	{
		"the target is not ready in time",
		[]SourceInput{running, Begin{}, wait(61 * time.Second)},
		"PrepareTarget CloseRelay KillTarget SourceFinished:stayed",
	},
}

// TestFailures checks each row of failures.
func TestFailures(t *testing.T) {
	for _, c := range failures {
		if got := drive(NewSource(SourceOptions{}), c.inputs...); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.name, got, c.want)
		}
	}
}

// TestTargetOfASilentSource checks that a loaded target keeps the VM until the switch can no longer be
// committed, because a hung source could still commit it.
func TestTargetOfASilentSource(t *testing.T) {
	now, target := time.Unix(10, 0), NewTarget(TargetOptions{})
	for _, c := range []struct {
		after time.Duration
		in    TargetInput
		want  string
	}{
		{0, Offered{}, "[migration.Prepare]"},
		{0, Prepared{}, "[migration.SendReady]"},
		{0, TargetStatus{Run: Paused, Transfer: TransferCompleted}, "[migration.SendLoaded]"},
		{0, SourceSilent{Reason: "cut"}, "[migration.AskOwner]"},
		{0, OwnerIs{OwnerPeer}, "[]"},
		{time.Minute + time.Second, TargetTick{}, "[migration.AskOwner]"},
		{0, OwnerIs{OwnerPeer}, "[migration.Renounce]"},
		{0, OwnerIs{OwnerUnknown}, "[]"}, // unknown whether the migration was aborted
		{time.Second, TargetTick{}, "[migration.AskOwner]"},
		{0, OwnerIs{OwnerPeer}, "[migration.Renounce]"},
		{0, OwnerIs{OwnerElse}, "[migration.KillTargetQEMU migration.SendGone migration.TargetFinished]"},
	} {
		now = now.Add(c.after)
		got := []string{}
		for _, e := range target.Step(now, c.in) {
			got = append(got, fmt.Sprintf("%T", e))
		}
		if fmt.Sprint(got) != c.want {
			t.Fatalf("%T %+v: %v, want %s", c.in, c.in, got, c.want)
		}
	}
}

func TestPauseLimitIsRaised(t *testing.T) {
	s := NewSource(SourceOptions{PauseLimit: 30 * time.Millisecond, MaxPause: 100 * time.Millisecond})
	in := []SourceInput{SourceStatus{Run: Running}, Begin{}, TargetReady{}, ItsTurn{}}
	for round := range int64(50) {
		in = append(in, SourceStatus{
			Run: Running, Transfer: TransferActive,
			Sample: Sample{Transferred: round << 20, Remaining: 1 << 30, Total: 1 << 30, Rounds: round, Dirty: 1 << 30},
		})
	}
	if got := drive(s, in...); got != "PrepareTarget AwaitTurn StartTransfer SetPauseLimit Note SetPauseLimit Note SetThrottle Note "+
		"SetThrottle Note" {
		t.Errorf("effects = %q, want the pause limit raised twice, then two throttling steps", got)
	}
	if s.Phase() != PhaseCopy || s.limit != 100*time.Millisecond {
		t.Errorf("phase = %v, pause limit = %v; want PhaseCopy and 100ms", s.Phase(), s.limit)
	}
	p := s.Progress(time.Unix(10, 0))
	if p.Rate != 10<<20 || p.Expected != -1 || p.Rounds != 49 {
		t.Errorf("Progress = %+v, want 10 MiB/s, Expected -1 and 49 rounds", p)
	}
	drive(s, SourceStatus{
		Run: Running, Transfer: TransferActive, Sample: Sample{Transferred: 51 << 20, Remaining: 1000, Total: 1 << 30, Rounds: 51},
	})
	if s.Phase() != PhaseSettle {
		t.Errorf("phase with 1000 bytes remaining = %v, want PhaseSettle", s.Phase())
	}
}

func TestExpected(t *testing.T) {
	const mb = 1 << 20
	for _, c := range []struct {
		remaining, rate, dirty int64
		want                   time.Duration
	}{
		{0, 0, 0, 0},
		{100, 0, 0, -1},
		{10 * mb, 100 * mb, 0, 0},
		{110 * mb, 100 * mb, 0, time.Second},
		{110 * mb, 100 * mb, 50 * mb, 2 * time.Second},
		{110 * mb, 100 * mb, 100 * mb, -1},
		{1 << 62, 2, 1, -1},
	} {
		if got := Expected(c.remaining, c.rate, c.dirty, 100*time.Millisecond); got != c.want {
			t.Errorf("Expected(%d, %d, %d) = %v, want %v", c.remaining, c.rate, c.dirty, got, c.want)
		}
	}
}

func TestOptionsValidate(t *testing.T) {
	if err := (SourceOptions{}).Validate(); err != nil {
		t.Error(err)
	}
	err := SourceOptions{PauseLimit: time.Second, MaxPause: time.Millisecond, Retry: -1, RaiseRounds: -1, AbortTimeout: 1}.Validate()
	if err == nil || strings.Count(err.Error(), "migration: ") != 4 {
		t.Errorf("Validate of invalid options = %v, want 4 errors", err)
	}
	if err := (TargetOptions{Patience: -1}).Validate(); err == nil {
		t.Error("a negative Patience was accepted")
	}
}

// TestRecover checks the invariants of Recover for every combination of inputs.
func TestRecover(t *testing.T) {
	for _, incoming := range []bool{false, true} {
		for run := RunOther; run <= Sent; run++ {
			for tr := TransferNone; tr <= TransferFailed; tr++ {
				for owner := OwnerUnknown; owner <= OwnerElse; owner++ {
					a := Recover(incoming, run, tr, owner)
					at := []any{incoming, run, tr, owner, a}
					if a == ActResume && owner != OwnerSelf {
						t.Errorf("Recover resumes a VM that the node does not own: %v", at)
					}
					if (a == ActKill) && owner == OwnerSelf {
						t.Errorf("Recover kills a VM that the node owns: %v", at)
					}
					if a == ActLeave && run == Running && (owner == OwnerPeer || owner == OwnerElse) {
						t.Errorf("Recover leaves a VM running that the node does not own: %v", at)
					}
				}
			}
		}
	}
	for _, c := range []struct {
		incoming bool
		run      Run
		t        Transfer
		owner    Owner
		want     Action
	}{
		{false, Running, TransferActive, OwnerSelf, ActLeave},
		{false, Sent, TransferCompleted, OwnerSelf, ActResume},
		{false, Sent, TransferCompleted, OwnerUnknown, ActWait},
		{false, Sent, TransferCompleted, OwnerPeer, ActKill},
		{false, Finishing, TransferDevice, OwnerSelf, ActWait},
		{false, Paused, TransferNone, OwnerSelf, ActResume},
		{false, Paused, TransferFailed, OwnerSelf, ActResume},
		{false, Paused, TransferFailed, OwnerUnknown, ActWait},
		{false, Paused, TransferActive, OwnerSelf, ActWait},
		{false, RunOther, TransferNone, OwnerSelf, ActLeave},
		{true, Paused, TransferFailed, OwnerSelf, ActResume},
		{true, Sent, TransferCompleted, OwnerSelf, ActResume},
		{true, Paused, TransferCompleted, OwnerSelf, ActResume},
		{true, Paused, TransferCompleted, OwnerPeer, ActWait},
		{true, Paused, TransferCompleted, OwnerElse, ActKill},
		{true, Awaiting, TransferActive, OwnerPeer, ActKill},
		{true, Awaiting, TransferActive, OwnerSelf, ActRestart},
	} {
		if got := Recover(c.incoming, c.run, c.t, c.owner); got != c.want {
			t.Errorf("Recover(%+v) = %v, want %v", c, got, c.want)
		}
	}
}

func TestCheck(t *testing.T) {
	m := Needs{Name: "sql01", MemoryMiB: 1024, CPUModel: "host", MachineType: "pc-q35-7.2", Volume: "Volume1", Networks: []string{"clients"}}
	good := NodeFacts{
		Name: "s1", CPUVendor: "AMD", CPUFamily: 25, KVM: true, FreeMemoryMiB: 2048, QEMU: [3]int{7, 2, 22},
		MachineTypes: []string{"pc-q35-7.2"}, Volumes: []string{"Volume1"}, Networks: []string{"clients"},
	}
	if f := Check(m, good, good); len(f) != 0 {
		t.Errorf("Check between equal nodes = %+v, want no findings", f)
	}
	bad := NodeFacts{Name: "s2", CPUVendor: "Intel", KVM: true, QEMU: [3]int{7, 1, 99}}
	var got []string
	for _, f := range Check(m, good, bad) {
		got = append(got, fmt.Sprint(f.Severity, f.What))
	}
	if want := "[1processor 1memory 1volume 1network 1machine 0qemu]"; fmt.Sprint(got) != want {
		t.Errorf("Check of an unsuitable target = %v, want %s", got, want)
	}
	other := good
	other.CPUFamily = 26
	if f := Check(m, good, other); len(f) != 1 || f[0].Severity != Fault {
		t.Errorf("Check of the host model on another CPU family = %+v, want one fault", f)
	}
	m.CPUModel = "x86-64-v2"
	if f := Check(m, good, other); len(f) != 1 || f[0].Severity != Warning {
		t.Errorf("Check of a common model on another CPU family = %+v, want one warning", f)
	}
	other.KVM = false
	if f := Check(m, good, other); len(f) != 1 || f[0].Severity != Fault {
		t.Errorf("Check from KVM to TCG = %+v, want one fault", f)
	}
}

// TestCheckRequiresTheVMsFiles checks that a file that is missing or different on the target prevents
// the migration, and that older nodes, which report no files, pass.
func TestCheckRequiresTheVMsFiles(t *testing.T) {
	const iso = "/root/install.iso"
	for what, c := range map[string]struct {
		from, to map[string]int64
		want     string
	}{
		"both have it": {map[string]int64{iso: 5}, map[string]int64{iso: 5}, ""},
		"not on the target": {
			map[string]int64{iso: 5}, map[string]int64{iso: -1}, "sql01 uses /root/install.iso, which s2 does not have; " +
				"copy it there with the same name, or remove it from the drive: `clusterctl vm eject sql01`",
		},
		"another on the target": {
			map[string]int64{iso: 5},
			map[string]int64{iso: 7},
			"sql01 uses /root/install.iso, but on s2 this is a different file, with 7 bytes instead of 5; copy it there from s1",
		},
		"open, and removed":  {map[string]int64{iso: -1}, map[string]int64{iso: 5}, ""},
		"an earlier version": {map[string]int64{iso: 5}, nil, ""},
	} {
		got := ""
		for _, f := range Check(Needs{Name: "sql01", Files: []string{iso}, Medium: iso, MachineType: "q35"},
			NodeFacts{Name: "s1", Files: c.from}, NodeFacts{Name: "s2", Files: c.to, MachineTypes: []string{"q35"}}) {
			if f.Severity != Fault || f.What != "file" {
				t.Errorf("%s: finding = %+v, want a fault about a file", what, f)
			}
			got += f.Text
		}
		if got != c.want {
			t.Errorf("%s: Check = %q, want %q", what, got, c.want)
		}
	}
}
