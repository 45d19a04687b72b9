package witness

import (
	"bytes"
	"testing"

	"quorate/host/disk"
	"quorate/quorum"
)

func TestErase(t *testing.T) {
	const size = 8 << 20
	for name, c := range map[string]struct {
		cluster     string
		incarnation uint64
		erased      bool
	}{
		"its own":             {"c", 5, true},
		"another cluster's":   {"other", 5, false},
		"a later incarnation": {"c", 6, false},
	} {
		ctx, memory := t.Context(), disk.NewMemory(size, 512)
		host, eraser := memory.Nexus("host"), memory.Nexus("eraser")
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatalf("%s witness: %v", name, err)
			}
		}
		check(Format(ctx, host, c.cluster, c.incarnation, false))
		// The last host still holds the LUN.
		held, err := OnLUN(host, c.cluster).Take(ctx, quorum.Beat{Host: 1, Generation: 1})
		check(err)
		check(retryOnAttention(func() error { return held.WriteHead(ctx, bytes.Repeat([]byte{1}, blockSize), size-blockSize) }))
		check(Erase(ctx, eraser, "c", 5, 2))

		all := make([]byte, size)
		check(retryOnAttention(func() error { return eraser.ReadAt(ctx, all, 0) }))
		keys, err := eraser.Reservations(ctx)
		check(err)
		if empty := bytes.Count(all, []byte{0}) == size; empty != c.erased || (len(keys.Keys) == 0) != c.erased {
			t.Errorf("%s witness: the LUN is empty: %v, and has the keys %v; want it erased: %v", name, empty, keys.Keys, c.erased)
		}
	}
}
