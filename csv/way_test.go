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
		{"all is well", Way{}, false, TurnDirect},
		{"a write failed, and the path is there", Way{}, true, TurnDirect},
		{"the path is lost since a moment", Way{Lost: RedirectAfter - 1}, true, TurnDirect},
		{"the path is lost", Way{Lost: RedirectAfter}, false, TurnLeave},
		{"it has withdrawn, and nobody has done anything yet", Way{Lost: RedirectAfter, Withdrawn: true}, false, TurnLeave},
		{"it has withdrawn, and the path was there in between", Way{Lost: 1, Withdrawn: true}, false, TurnLeave},
		{"the path came back before anybody had", Way{Withdrawn: true, Lingers: true}, false, TurnLeave},
		{"it was let go by its own coordinator", Way{Withdrawn: true}, false, TurnLeave},
		{"redirected", Way{Lost: RedirectAfter, Redirected: true}, false, TurnThrough},
		{"redirected, and the path is lost anew", Way{Lost: 1, Redirected: true}, false, TurnThrough},
		{"redirected, its key removed", Way{Lost: RedirectAfter, Redirected: true, Withdrawn: true}, false, TurnThrough},
		{"redirected while another write was under way", Way{Lost: RedirectAfter, Redirected: true}, true, TurnLeave},
		{"the path is back, and so would be what it gave up", Way{Redirected: true, Withdrawn: true, Lingers: true}, false, TurnThrough},
		{"the path is back, and it could not go back just now", Way{Redirected: true, Refused: true}, false, TurnThrough},
		{"the path is back", Way{Redirected: true, Withdrawn: true}, false, TurnReturn},
		{"the path is back, and a write may land", Way{Redirected: true}, true, TurnReturn},
	} {
		if got := c.way.Turn(c.uncertain); got != c.want {
			t.Errorf("%s: %d, want %d", c.name, got, c.want)
		}
	}
}
