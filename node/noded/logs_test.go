package noded

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"testing"

	"quorate/test/kit/wait"

	"go.uber.org/zap"
	"golang.org/x/sys/unix"
)

// TestConsoleLogIsBounded checks that a VM that writes endlessly to its serial port uses bounded memory, and
// that the tail of its log is complete.
func TestConsoleLogIsBounded(t *testing.T) {
	k := &Keeper{o: Options{RunDir: t.TempDir()}, log: zap.NewNop()}
	path, link := filepath.Join(t.TempDir(), "console.log"), filepath.Join(k.o.RunDir, "machines", "web1", "console.log")
	must(t, os.MkdirAll(filepath.Dir(link), 0o700))
	must(t, os.Symlink(path, link))
	// QEMU opens its log once, with these flags.
	log, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	must(t, err)
	defer log.Close()
	ctx, stop := context.WithCancel(t.Context())
	k.work.Go(func() { k.boundLogs(ctx) })
	defer k.work.Wait()
	defer stop()

	var size int64
	for round := range 3 {
		text := bytes.Repeat([]byte{byte('a' + round)}, 2*maxLog)
		_, err := log.Write(text)
		must(t, err)
		size += int64(len(text))
		wait.For(t, "the log is shortened", func() bool {
			var s unix.Stat_t
			must(t, unix.Stat(path, &s))
			return s.Blocks*512 <= maxLog
		})
		end := make([]byte, keptLog)
		f, err := os.Open(path)
		must(t, err)
		_, err = f.ReadAt(end, size-keptLog)
		must(t, err)
		must(t, f.Close())
		if !bytes.Equal(end, text[:keptLog]) {
			t.Fatalf("round %d: the end of the log is damaged", round)
		}
	}
}
