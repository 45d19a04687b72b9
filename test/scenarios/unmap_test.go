package scenarios

import (
	"context"
	"fmt"
	"strings"
	"syscall"

	"quorate/test/stage"
)

func volumeUnmapped(s *stage.Stage) {
	const size = 64 << 20
	s.Create()
	s.Furnish()
	if _, errs, code := s.Ctl("s1", "csv", "unmap", "on", volume); code != 4 || !strings.Contains(errs, "not thinly provisioned") {
		s.Fatalf("csv unmap on for a thick LUN: status %d, stderr %q, want 4 and the reason", code, errs)
	}
	s.Check(s.Lab.ThinLUN(context.Background(), "V"))
	allocated := func() int64 {
		var st syscall.Stat_t
		s.Check(syscall.Stat(s.Lab.LUNFile("V"), &st))
		return st.Blocks * 512
	}
	returns := func(node, when string) {
		file := "/ClusterStorage/" + volume + "/scratch"
		if out, code := s.Sh(node, fmt.Sprintf("dd if=/dev/zero of=%s bs=1M count=%d conv=fsync", file, size>>20)); code != 0 {
			s.Fatalf("dd: status %d, %s", code, out)
		}
		full := allocated()
		if out, code := s.Sh(node, "rm "+file); code != 0 {
			s.Fatalf("rm: status %d, %s", code, out)
		}
		s.Eventually("the SAN gets the space of a deleted file back "+when, func() error {
			if got := full - allocated(); got < size*3/4 { // the VM writes meanwhile
				return fmt.Errorf("the LUN's file has shrunk by %d bytes, want about %d", got, size)
			}
			return nil
		})
	}
	s.Tell("%s", s.Must("s2", "csv", "unmap", "on", volume))
	returns("s2", "from the first coordinator")
	s.Counts()
	lost := showVolume(s, "s1").Coordinator
	s.Home(s.Other(lost))
	s.Kill(lost)
	returns(s.Other(lost), "after the coordinator has lost power")
	s.Start(lost)
	s.Healthy()
	s.Eventually("the volume's status shows UNMAP without a problem", func() error {
		if out := s.Must("s1", "csv", "show", volume); !strings.Contains(out, "on, up to 256 MiB/s") || strings.Contains(out, "failed") {
			return fmt.Errorf("csv show says:\n%s", out)
		}
		return nil
	})
	s.Counts()
	s.Tell("%s", s.Must("s1", "csv", "unmap", "off", volume))
	s.Tell("%s", s.Must("s2", "csv", "check", volume))
}
