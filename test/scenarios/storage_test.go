package scenarios

import (
	"encoding/json"
	"fmt"

	"quorate/test/stage"
)

// volume is the name of the stage's volume.
const volume = "Volume1"

// volumeShown holds the fields of `csv show` that scenarios read.
type volumeShown struct {
	Coordinator string `json:"coordinator"`
	On          []struct {
		Node           string `json:"node"`
		State          string `json:"state"`
		Pauses         int    `json:"pauses"`
		LastPauseMs    int64  `json:"last_pause_ms"`
		LongestPauseMs int64  `json:"longest_pause_ms"`
	} `json:"on"`
}

func showVolume(s *stage.Stage, at string) (v volumeShown) {
	s.Check(json.Unmarshal([]byte(s.Must(at, "csv", "show", volume, "-o", "json")), &v))
	return v
}

// volumeScenarios covers operations on a volume under a running VM.
func volumeScenarios() []scenario {
	return []scenario{
		{
			name: "volume-moved", story: "the volume's coordinator is moved back and forth while the VM runs", nodes: 2, quick: true,
			play: func(s *stage.Stage) {
				s.Home("s1")
				for range 3 {
					from := showVolume(s, "s1").Coordinator
					to := s.Other(from)
					s.Must("s1", "csv", "move", volume, "--to", to)
					s.Eventually("both nodes have counted the pause", func() error {
						v := showVolume(s, to)
						for _, on := range v.On {
							if v.Coordinator != to || on.State != "direct" || on.Pauses == 0 {
								return fmt.Errorf("%+v", v)
							}
						}
						return nil
					})
					for _, on := range showVolume(s, "s1").On {
						s.Tell("%s waited %d ms", on.Node, on.LastPauseMs)
					}
					s.Counts()
				}
				s.Tell("%s", s.Must("s2", "csv", "check", volume))
			},
		},
		{
			name: "volume-moved-target-dies", story: "the volume's next coordinator loses power just as the move is requested", nodes: 2,
			play: func(s *stage.Stage) {
				s.Home("s1")
				if showVolume(s, "s1").Coordinator != "s1" {
					s.Must("s1", "csv", "move", volume, "--to", "s1")
				}
				s.Freeze("s1", "noded") // so s1 cannot release the volume yet
				done := make(chan struct{})
				go func() {
					defer close(done)
					out, errs, code := s.Ctl("s1", "csv", "move", volume, "--to", "s2")
					s.Tell("the move ended with exit status %d: %s%s", code, outputTail(out), outputTail(errs))
				}()
				s.Kill("s2")
				s.Thaw("s1", "noded")
				<-done
				s.Counts()
				s.Start("s2")
			},
		},
	}
}
