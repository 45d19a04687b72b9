package e2e

import (
	"path/filepath"
	"testing"

	"quorate/test/browser"
	"quorate/test/kit/skip"
	"quorate/test/stage"
)

// TestRehearsalInTheConsole uses a rehearsal that runs on another node than the console, and then begins one in the import form.
func TestRehearsalInTheConsole(t *testing.T) {
	skip.Slow(t)
	t.Parallel()
	s := stage.Raise(t, 2)
	b := browser.Start(t, browser.Options{Hosts: []string{s1Address}, Dial: s.Lab.Dial})
	s.Create()
	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add")
	s.Must("s1", "media", "add", stage.GuestImage())
	image := filepath.Base(stage.GuestImage())
	s.Must("s2", "vm", "import", image, "--name", "sql", "--memory", "256MiB", "--disk-bus", "virtio", "--network", "Office",
		"--rehearse", "--watch-for", "5s", "--keep", "1h")
	signIn(s, b, "s1", nil, "https://"+s1Address+":7443/")
	c := webConsole{s, b}

	b.Press("VMs")
	b.Press("Rehearsals")
	b.Sees("Reports")
	b.Shots("rehearsals")
	b.Open(b.Run(`document.querySelector("[data-name=reports] th a").href`))
	b.Sees("Its guest agent responded.")
	b.Until("the screenshot is shown", `document.querySelector(".rehearsed img")?.naturalWidth > 0`)
	b.Shots("rehearsal")
	b.Press("Screen")
	b.Until("the live screen is shown", `document.querySelector(".remote canvas")?.width >= 640`)
	b.Shots("rehearsal-screen")
	b.Press("Show the report")
	c.wizard("", "Switch off", nil, "has ended.")
	c.wizard("", "Remove the report", nil, "There are none.")

	c.wizard("", "Rehearse an import", map[string]string{image: "yes", "Memory": "256 MiB"}, "has begun.")
	b.Press("Show the report")
	b.Sees("It runs and is being watched.")
	c.wizard("", "End the rehearsal", nil, "Its rehearsal was interrupted.")
}
