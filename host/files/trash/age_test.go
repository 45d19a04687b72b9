package trash

import (
	"os"
	"testing"
	"time"
)

func TestAgesSurviveARestartAndIgnoreWallClocks(t *testing.T) {
	b, now := Bin{Volume: t.TempDir()}, time.Unix(0, 0)
	put := func(machine string, year int) {
		e := Entry{Kind: Disk, Machine: machine, Time: time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC)}
		if _, err := b.Put(e, func(content string) error { return os.WriteFile(content, nil, 0o600) }); err != nil {
			t.Fatal(err)
		}
	}
	want := func(a *Ages, after, ofFirst time.Duration) {
		t.Helper()
		now = now.Add(after)
		entries, err := b.List()
		if err == nil {
			err = a.Measure(b, entries, now)
		}
		if err != nil || entries[0].Machine != "first" || entries[0].Age != ofFirst {
			t.Fatalf("got %+v, %v; want the first entry in front, with the age %v", entries[0].Age, err, ofFirst)
		}
	}
	var node, other, restarted Ages
	put("first", 2099)
	want(&node, 0, 0)
	want(&other, 0, 0)
	put("second", 1970)
	want(&node, time.Hour+time.Minute, time.Hour+time.Minute)
	want(&other, 0, time.Hour+time.Minute) // time measured by two nodes is not added up
	want(&restarted, 1000*time.Hour, time.Hour)
	want(&restarted, time.Minute, time.Hour+time.Minute)
}
