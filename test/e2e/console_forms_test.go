package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/test/browser"
	"quorate/test/kit/skip"
	"quorate/test/lab"
	"quorate/test/stage"
)

// consoleForm is one use of a wizard: its link, pairs of a label and what is entered there, and what the page then says.
type consoleForm struct {
	link string
	fill []string
	says string
}

// TestWebConsoleForms submits the forms for the cluster as a whole to a real cluster, whose API refuses more than the fake
// one of the console's own tests.
func TestWebConsoleForms(t *testing.T) {
	skip.Slow(t)
	t.Parallel()
	s := stage.Raise(t, 2)
	second, _ := s.Beside(1)
	s.Create()
	s.Furnish()
	c := consoleOf(t, s, "s1")
	c.submit(settingsForms...)
	c.submit(serviceForms...)
	c.deletedVMComesBack(t.TempDir())
	second.Create("--name", "site-b")
	c.replicaGoesThereAndBack(consoleOf(t, second, "s1"))
	s.GrowLUN("V", 1<<30)
	c.submit(volumeForms...)
	c.pagesWithANodeDown(t.TempDir())
	c.eventsAreRussian()
}

func consoleOf(t *testing.T, s *stage.Stage, node string) webConsole {
	address := "192.168.100.1" + strings.TrimPrefix(node, "s")
	b := browser.Start(t, browser.Options{Hosts: []string{address}, Dial: s.Lab.Dial})
	signIn(s, b, node, nil, "https://"+address+":7443/")
	return webConsole{s, b}
}

// fill enters pairs of a label and a value.
func (c webConsole) fill(pairs []string) {
	for i := 0; i < len(pairs); i += 2 {
		c.b.Fill(pairs[i], pairs[i+1])
	}
}

// submit completes each form, after checking the commands that it shows.
func (c webConsole) submit(forms ...consoleForm) {
	for _, f := range forms {
		if f.link != "" {
			c.openPath("/wizard?do=" + f.link)
		}
		c.fill(f.fill)
		shot := "form-" + c.b.Run(`document.querySelector("[name=do]")?.value ?? ""`)
		if check := c.b.Run(`document.querySelector("button[value=check]")?.textContent ?? ""`); check != "" {
			c.b.Shots(shot + "-1")
			c.b.Press(check)
		}
		if c.b.Run(`String(!document.querySelector("pre"))`) == "true" {
			c.s.Fatalf("the form %q has no plan:\n%s", f.link, c.b.Text())
		}
		c.b.Shots(shot + "-2")
		c.commandsWork(f.link)
		c.b.Press("Do it")
		c.b.Sees(f.says)
	}
}

var settingsForms = []consoleForm{
	{"placement", []string{"Memory for VMs", "90 %", "CPUs for VMs", "400%"}, "The settings were changed."},
	{"balance", []string{"Level", "rules", "Rules", "hot: when sql* processor over 80% for 5m move to big"}, "hot: when sql*"},
	{"balance", []string{"Level", "off", "Rules", ""}, "no VM is migrated because of load"},
	{"migration-limits", []string{"At once from", "3", "Bandwidth of each migration", "1 Gbit/s"}, "The settings were changed."},
	{"node-set&name=s2", []string{"Site", "cellar", "Classes", "big, gpu"}, "big, gpu"},
	{"node-set&name=s2", []string{"Site", "", "Classes", ""}, "s2 was changed."},
	{"cpu-model", nil, "The settings were changed."},
	{"cluster", []string{"Sensitivity", "wan"}, "The settings were changed."},
	{"cluster", []string{"Sensitivity", "normal"}, "The settings were changed."},
	{"notify-mail", []string{"Recipients", "ops@example.com", "Mail server", "127.0.0.1:2525", "Events", "errors"}, "mail was added."},
	{"notify-test&name=mail", nil, "Not every node could send its message."},
	{"notify-remove&name=mail", nil, "Nobody is notified of failures."},
	{"note", []string{"Text", "a new switch"}, "a new switch"},
	{"vnet", []string{"Name", "Office", "Bridge", "br7", "VLAN", "20", "Nodes with another", "s2=br8"}, "s2: br8"},
	{"vnet&network=Office", []string{"VLAN", "", "Tagged VLANs", "10-12, 40", "Nodes with another", ""}, "tagged: 10-12,40"},
	{"vnet-remove&network=Office", nil, "Office was removed."},
	{"disarm", []string{"Reason", "cabling"}, "Disarmed since"},
	{"arm", nil, "The cluster is armed."},
	{"trash-keep", []string{"Keep", "2 weeks"}, "An entry is kept for 14"},
	{"san-login", []string{"Portal", lab.Portal}, "s1 has logged in to"},
	{"disk-add", nil, "dded"},
}

var serviceForms = []consoleForm{
	{"group", []string{"Name", "Files"}, "Files was created."},
	{"resource&name=Files&type=address", []string{"IP address", "192.168.100.60"}, "ip=192.168.100.60"},
	{"resource&name=Files&type=name", []string{"Host name", "files.example.com", "Depends on", "address"}, "depends on address"},
	{"resource&name=Files&resource=address", []string{"Restarts in", "3", "Timeout", "1 min"}, "The resource address was saved."},
	{"group-policy&name=Files", []string{"Priority", "high", "Preferred nodes", "s2, s1", "Failback", "22-6", "Period", "2d"}, "s2, s1"},
	{"rule", []string{"Name", "apart", "Files", "yes", stage.Machine, "yes"}, "The rule apart was saved."},
	{"rule-remove&rule=apart", nil, "apart was removed."},
	{"resource-remove&name=Files&resource=name", nil, "name was removed."},
	{"group-remove&name=Files", nil, "Files was removed."},
}

var volumeForms = []consoleForm{
	{"volume-check&name=Volume1", nil, "Volume1 has no errors."},
	{"volume-grow&name=Volume1", nil, "Volume1 has grown"},
	{"volume-warn&name=Volume1", []string{"Warnings at", "70 %, 85 %"}, "70, 85"},
	{"volume-close&name=Volume1", []string{"VMs that run", "save them"}, "Volume1 is closed for maintenance."},
	{"volume-open&name=Volume1", nil, "Volume1 is open again."},
	{"shutdown", []string{"Type the name", stage.Cluster}, "The shutdown has begun."},
	{"shutdown-cancel", nil, "The shutdown was called off."},
}

// deletedVMComesBack deletes a VM twice, and restores it from the trash and from a scheduled backup.
func (c webConsole) deletedVMComesBack(target string) {
	s, b := c.s, c.b
	s.Must("s1", "backup", "target", "add", target, "--name", "nas")
	s.Must("s1", "vm", "create", "old", "--memory", "32MiB", "--disk-size", "16MiB")
	s.Must("s1", "vm", "add", "old")
	c.submit(
		consoleForm{"target&target=nas", []string{"Bandwidth", "100 MB/s"}, "nas was changed."},
		consoleForm{"schedule", []string{"old", "yes", "Window", ""}, "The schedule default was saved."})
	b.Sees("1 of 2 VMs has a backup.")
	c.submit(consoleForm{"schedule-remove&schedule=default", nil, "default was removed."})
	for _, from := range []struct{ page, says string }{{"trash", "old was restored."}, {"points", "old was restored, and is off."}} {
		s.Must("s1", "vm", "delete", "old", "--yes")
		b.Open("https://" + s1Address + ":7443/" + from.page)
		b.Press("Restore…")
		c.submit(consoleForm{says: from.says})
	}
	b.Open("https://" + s1Address + ":7443/points?name=old")
	b.Press("More")
	b.Press("Delete…")
	c.submit(consoleForm{says: "The restore point was deleted."}, consoleForm{"target-remove&target=nas", nil, "nas was removed."})
}

// pairWith gives a second cluster a volume, and makes it a peer.
func (c webConsole) pairWith(second webConsole) {
	second.s.Must("s1", "csv", "enable")
	second.s.Must("s1", "csv", "add")
	line := strings.TrimSpace(second.s.Must("s1", "replica", "peer", "enroll", "--address", second.s.AddressesAcross()))
	c.s.Must("s1", "replica", "peer", "add", line, "--address", c.s.AddressesAcross())
}

// replicaGoesThereAndBack replicates the VM that was restored, tests the replica, and fails it over and back.
func (c webConsole) replicaGoesThereAndBack(second webConsole) {
	c.pairWith(second)
	c.submit(
		consoleForm{"peer&peer=site-b", []string{"Bandwidth", "500 Mbit/s"}, "site-b was changed."},
		consoleForm{"replicate", []string{"VM", "old"}, "old is replicated to site-b."},
		consoleForm{"replica-sync&name=old", nil, "site-b has a new restore point of old."})
	failover := consoleForm{"replica-failover&name=old", []string{"Leave the VM off", "yes", "Type the name", "old"}, "old belongs to this"}
	second.submit(consoleForm{"replica-test&name=old", nil, "old-test was started."}, failover)
	c.b.Open("https://" + s1Address + ":7443/replicas")
	c.b.Sees("received from site-b")
	c.submit(failover, consoleForm{"replica-disable&name=old", nil, "old is no longer replicated."},
		consoleForm{"peer-remove&peer=site-b", nil, "site-b was removed."})
}

// eventsAreRussian checks the translation against the events that the test has caused.
func (c webConsole) eventsAreRussian() {
	c.b.Press("root@s1")
	c.b.Press("Русский")
	for _, from := range []string{"0", "100"} {
		c.b.Open("https://" + s1Address + ":7443/events?from=" + from)
		if english := c.b.Run(`[...document.querySelectorAll(".events [lang=en]")].map(e => e.textContent).join("\n")`); english != "" {
			c.s.Fatalf("these events are in English:\n%s", english)
		}
	}
}

// pagesWithANodeDown cuts the power of the volume's coordinator, and opens pages and forms while the cluster recovers.
func (c webConsole) pagesWithANodeDown(dir string) {
	image := filepath.Join(dir, "disk.raw")
	c.s.Check(os.WriteFile(image, make([]byte, 1<<20), 0o600))
	c.s.Must("s1", "media", "add", image)
	c.s.Must("s1", "csv", "move", "Volume1", "--to", "s2")
	c.s.Kill("s2")
	for path := range strings.FieldsSeq(`wizard?do=machine wizard?do=import wizard?do=balance wizard?do=cpu-model
		backups tasks trash migrations placement fencing maintenance settings san networks notifications volume?name=Volume1 failovers`) {
		c.b.Open("https://" + s1Address + ":7443/" + path)
		if text := c.b.Text(); strings.Contains(text, "cannot be shown") {
			c.s.Fatalf("while s2 is down, /%s says:\n%s", path, text)
		}
		name, _, _ := strings.Cut(strings.TrimPrefix(path, "wizard?do="), "?")
		c.b.Shots("node-down-" + name)
	}
	c.b.Press("s2")
	c.b.Sees("Until it was fenced")
	c.b.Shots("failover")
}
