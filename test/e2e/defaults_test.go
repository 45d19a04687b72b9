package e2e

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"quorate/test/browser"
	"quorate/test/kit/skip"
	"quorate/test/lab"
	"quorate/test/lab/guest"
	"quorate/test/stage"
)

// newUser takes every default of the console, from a zone in which it is night, so that a default schedule is due.
type newUser struct {
	webConsole
	t     *testing.T
	zone  *time.Location
	codes []string
}

func TestClusterWithDefaultsLosesNothing(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	s := stage.Raise(t, 2)
	east := cmp.Or((36+1-time.Now().UTC().Hour())%24-12, 1) // hours, at which it is 01:00 or 02:00
	zone, err := time.LoadLocation(fmt.Sprintf("Etc/GMT%+d", -east))
	s.Check(err)
	b := browser.Start(t, browser.Options{Hosts: []string{s1Address}, Dial: s.Lab.Dial, TimeZone: zone.String()})
	u := &newUser{webConsole: webConsole{s, b}, t: t, zone: zone}
	u.codes = u.firstRun(func(_, text string) { b.Sees(text) })

	image, err := guest.Build(t.Context(), guest.Options{})
	s.Check(err)
	s.Follow(stage.Machine)
	u.createVM(stage.Machine, image.Path, "")
	s.Counts()
	u.windowsKeepsItsTime()
	u.damagedBackupIsReplaced()
	u.volumeDoesNotFill()
	u.batteryRunsDown()
	s.Verify()
}

func (u *newUser) createVM(name, image, answers string) {
	u.s.Must("s1", "media", "add", image)
	u.vmForm("machine", "Name="+name+";Memory=256 MiB;CPUs=1;Disk=1 GiB;Image for the disk="+filepath.Base(image)+";"+answers, name+" runs on")
}

// asOwner completes a wizard that asks for the owner's password again.
func (u *newUser) asOwner(wizard, label, value, result string) {
	u.openPath("/wizard?do=" + wizard)
	u.b.Fill(label, value)
	u.b.Press("Next")
	u.b.FillAll("Your password", weekPassword, "Your code", u.codes[0])
	u.codes = u.codes[1:]
	u.b.Press("Do it")
	u.b.Sees(result)
}

func (u *newUser) windowsKeepsItsTime() {
	// This boot sector writes "=", the hour of its clock in BCD plus 64, and a newline to the serial port.
	disk := make([]byte, 1<<20)
	copy(disk, "\xfa\xb0\x04\xe6\x70\xe4\x71\xba\xf8\x03\x04\x40\x88\xc3\xb0\x3d\xee\x88\xd8\xee\xb0\x0a\xee\xf4\xeb\xfd")
	copy(disk[510:], "\x55\xaa")
	image := filepath.Join(u.t.TempDir(), "clock.raw")
	u.s.Check(os.WriteFile(image, disk, 0o644))
	earliest := time.Now()
	u.createVM("dc", image, "System=Windows;Firmware=BIOS")
	for _, name := range []string{"dc", stage.Machine} {
		if u.s.ProcessesOf("s2", name) == 0 {
			u.s.Must("s1", "live-migrate", name, "--to", "s2")
		}
	}
	u.s.MustSh("s1", "rm -f /run/quorate/machines/dc/console.log")
	u.s.Kill("s2")
	u.s.Eventually("dc boots on s1 with the time of "+u.zone.String(), func() error {
		said, _ := u.s.Sh("s1", "cat /run/quorate/machines/dc/console.log")
		for _, at := range []time.Time{earliest, time.Now()} {
			if hour := at.In(u.zone).Hour(); strings.Contains(said, fmt.Sprintf("=%c", 64+hour/10*16+hour%10)) {
				return nil
			}
		}
		return fmt.Errorf("it has written %q", said)
	})
	u.s.Counts()
	u.s.Start("s2")
	u.s.Eventually("s2 is up", func() error { return u.nodeIsUp("s2") })
}

func (u *newUser) damagedBackupIsReplaced() {
	target := u.t.TempDir()
	u.asOwner("target-add", "Place", target, "Every node reaches")
	u.openPath("/machine?name=" + stage.Machine)
	u.openTab("Backups")
	u.b.Press("Back up now")
	u.b.Sees("not verified")
	images, _ := filepath.Glob(filepath.Join(target, stage.Machine, "*", "disk0.qcow2"))
	if len(images) != 1 {
		u.s.Fatalf("the target has the images %v, want one", images)
	}
	spoil := `cp -p "$0" /tmp/times && dd if=/dev/urandom of="$0" bs=4096 count=1 seek=$(($(stat -c %s "$0") / 8192)) conv=notrunc && ` +
		`touch -r /tmp/times "$0"` // a bad sector leaves the file's time as it is
	u.s.MustSh("s1", "sh -c '"+spoil+"' "+images[0])
	u.vmForm("schedule", "", "was saved")
	u.s.AfterBoot("the damage is found, and a new full backup is made", func() error {
		var points []struct {
			Full             bool
			Damage, Schedule string
		}
		listed := u.s.Must("s1", "backup", "list", stage.Machine, "-o", "json")
		u.s.Check(json.Unmarshal([]byte(listed), &points))
		if last := points[len(points)-1]; last.Schedule == "" || last.Damage != "" || !last.Full {
			return fmt.Errorf("the restore points are %s", listed)
		}
		return nil
	})
	says(u.t, u.s.Must("s1", "events", "-o", "json"), "backup-damaged") // the damaged restore point may have expired
	u.s.Must("s1", "backup", "restore", stage.Machine, "--as", "restored")
	u.s.RecordsOf("restored")
}

func (u *newUser) volumeDoesNotFill() {
	u.vmForm("volume", "Disk=Cluster Disk 3", "Volume2 is there") // of 200 MiB
	u.s.Must("s1", "vm", "create", "payroll", "--volume", "Volume2", "--image", stage.GuestImage(), "--memory", "128MiB")
	u.s.Must("s1", "vm", "delete", "payroll", "--yes")
	const large = "/ClusterStorage/Volume1/large.raw"
	u.s.MustSh("s1", "head -c 250M /dev/urandom >"+large)
	_, _, code := u.s.Ctl("s1", "vm", "import", large, "--volume", "Volume2", "--memory", "64MiB", "--cpus", "1", "--os", "linux")
	if code == 0 {
		u.s.Fatalf("an image that is larger than its volume was imported")
	}
	u.s.Must("s1", "trash", "restore", "payroll")
}

// serveUPS plays a server of Network UPS Tools, whose UPS has the variables in state.
func serveUPS(l net.Listener, state *atomic.Value) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			for in := bufio.NewScanner(conn); in.Scan() && strings.HasPrefix(in.Text(), "LIST VAR"); {
				status, seconds, _ := strings.Cut(state.Load().(string), " ")
				fmt.Fprintf(conn, "BEGIN LIST VAR ups\nVAR ups ups.status %q\nVAR ups battery.runtime %q\nEND LIST VAR ups\n", status, seconds)
			}
		}()
	}
}

func (u *newUser) batteryRunsDown() {
	l, err := u.s.Lab.Listen(lab.AdminAddress + ":3493")
	u.s.Check(err)
	defer l.Close()
	var state atomic.Value
	state.Store("OL 900")
	go serveUPS(l, &state)
	u.asOwner("ups", "Address", "ups@"+lab.AdminAddress, "Every node reaches")
	boots := len(u.s.Console().Boots)
	var plan struct {
		EstimateMs float64 `json:"estimate_ms"`
	}
	u.s.Check(json.Unmarshal([]byte(u.s.Must("s1", "plan", "--shutdown", "-o", "json")), &plan))
	state.Store(fmt.Sprintf("OB %.0f", plan.EstimateMs/1000*1.9)) // the UPS never says that its battery is low
	u.s.Eventually("no VM runs", func() error {
		if count := u.s.Processes("s1") + u.s.Processes("s2") + len(u.s.VMProcesses("dc")); count > 0 {
			return fmt.Errorf("there are %d processes", count)
		}
		return nil
	})
	u.s.Kill("s1")
	u.s.Kill("s2")
	state.Store("OL 900")
	u.s.Start("s1")
	u.s.Start("s2")
	u.s.Counts()
	if now := len(u.s.Console().Boots); now != boots {
		u.s.Fatalf("the guest has booted %d more times, want it to continue from its saved state", now-boots)
	}
}
