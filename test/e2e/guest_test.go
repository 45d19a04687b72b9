package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"quorate/test/kit/skip"
	"quorate/test/lab/guest"
	"quorate/test/stage"
)

// TestGuestIsRejectedAtEveryPort checks that a VM on its node's bridge can reach the node's ports, like any host on
// that network, but is rejected at each.
func TestGuestIsRejectedAtEveryPort(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	s := stage.Raise(t, 2)
	s.Create()
	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add")
	program, err := knocker()
	s.Check(err)
	cache, err := os.UserCacheDir()
	s.Check(err)
	img, err := guest.Build(t.Context(),
		guest.Options{Dir: filepath.Join(cache, "quorate-guest"), Address: guestHost + "/24", Program: program})
	s.Check(err)
	s.Must("s1", "vm", "create", stage.Machine, "--image", img.Path, "--memory", "256MiB", "--network", "br0")
	s.Must("s1", "vm", "add", stage.Machine)
	s.Must("s1", "vm", "start", stage.Machine)
	s.Counts()
	knock := "/bin/knock -refused"
	for _, node := range []string{"192.168.100.11", "192.168.100.12"} {
		for _, at := range []string{
			clusterdPort + " h2", clusterdPort + " " + raft, clusterdPort + " quorate-migration", nodedPort + " " + volumes,
		} {
			knock += " " + node + at
		}
	}
	awaitInGuest(s, knock)
	s.Tell("the guest was refused at all ports of both nodes")
}

// awaitInGuest waits until a command succeeds in the guest.
func awaitInGuest(s *stage.Stage, command string) {
	s.Must("s1", "group", "set", stage.Machine, "--watch", "agent", "--watch-service", command, "--watch-action", "event")
	s.Eventually(command, func() error {
		var m struct {
			Group struct {
				Watch struct {
					Service string
					Items   []struct{ What, State string }
				}
			}
		}
		text := s.Must("s1", "vm", "show", stage.Machine, "-o", "json")
		s.Check(json.Unmarshal([]byte(text), &m))
		for _, i := range m.Group.Watch.Items {
			if i.What == command && i.State == "well" {
				return nil
			}
		}
		return fmt.Errorf("%s", text)
	})
}
