package web

import (
	"slices"
	"testing"

	"quorate/ui/console/kit"
)

func TestDoubleClickRemovesOneServerFromTheSetup(t *testing.T) {
	c := &Console{}
	c.setup.state.Servers = []string{"s2", "s3"}
	for click := range 2 {
		q := &setupRequest{c: c, state: c.setup.state, in: kit.Input{"others": {"2"}}}
		if _, err := q.removingServer("1")(t.Context(), nil); (err == nil) != (click == 0) {
			t.Errorf("click %d has the error %v, want only the first one to succeed", click+1, err)
		}
	}
	if left := c.setup.state.Servers; !slices.Equal(left, []string{"s3"}) {
		t.Errorf("the servers %q are left, want s3", left)
	}
}
