package cli

import (
	"strings"
	"testing"
)

func TestEventsAreExplainedByID(t *testing.T) {
	f := newFake(t)
	for id, want := range map[string]result{
		"#2":     {out: "node s2 is down", status: 0},
		"Latest": {out: "start on other nodes", status: 0},
		"9":      {err: "there is no event 9", status: 3},
		"two":    {err: `"two" is not an event ID`, status: 2},
	} {
		r := f.run(t, "explain", "event", id)
		if r.status != want.status || !strings.Contains(r.out, want.out) || !strings.Contains(r.err, want.err) {
			t.Errorf("explain event %s = %+v, want %+v", id, r, want)
		}
	}
}
