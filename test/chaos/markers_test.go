package chaos

import "testing"

func TestOnlyHandedMarkersMayReachTheOtherTeam(t *testing.T) {
	var l ledger
	before, _ := l.add("red", "t1")
	other, _ := l.add("red", "t2")
	l.hand("blue", "t1-7")
	after, _ := l.add("red", "t1")
	for _, c := range []struct {
		team, marker string
		leaks        int
	}{{"blue", before, 0}, {"red", after, 0}, {"", after, 0}, {"blue", after, 1}, {"blue", other, 1}} {
		vms := parseTeamVMs("/ClusterStorage/Volume1/t1-9 " + c.team + " " + c.marker + "\n")
		if got := l.judge(vms); len(got) != c.leaks {
			t.Errorf("%s in a VM of %q: violations = %v, want %d", c.marker, c.team, got, c.leaks)
		}
	}
}
