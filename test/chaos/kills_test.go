package chaos

import (
	"testing"
	"time"

	"quorate/test/lab"
)

func TestKillNeedsAReason(t *testing.T) {
	const second = instant(time.Second)
	request := func(text, vm string, begin, end instant, o outcome) []*command {
		return []*command{{text: text, vm: vm, begin: begin * second, end: end * second, outcome: o}}
	}
	// The process is seen from second 1 to second 20.
	for name, c := range map[string]struct {
		commands     []*command
		deaths       []nodeLoss
		successor    string
		silent       bool
		wantNeedless int
	}{
		"no reason":                 {wantNeedless: 1},
		"guest never ran":           {silent: true},
		"declared dead before":      {deaths: []nodeLoss{{"s1", 15 * second}}},
		"declared dead afterwards":  {deaths: []nodeLoss{{"s1", 25 * second}}, wantNeedless: 1},
		"another node is dead":      {deaths: []nodeLoss{{"s2", 15 * second}}, wantNeedless: 1},
		"migrated":                  {successor: "s2"},
		"stopped":                   {commands: request("vm stop m1", "m1", 19, 21, done)},
		"stop was refused":          {commands: request("vm stop m1", "m1", 19, 21, refused), wantNeedless: 1},
		"another VM was stopped":    {commands: request("vm stop m2", "m2", 19, 21, done), wantNeedless: 1},
		"restarted long before":     {commands: request("vm restart m1", "m1", 0, 2, done), wantNeedless: 1},
		"shut down without waiting": {commands: request("vm shutdown m1 --no-wait", "m1", 2, 3, done)},
		"fault":                     {commands: request("switch-off", allVMs, 15, 0, unknown), wantNeedless: 1},
	} {
		var w killWatch
		var others []lab.VMProcess
		if c.successor != "" {
			others = []lab.VMProcess{{Name: "m1", Node: c.successor, PID: 2}}
		}
		own := lab.VMProcess{Name: "m1", Node: "s1", PID: 1}
		w.notePoll([]lab.VMProcess{own}, second)
		if !c.silent {
			w.noteReport("m1", "s1", 5*second)
		}
		w.notePoll(append(others, own), 20*second)
		w.notePoll(others, 21*second)
		if got := len(w.judge(c.commands, c.deaths)); got != c.wantNeedless {
			t.Errorf("%s: %d needless kills, want %d", name, got, c.wantNeedless)
		}
	}
}
