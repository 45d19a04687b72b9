package agent

import (
	"testing"

	"quorate/cluster/api/apipb"
	"quorate/migration"
	migrator "quorate/migration/agent"
)

func TestLongMigrationOutlastsManyShortOnes(t *testing.T) {
	v := newMoves(nil)
	const long = 1
	v.publish(&apipb.MigrationUpdate{Id: long})
	for id := uint64(long + 1); id < 3*keepMoves; id++ {
		v.publish(&apipb.MigrationUpdate{Id: id})
		v.result(id, migrator.Result{Outcome: migration.Moved})
	}
	v.result(long, migrator.Result{Outcome: migration.Moved})
	if got := v.List(long); len(got) != 1 || got[0].Result != "completed" {
		t.Errorf("the long migration is listed as %v, want it completed", got)
	}
	if n := len(v.List(0)); n != keepMoves {
		t.Errorf("%d migrations are remembered, want %d", n, keepMoves)
	}
}
