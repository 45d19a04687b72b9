package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"quorate/test/browser"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
	"quorate/test/lab/guest"
	"quorate/test/stage"
)

// showProcesses puts something on the guest's screen, since its console is the serial port. It ends the guest's agent, which reports
// test data.
const showProcesses = "/bin/busybox killall agent; /bin/busybox top -d 10 </dev/tty1 >/dev/tty1"

// TestPicturesOfTheREADME takes screenshots of a lab whose guests have booted and have some minutes of load.
func TestPicturesOfTheREADME(t *testing.T) {
	if os.Getenv("SHOTS") == "" {
		skip.OnRequest(t, "SHOTS names the folder for them")
	}
	t.Parallel()
	s := stage.Raise(t, 2)
	s.Create()
	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add")
	const shown = "sql1"
	for vm, memory := range map[string]string{shown: "4GiB", "web1": "2GiB", "web2": "2GiB"} {
		s.CreateMachine(vm, guest.Options{Script: showProcesses}, "--network", "br0", "--memory", memory)
		s.Boot(vm)
	}
	s.CreateMachine("test1", guest.Options{})
	target := filepath.Join(s.Lab.Dir(), "nas")
	s.Check(os.Mkdir(target, 0o700))
	s.Must("s1", "backup", "target", "add", target)
	s.Must("s1", "backup", "schedule", "--every", "1d", "--keep", "7d,4w,12m", "--window", "22:00-05:00")
	awaitMinutesOfLoad(t, s, shown, 3)
	s.Must("s1", "backup", "run", "--all")
	s.Must("s1", "live-migrate", "web2", "--to", "s2")
	awaitMinutesOfLoad(t, s, shown, 6)
	s.Must("s1", "live-migrate", shown, "--to", "s2")
	awaitMinutesOfLoad(t, s, shown, 9)

	b := browser.Start(t, browser.Options{Hosts: []string{s1Address, stage.Address}, Dial: s.Lab.Dial})
	signIn(s, b, "s1", nil, "")
	b.Sees(shown)
	b.Shots("readme-summary")
	b.Press("VMs")
	b.Press(shown)
	b.Until("see the guest's screen", `[...document.images].some(i => i.naturalWidth > 200)`)
	b.Until("see the charts", `!document.body.innerText.includes("being read")`)
	b.Shots("readme-machine")
}

// measuredRow matches a row of the history's CSV that is not a gap.
var measuredRow = regexp.MustCompile(`(?m)^\d.*,\d`)

func awaitMinutesOfLoad(t *testing.T, s *stage.Stage, vm string, minutes int) {
	t.Helper()
	s.Check(wait.PollSparingly(t.Context(), 5*time.Minute, func() error {
		rows := s.Must("s1", "load", "vm", vm, "--format", "csv", "--since", "20m ago")
		if len(measuredRow.FindAllString(rows, -1)) < minutes {
			return fmt.Errorf("want %d minutes of load, got\n%s", minutes, rows)
		}
		return nil
	}))
}
