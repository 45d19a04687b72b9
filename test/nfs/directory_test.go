package nfs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/csv/directory"
)

// directoryIsTested runs the product's checks of `csv add --path` on a directory, from two clients.
func directoryIsTested(t *testing.T, a, b *client) {
	ctx := t.Context()
	adopted := func(c *client, name string) *directory.Directory {
		path := filepath.Join(c.dir, "share", name)
		must(t, os.MkdirAll(path, 0o755))
		return directory.New(path)
	}
	onA := adopted(a, "adopted")
	onB := adopted(b, "adopted")
	other := adopted(b, "another")
	// Cached lookups must not be trusted later.
	if err := onB.Marked(ctx, "id"); err == nil {
		t.Error("Marked succeeded before Mark")
	}
	for _, name := range []string{"first", "second"} {
		test, err := onA.Begin(ctx, name, "nonce "+name)
		must(t, err)
		must(t, onB.Answer(ctx, name, "nonce "+name, "b", "answer"))
		must(t, test.Answered(ctx, "b", "answer"))
		if err := other.Answer(ctx, name, "nonce "+name, "b", "answer"); err == nil || !strings.Contains(err.Error(), "a different directory") {
			t.Errorf("Answer from another directory = %v, want an error containing \"a different directory\"", err)
		}
		must(t, test.End(ctx))
	}
	must(t, onA.Mark(ctx, "id"))
	if err := onB.Mark(ctx, "id2"); err == nil {
		t.Error("Mark of a marked directory succeeded")
	}
	must(t, onB.Marked(ctx, "id"))
	for range 10 {
		must(t, onA.Probe(ctx, "id", "a", "alive"))
		must(t, onB.Probe(ctx, "id", "b", "alive"))
	}
	size, free, err := onB.Space(ctx)
	if err != nil || size <= 0 || free <= 0 || free > size {
		t.Errorf("Space = %d free of %d bytes, %v, want 0 < free <= size", free, size, err)
	}
	// After the directory is removed and added again, the other client must see that immediately.
	for _, again := range []string{"id3", "id4"} {
		must(t, onA.Unmark(ctx))
		if err := onB.Marked(ctx, "id"); err == nil {
			t.Error("Marked succeeded after Unmark")
		}
		must(t, onA.Mark(ctx, again))
		must(t, onB.Marked(ctx, again))
	}
}
