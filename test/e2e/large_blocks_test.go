package e2e

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"quorate/test/kit/skip"
	"quorate/test/stage"
)

// TestFirstHourOnLargeBlocks follows the manual on LUNs with logical blocks of 4,096 bytes, and then does what
// reads or writes parts of such blocks.
func TestFirstHourOnLargeBlocks(t *testing.T) {
	skip.Slow(t)
	t.Parallel()
	s := stage.RaiseWithLargeBlocks(t, 2)
	followFirstHour(t, s)
	if out := strings.ReplaceAll(s.Must("s1", "san", "list", "-o", "json"), " ", ""); strings.Count(out, `"block_size":4096`) != 4 {
		t.Fatalf("san list = %s, want four LUNs with blocks of 4096 bytes", out)
	}
	s.Must("s1", "vm", "stop", "web1")
	s.Must("s1", "vm", "delete", "web1", "--yes")
	s.Run()
	s.Healthy()
	writeSectors(s)

	s.Must("s1", "backup", "target", "add", t.TempDir())
	s.Must("s1", "checkpoint", "create", stage.Machine)
	s.Home("s2")
	s.Must("s1", "backup", "run", stage.Machine)
	s.Must("s1", "vm", "save", stage.Machine)
	s.Must("s1", "vm", "start", stage.Machine)
	s.Counts()
	s.Must("s1", "checkpoint", "delete", stage.Machine, "--all")
	s.Eventually("the checkpoint is merged", func() error { return succeeds(s, "s1", "! ls /ClusterStorage/Volume1/sql | grep qcow2") })
	s.Verify()
	s.Must("s1", "backup", "run", stage.Machine)
	s.Must("s2", "backup", "restore", stage.Machine, "--as", "copy")
	sameDisk(s, stage.Machine, "/ClusterStorage/Volume1/copy/disk0.raw")
	s.Must("s1", "csv", "check", "Volume1")
}

// writeSectors has both nodes write alternate sectors of 512 bytes at the same time, as guests' disks have them.
func writeSectors(s *stage.Stage) {
	const file = "/ClusterStorage/Volume1/sectors"
	s.Check(succeeds(s, "s1", "head -c 33280 /dev/zero >"+file))
	done := make(chan error)
	for first, node := range map[string]string{"0": "s1", "1": "s2"} {
		go func() {
			done <- succeeds(s, node, "for n in $(seq "+first+" 2 64); do printf %512d $n | "+
				"dd of="+file+" bs=512 seek=$n iflag=fullblock oflag=direct conv=notrunc status=none || exit; done")
		}()
	}
	s.Check(errors.Join(<-done, <-done))
	s.Check(succeeds(s, "s2", "printf %512d $(seq 0 64) | cmp - "+file))
}

func succeeds(s *stage.Stage, node, line string) error {
	if out, code := s.Sh(node, line); code != 0 {
		return fmt.Errorf("%s on %s exited with %d, want 0: %s", line, node, code, out)
	}
	return nil
}
