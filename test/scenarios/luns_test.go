package scenarios

import (
	"context"
	"fmt"
	"strings"

	"quorate/test/stage"
)

// lunScenarios covers single LUNs that are deleted or accidentally unmapped at the SAN.
func lunScenarios() []scenario {
	return []scenario{
		{
			name: "lun-deleted", story: "the LUN of a second, empty volume is deleted at the SAN, and then the VM's node loses power: " +
				"the VM starts on the other node, the failed node returns, and the volume can be removed",
			nodes: 2,
			play: func(s *stage.Stage) {
				s.Must("s1", "csv", "add", "Cluster Disk 4")
				s.Home("s2")
				_, _, before := s.MustStatus("s1").Owner()
				deleteLUN(s, "S")
				awaitOffline(s, "Volume2")
				s.Kill("s2")
				s.MovedTo("s1", before)
				s.Counts()
				s.Start("s2")
				s.Eventually("s2 is up", func() error {
					st, err := s.StatusOf("s1")
					for _, n := range st.Nodes {
						if n.State != "up" {
							err = fmt.Errorf("%s is %s", n.Name, n.State)
						}
					}
					return err
				})
				s.Must("s1", "csv", "remove", "Volume2")
				s.Check(s.Lab.GiveLUN(context.Background(), "S"))
			},
		},
		{
			name:  "lun-unmapped",
			story: "the running VM's LUN is unmapped by mistake, and mapped again: the VM is paused once, and resumes without an error", nodes: 2,
			play: func(s *stage.Stage) {
				checkVMUnaffected(s, "s2", func() {
					paused := func() int { return strings.Count(s.Must("s1", "events"), "is paused on s2: it waits for Volume1") }
					before := paused()
					deleteLUN(s, "V")
					awaitOffline(s, "Volume1")
					s.Eventually("the VM is paused", func() error {
						if n := paused() - before; n != 1 {
							return fmt.Errorf("%d times", n)
						}
						return nil
					})
					s.Check(s.Lab.GiveLUN(context.Background(), "V"))
					s.Counts()
					if n := paused() - before; n != 1 {
						s.Fatalf("the VM was paused %d times, want 1", n)
					}
				})
			},
		},
	}
}

// deleteLUN deletes a LUN at the SAN, which rejects that while a command is in progress.
func deleteLUN(s *stage.Stage, lun string) {
	s.Tell("the LUN %s is deleted", lun)
	s.Eventually("the LUN is deleted", func() error { return s.Lab.TakeLUN(context.Background(), lun) })
}

// awaitOffline waits until a volume is reported offline.
func awaitOffline(s *stage.Stage, volume string) {
	s.Eventually(volume+" is offline", func() error {
		st, err := s.StatusOf("s1")
		for _, v := range st.Volumes {
			if v.Name == volume && v.State == "offline" {
				return nil
			}
		}
		if err == nil {
			err = fmt.Errorf("%+v", st.Volumes)
		}
		return err
	})
}
