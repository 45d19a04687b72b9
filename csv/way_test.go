package csv

import "testing"

// TestTurns checks the next step for every state of a node's access to a LUN.
func TestTurns(t *testing.T) {
	for _, c := range []struct {
		name      string
		way       Way
		uncertain bool
		want      Turn
	}{
		{"the path is healthy", Way{}, false, TurnDirect},
		{"a write failed, and the path is there", Way{}, true, TurnDirect},
		{"the path was lost a moment ago", Way{Lost: RedirectAfter - 1}, true, TurnDirect},
		{"the path is lost", Way{Lost: RedirectAfter}, false, TurnLeave},
		{"withdrawn, and the coordinator has not acted yet", Way{Lost: RedirectAfter, Withdrawn: true}, false, TurnLeave},
		{"withdrawn, and the path returned briefly", Way{Lost: 1, Withdrawn: true}, false, TurnLeave},
		{"the path came back before the coordinator acted", Way{Withdrawn: true, Lingers: true}, false, TurnLeave},
		{"withdrawn by the coordinator on the same node", Way{Withdrawn: true}, false, TurnLeave},
		{"redirected", Way{Lost: RedirectAfter, Redirected: true}, false, TurnThrough},
		{"redirected, and the path is lost again", Way{Lost: 1, Redirected: true}, false, TurnThrough},
		{"redirected, its key removed", Way{Lost: RedirectAfter, Redirected: true, Withdrawn: true}, false, TurnThrough},
		{"redirected while another write was in progress", Way{Lost: RedirectAfter, Redirected: true}, true, TurnLeave},
		{"the path is back, but abandoned commands may still arrive", Way{Redirected: true, Withdrawn: true, Lingers: true}, false, TurnThrough},
		{"the path is back, but a return to direct access was just refused", Way{Redirected: true, Refused: true}, false, TurnThrough},
		{"the path is back", Way{Redirected: true, Withdrawn: true}, false, TurnReturn},
		{"the path is back, and a write may land", Way{Redirected: true}, true, TurnReturn},
	} {
		if got := c.way.Turn(c.uncertain); got != c.want {
			t.Errorf("%s: %d, want %d", c.name, got, c.want)
		}
	}
}
