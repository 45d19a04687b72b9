package migration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"quorate/internal/message"
)

var stp = message.Plain("STP")

func TestTargetWaitsForItsBridges(t *testing.T) {
	const killed = "KillTargetQEMU "
	for _, c := range []struct {
		name  string
		after time.Duration
		in    TargetInput
		want  string
	}{
		{"the longest forward delay has passed", time.Minute, TargetTick{}, ""},
		{"they forward", 30 * time.Second, Prepared{}, "SendReady"},
		{"they never forward", 76 * time.Second, TargetTick{}, killed + "SendFailed TargetFinished"},
		{"the migration is cancelled", 0, ToldKill{}, killed + "SendGone TargetFinished"},
		{"the source is lost", 0, SourceSilent{}, killed + "TargetFinished"},
		{"their state cannot be read", 0, PrepareFailed{}, killed + "SendFailed TargetFinished"},
	} {
		now, target := time.Unix(10, 0), NewTarget(TargetOptions{})
		target.Step(now, Offered{})
		if got := target.Step(now, NetworkBlocked{Reason: stp}); len(got) != 1 || got[0] != (SendWaiting{Reason: stp}) {
			t.Fatalf("effects of NetworkBlocked = %#v, want SendWaiting with the reason", got)
		}
		var names []string
		for _, e := range target.Step(now.Add(c.after), c.in) {
			names = append(names, strings.TrimPrefix(fmt.Sprintf("%T", e), "migration."))
		}
		if got := strings.Join(names, " "); got != c.want {
			t.Errorf("%s: effects = %q, want %q", c.name, got, c.want)
		}
	}
}

func TestSourceWaitsLongerForTargetWithSTP(t *testing.T) {
	for waited, want := range map[time.Duration]string{
		2 * time.Minute: "PrepareTarget Note AwaitTurn",
		3 * time.Minute: "PrepareTarget Note CloseRelay KillTarget SourceFinished:stayed",
	} {
		if got := drive(NewSource(SourceOptions{}), running, Begin{}, TargetWaiting{Reason: stp}, wait(waited), TargetReady{}); got != want {
			t.Errorf("after %v: effects = %q, want %q", waited, got, want)
		}
	}
}
