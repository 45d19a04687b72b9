package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pquerna/otp/totp"

	"quorate/test/browser"
	"quorate/test/kit/skip"
	"quorate/test/stage"
)

const (
	weekUser, weekPassword = "anna", "correct horse battery"
	secondSite             = "site-b"
)

// TestFirstWeekInTheBrowser does an administrator's work without a shell. Root only does what no role may do: it creates the
// clusters, pairs them, and adds the first administrator and a backup target.
func TestFirstWeekInTheBrowser(t *testing.T) {
	skip.Slow(t)
	t.Parallel()
	a := stage.Raise(t, 2)
	b, _ := a.Beside(1)
	a.Create()
	b.Create("--name", secondSite)
	a.Must("s1", "backup", "target", "add", t.TempDir())
	first, second := signInWithPassword(t, a), signInWithPassword(t, b)
	first.signInWithSecondFactor()
	for _, c := range []webConsole{first, second} {
		c.wizard("Storage", "Add a shared volume", map[string]string{"Name": "Volume1"}, "Volume1 is there")
	}
	enrolment := strings.TrimSpace(b.Must("s1", "replica", "peer", "enroll", "--address", b.AddressesAcross()))
	a.Must("s1", "replica", "peer", "add", enrolment, "--address", a.AddressesAcross())

	first.uploadISO("setup.iso")
	first.createTenVMs()
	first.moveTenVMs()
	first.scheduleAndRestore("vm01")

	first.vmForm("replicate", "VM=vm02;Every=5m", "vm02 is replicated to "+secondSite)
	first.vmForm("replica-sync&name=vm02", "", "has a new restore point of vm02")
	first.vmForm("vms-stop&vm=vm02", "Cut the power=yes", "Succeeded: 1 of 1.") // an empty disk has no system that could shut down
	second.b.Press("Backups")
	second.wizard("Replicas", "Fail over", map[string]string{"Type the name": "vm02"}, "vm02 belongs to this cluster now.")
	second.openPath("/machine?name=vm02")
	second.b.Sees("vm02 runs on s1")

	if events := a.Must("s1", "events", "--group", "vm03"); !strings.Contains(events, weekUser) || strings.Contains(events, "root@") {
		t.Errorf("the events of vm03 should name only %s:\n%s", weekUser, events)
	}
}

// signInWithPassword adds the first administrator of a cluster, who then signs in.
func signInWithPassword(t *testing.T, s *stage.Stage) webConsole {
	file := filepath.Join(t.TempDir(), "password")
	s.Check(os.WriteFile(file, []byte(weekPassword+"\n"), 0o600))
	s.Must("s1", "user", "add", weekUser, "--role", "admin", "--password-file", file)
	c := webConsole{s, browser.Start(t, browser.Options{Hosts: []string{stage.Address}, Dial: s.Lab.Dial})}
	c.b.Open("https://" + stage.Address + ":7443/")
	c.enterPassword()
	c.b.Sees("Summary")
	return c
}

func (c webConsole) enterPassword() {
	c.b.Fill("User name", weekUser)
	c.b.Fill("Password", weekPassword)
	c.b.Press("Sign in")
}

// signInWithSecondFactor sets up an authenticator app, signs out, and signs in with it.
func (c webConsole) signInWithSecondFactor() {
	c.b.Press(weekUser)
	c.b.Press("Set up a second factor")
	key := strings.ReplaceAll(c.b.Run(`document.querySelector("[data-name=key]").textContent`), " ", "")
	codeAt := func(at time.Time) string {
		code, err := totp.GenerateCode(key, at)
		c.s.Check(err)
		return code
	}
	c.b.Fill("Code from the app", codeAt(time.Now()))
	c.b.Fill("Current password", weekPassword)
	c.b.Press("Apply")
	c.b.Press("I have saved them")
	c.b.Press("Sign out")
	c.enterPassword()
	c.b.Sees("The six digits")
	c.b.Fill("Code", codeAt(time.Now().Add(30*time.Second))) // each code works once, and the next one is already accepted
	c.b.Press("Sign in")
	c.b.Sees("Summary")
	c.s.Tell("%s has signed in with a password and a second factor", weekUser)
}

func (c webConsole) createTenVMs() {
	for i := 1; i <= 10; i++ {
		name, iso := fmt.Sprintf("vm%02d", i), ""
		if i == 1 {
			iso = ";ISO image=setup.iso"
		}
		c.vmForm("machine", "Name="+name+";Memory=64 MiB;CPUs=1;Disk=16 MiB;Network=br0"+iso, name+" runs on")
	}
	c.vmForm("vm-notes&name=vm01", "Description=The ledger;Tags=sales", "vm01 was changed")
	c.vmForm("vm-size&name=vm01", "Memory=96 MiB", "gets the change at its next start")
	c.openPath("/machine?name=vm01")
	c.b.Sees("Memory: 64 MiB → 96 MiB")
}

// moveTenVMs selects all rows, and migrates each VM to the other node.
func (c webConsole) moveTenVMs() {
	const owners = `[...document.querySelectorAll('tbody tr a[href^="/node"]')].map(a => a.textContent)`
	c.b.Press("VMs")
	before := c.b.Run(owners + `.join()`)
	c.b.Run(`document.querySelector("#select-all").click(); ""`)
	c.b.Sees("Selected: 10")
	c.wizard("", "Migrate", nil, "Succeeded: 10 of 10.")
	c.b.Press("VMs")
	after := strings.NewReplacer("s1", "s2", "s2", "s1").Replace(before)
	c.b.Until("see ten VMs on the other node", owners+`.length === 10 && `+owners+`.join() === "`+after+`"`)
}

// scheduleAndRestore restores a VM from the first restore point of a new schedule.
func (c webConsole) scheduleAndRestore(name string) {
	c.vmForm("schedule", "Every=1d;Keep=7d;Window=;"+name+"=yes", "was saved")
	c.openPath("/machine?name=" + name)
	c.openTab("Backups")
	c.b.Sees("not verified")
	c.confirm("Restore as new…", "Nothing: "+name+" stays as it is.", name+"-restored was restored, and is off.")
	c.openPath("/machines?find=ledger")
	c.b.Sees(name + "-restored")
}
