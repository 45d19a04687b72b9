package kit

import (
	"bytes"
	"fmt"
	"testing"
	"time"
)

func TestProgressOfAnUpload(t *testing.T) {
	for want, got := range map[string]string{
		"a.iso: 512 MiB of 2 GiB, 25%, 128 MiB/s, 12s left": progressText("a.iso", 0, 512<<20, 2<<30, 4*time.Second),
		"a.iso: 512 MiB, 128 MiB/s":                         progressText("a.iso", 0, 512<<20, 0, 4*time.Second),
		"a.iso: 1 MiB of 2 GiB, 0%, 1000 MiB/s":             progressText("a.iso", 0, 1<<20, 2<<30, 0),
	} {
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestProgressOffTerminalIsPeriodic(t *testing.T) {
	var b bytes.Buffer
	now := time.UnixMilli(0)
	l := &ProgressLine{w: &b, now: func() time.Time { return now }}
	for i, after := range []time.Duration{0, 400, 700, 100} {
		now = now.Add(after * time.Millisecond)
		l.Update("copy", fmt.Sprintf("copy %d", i))
	}
	l.Update("finish", "finish")
	l.Clear()
	if want := "copy 0\ncopy 2\nfinish\n"; b.String() != want {
		t.Errorf("%q, want %q", b.String(), want)
	}
}
