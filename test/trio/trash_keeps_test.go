package trio

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/host/files/trash"
)

// To a node, an entry from a clock that is years behind is the same as any entry when its own clock is years
// ahead.
func TestWrongClockExpiresNothingInTheTrash(t *testing.T) {
	t.Parallel()
	c := Start(t)
	bin := trash.Bin{Volume: filepath.Join(c.dir, Volume)}
	put := func(at time.Time, ageSeconds string) string {
		id, err := bin.Put(trash.Entry{Kind: trash.Disk, Time: at}, func(content string) error {
			if err := os.WriteFile(filepath.Join(filepath.Dir(content), "age"), []byte(ageSeconds), 0o600); err != nil {
				return err
			}
			return os.WriteFile(content, nil, 0o600)
		})
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	young, old := put(time.Now().AddDate(-20, 0, 0), "0"), put(time.Now().AddDate(-10, 0, 0), "604800")
	c.Until("the entry that was kept for seven days expires", func() bool { return !bin.Has(old) })
	if !bin.Has(young) {
		t.Error("a new entry expired because of its old timestamp")
	}
}

func TestFailbackKeepsTheOldCopyInTheTrash(t *testing.T) {
	t.Parallel()
	a, b := twoSites(t)
	failOverTo := func(site *backupBench) {
		updates, err := site.api.ReplicaFailover(t.Context(), connect.NewRequest(&apipb.ReplicaFailoverRequest{Machine: "m", StayOff: true}))
		for site.must(nil, err); updates.Receive(); {
		}
		site.must(nil, updates.Err())
	}
	failOverTo(b)
	first := trashTest{t, a.Cluster, a.api, a.api}
	first.write("m/disk0.raw", "never replicated")
	failOverTo(a)
	first.holds("m/disk0.raw", "old.")
	first.must(first.restore(&apipb.TrashRestoreRequest{Entry: "m", NewName: "before"}))
	first.holds("before/disk0.raw", "never replicated")
}
