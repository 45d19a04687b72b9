package installer

import (
	"context"
	"errors"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"quorate/host/boot"
	"quorate/test/kit/fakeserver"
	"quorate/test/kit/operator"
	"quorate/test/kit/terminal"
)

const (
	twoPasswords = "open sesame\ropen sesame\r"
	// afterDisks leads from the name to the summary.
	afterDisks = "node1\r\rdhcp\r\r\r\r" + twoPasswords
)

func TestTypedInstallationWithMistakes(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	user := operator.Start(t, r.in.runDialogue)
	user.Do("\x03\x1a\x1c", "Welcome")
	user.Do("\r\ng", "> German")
	user.Do("\r", "[x] sda", "[x] sdb")
	r.awaitCall("/usr/share/keymaps/de.kmap")
	user.Do("\rnode_1\r", "is not a server's name")
	user.Do("\x7f\x7f1\r", "> eno2", "no link")
	user.Do("\r10.0.0.11/255.255.255.0\r10.0.1.1\r10.0.0.2, 10.0.0.3\r20\r", "> Gateway", "not another host of 10.0.0.0/24")
	user.Do(terminal.ClearLine+"10.0.0.1\r\r\r", "New password")
	user.Do(terminal.Escape, "[10.0.0.11/24 ]")
	user.Do("\x7f3\r\r\r\ropen sesame\ropen", "[**** ]")
	user.Do("\r", "The passwords differ")
	user.Do(twoPasswords, "Erase /dev/sdb: MZ7L3480HCHQ, serial SN-sdb, 480 GB", "> Back")
	r.wantUntouched()
	user.Do("i\r", "Quorate is installed")
	user.Type("\r")
	r.awaitCall("systemctl reboot")
	r.wantFile("/job", "[/dev/sda /dev/sdb] keep=.")
	r.wantFile("/etc/hostname", "node1\n")
	r.wantFile("/etc/quorate/keyboard", "de")
	r.wantFile("/etc/resolv.conf", "nameserver 10.0.0.3\n")
	r.wantFile("/etc/systemd/network/50-management.network", "PermanentMACAddress=52:54:00:00:00:02\n")
	r.wantFile("/etc/systemd/network/50-management-vlan.network", "Address=10.0.0.11/23\nGateway=10.0.0.1\n")
	hash := strings.Split(r.system.Read("/etc/shadow"), ":")[1]
	if err := bcrypt.CompareHashAndPassword([]byte(hash), []byte("open sesame")); err != nil {
		t.Error(err)
	}
}

func TestDialogueProtectsDataAndLUNs(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.Write("/proc/cpuinfo", "processor : 0\nflags : fpu\n")
	r.Partition("sda", "", "VMFS")
	r.Attribute("sda", "device/model", "[red]PERC")
	r.Attribute("sdb", "size", "16000000")
	for _, letter := range "cdefghijkl" {
		r.Disk("sd"+string(letter), fakeserver.FibreChannel, diskSize)
	}
	r.Data("sdl", 0, "QUORACSV")
	user := operator.Start(t, r.in.runDialogue)
	user.Do("", "Virtualization is off")
	user.Do("\r\r\r", "No disk is marked", "[red]PERC", "VMFS")
	user.Do(" \t \t ", "Two disks are marked already")
	user.Do(strings.Repeat(terminal.Down, 9)+" ", "> - sdl", "because it belongs to a cluster", "too small")
	user.Do("\r"+afterDisks+"\r", "Type the word erase", "SAN LUN")
	r.Data("sdc", 0, "QRTWITN1")
	user.Do("erase\r", "/dev/sdc has changed", "No disk was changed")
	r.wantUntouched()
}

func TestDialogueKeepsAnIdentity(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.addOldInstallation()
	user := operator.Start(t, r.in.runDialogue)
	r.Partition("sdb", "quorate-state-"+oldID, "linux_raid_member")
	user.Do("\r\rr \r\r", "/dev/sdb is part of the installation to keep")
	user.Do(terminal.Escape, "Boot disks")
	user.Do("\t \r", "> Keep the identity of node1")
	user.Do("\r", "New password")
	user.Do(terminal.Escape, "Existing installation")
	user.Do("\r"+twoPasswords, "Reuse /dev/sda", "Reuse /dev/sdb")
	user.Do("i\r", "Quorate is installed")
	r.wantFile("/job", "keep="+oldID)
}

func TestOtherTerminalsFollowTheOnlyInstallation(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	broken, breakDisk := context.WithCancel(t.Context())
	r.in.writeDisks = func(_ context.Context, job boot.Installation) error {
		job.Progress("writing the system", 40)
		<-broken.Done()
		return errors.New("the disk has failed")
	}
	first, second := operator.Start(t, r.in.runDialogue), operator.Start(t, r.in.runDialogue)
	second.Do("\r\r\r"+afterDisks, "Ready to install")
	first.Do("\r\r\r"+afterDisks+"i\r", "40%")
	second.Do("i\r", "40%")
	if _, err := r.in.begin(""); !errors.Is(err, errBusy) {
		t.Errorf("a second attempt: %v", err)
	}
	breakDisk()
	second.Do("", "the disk has failed", "may have been changed")
	second.Do("\r", "Welcome")
}

func TestAttemptOfADeadProcessHasFailed(t *testing.T) {
	r := newRig(t)
	a, _ := r.in.begin("")
	a.unlock()
	if p := r.in.currentProgress(); p.Stage != failed {
		t.Errorf("got %+v", p)
	}
}
