package servers

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"quorate/host/qemu/qmp"
	"quorate/test/lab/minivm"
)

// server is one emulated server. Its emulator exits at each reset, so that the next boot gets a hardware clock
// that agrees with the other server's slow clock.
type server struct {
	bed    *bed
	number int
	name   string

	mu     sync.Mutex
	client *ssh.Client
}

func (s *server) path(suffix string) string { return s.bed.dir + "/state/" + s.name + "." + suffix }

// processGroup is that of the emulator which was started last, or 0 if that is known to have ended.
func (s *server) processGroup() int {
	text, _ := os.ReadFile(s.path("pid"))
	group, _ := strconv.Atoi(string(text))
	return group
}

// pid returns the ID of the emulator, or 0 if the server is off.
func (s *server) pid() int {
	pid := s.processGroup()
	if argv, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)); !bytes.Contains(argv, []byte(s.path("qmp"))) {
		return 0
	}
	return pid
}

func (s *server) powered() bool { return s.pid() != 0 }

// emulationArguments are what the kernel of an emulated server needs.
func emulationArguments(t *testing.T) string {
	found := regexp.MustCompile(`cpu MHz\s*: (\d+)`).FindStringSubmatch(readFile(t, "/proc/cpuinfo"))
	if found == nil {
		t.Fatal("/proc/cpuinfo has no frequency")
	}
	mhz, _ := strconv.Atoi(found[1])
	// The watchdog of q35 would become /dev/watchdog, and reset the server unexpectedly.
	return fmt.Sprintf("mitigations=off tsc=reliable tsc_early_khz=%d modprobe.blacklist=iTCO_wdt", mhz*1000*slowdown)
}

func (s *server) kernelArguments(t *testing.T) string {
	return fmt.Sprintf("root=/dev/vda rw %s %s systemd.ssh_auto=no systemd.hostname=%s systemd.machine_id=%032x %s",
		minivm.BootParameters, emulationArguments(t), s.name, s.number, s.bed.variant())
}

func (s *server) eraseDisk(t *testing.T) {
	local(t, "qemu-img", "create", "-q", "-f", "qcow2", "-F", "raw", "-b", s.bed.image+"/disk.raw", s.path("qcow2"))
}

// emulator is the QEMU of the servers' own tree, which is newer than this computer's, with the devices that all servers have.
func (s *server) emulator() []string {
	b := s.bed
	argv := []string{
		b.tree + "/usr/lib/x86_64-linux-gnu/ld-linux-x86-64.so.2", "--library-path", b.tree + "/usr/lib/x86_64-linux-gnu",
		b.tree + "/usr/bin/qemu-system-x86_64", "-L", b.tree + "/usr/share/qemu", "-L", b.tree + "/usr/share/seabios",
		"-nodefaults", "-display", "none", "-action", "reboot=shutdown",
		"-machine", "q35", "-accel", "tcg,thread=multi,tb-size=1024", "-cpu", "EPYC,+svm,+npt", "-m", "5G",
		"-qmp", "unix:" + s.path("qmp") + ",server=on,wait=off",
	}
	for i, nic := range nics {
		argv = append(argv, "-netdev", fmt.Sprintf("tap,id=%s,ifname=%s,script=no,downscript=no", nic.name, s.name+nic.name), "-device",
			fmt.Sprintf("virtio-net-pci,netdev=%s,addr=%d,romfile=,speed=1000,duplex=full,mac=52:54:00:00:%02x:%02x",
				nic.name, firstNICSlot+i, i, s.number))
	}
	return append(argv, "-device", "virtio-rng-pci")
}

func (s *server) powerOn(t *testing.T) {
	b := s.bed
	if b.variant() == appliance {
		s.powerOnAppliance(t)
		return
	}
	s.start(t, append(s.emulator(), "-rtc", "base="+b.now(t).Format("2006-01-02T15:04:05"),
		"-kernel", b.image+"/vmlinuz", "-initrd", b.image+"/initrd.img", "-append", s.kernelArguments(t),
		"-drive", "file="+s.path("qcow2")+",if=virtio,cache=unsafe",
		"-serial", "chardev:console", "-chardev", "file,id=console,append=on,path="+s.path("console"),
		"-device", "i6300esb", "-virtfs", "local,mount_tag=share,security_model=passthrough,path="+b.dir+"/share"))
}

func (s *server) start(t *testing.T, argv []string) {
	s.awaitPower(t, false) // a server that has just gone off by itself may still hold its taps
	pid := s.bed.spawn(t, s.path("emulator"), nil, argv...)
	must(t, os.WriteFile(s.path("pid"), []byte(strconv.Itoa(pid)), 0o644))
	s.awaitPower(t, true) // /proc shows the arguments only when exec is complete
}

func (s *server) awaitBoot(t *testing.T) {
	t.Helper()
	await(t, "the boot of "+s.name, func() error {
		if !s.powered() {
			t.Fatalf("%s is off: %s", s.name, readFile(t, s.path("emulator")))
		}
		_, err := s.try("true")
		return err
	})
	s.run(t, fmt.Sprintf("date -s @%d >/dev/null", s.bed.now(t).Unix()))
	s.run(t, "systemctl is-system-running --wait || systemctl --failed")
}

func (s *server) cutPower(t *testing.T) {
	t.Helper()
	if pid := s.pid(); pid != 0 {
		must(t, syscall.Kill(-pid, syscall.SIGKILL))
	}
	s.awaitPower(t, false)
}

func (s *server) awaitPower(t *testing.T, on bool) {
	t.Helper()
	await(t, "the emulator of "+s.name, func() error {
		if s.powered() != on {
			return fmt.Errorf("running = %v, want %v; the log is %s", !on, on, s.path("emulator"))
		}
		return nil
	})
	if group := s.processGroup(); !on && group != 0 {
		// The emulator has no arguments any more, so a process that has some got its ID after the whole group had ended.
		if argv, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", group)); len(argv) == 0 {
			awaitEndOfGroup(t, group)
		}
		must(t, os.Remove(s.path("pid")))
	}
	s.disconnect()
}

// awaitEndOfGroup waits until an emulator has released its taps and disks, which the next one needs. Its empty arguments do not show that:
// a thread gives up its memory before its files, and then becomes a zombie (Linux, kernel/exit.c, do_exit). An appliance's emulator also
// outlives the shell that restarts it.
func awaitEndOfGroup(t *testing.T, group int) {
	t.Helper()
	living := regexp.MustCompile(fmt.Sprintf(`(?m)^ *%d +[^ZX ].*`, group))
	await(t, "the end of the emulator's threads", func() error {
		if thread := living.FindString(local(t, "ps", "-eL", "-o", "pgid,state,tid,comm")); thread != "" {
			return fmt.Errorf("ps still lists %q", thread)
		}
		return nil
	})
}

// monitor connects to the emulator. Close the connection before the next call.
func (s *server) monitor(t *testing.T) *qmp.Monitor {
	m, err := qmp.Dial(t.Context(), s.path("qmp"), qmp.Options{Timeout: time.Minute})
	must(t, err)
	return m
}

// setCable plugs the cable of a NIC in or pulls it. Both the server and the switch notice.
func (s *server) setCable(t *testing.T, nic string, plugged bool) {
	m := s.monitor(t)
	defer m.Close()
	must(t, m.Execute(t.Context(), "set_link", map[string]any{"name": nic, "up": plugged}, nil))
	local(t, "ip", "link", "set", s.name+nic, map[bool]string{true: "up", false: "down"}[plugged])
}

func (s *server) disconnect() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.client != nil {
		s.client.Close()
		s.client = nil
	}
}

func (s *server) connect() (*ssh.Client, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.client != nil {
		return s.client, nil
	}
	login, err := s.login()
	if err != nil {
		return nil, err
	}
	address := net.JoinHostPort(fmt.Sprintf("192.168.100.1%d", s.number), "22")
	// The probes end a connection to a server that has been reset.
	conn, err := (&net.Dialer{Timeout: 5 * time.Second, KeepAlive: 10 * time.Second}).Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	secure, channels, requests, err := ssh.NewClientConn(conn, address, login)
	if err == nil {
		s.client = ssh.NewClient(secure, channels, requests)
	}
	return s.client, err
}

func (s *server) login() (*ssh.ClientConfig, error) {
	login := &ssh.ClientConfig{User: "root", HostKeyAlgorithms: []string{ssh.KeyAlgoED25519}}
	if s.bed.variant() == appliance {
		login.Auth, login.HostKeyCallback = []ssh.AuthMethod{ssh.Password(rootPassword)}, s.checkHostKey
		return login, nil
	}
	private, err1 := os.ReadFile(s.bed.image + "/key")
	public, err2 := os.ReadFile(s.bed.image + "/host.pub")
	key, err3 := ssh.ParsePrivateKey(private)
	hostKey, _, _, _, err4 := ssh.ParseAuthorizedKey(public)
	login.Auth, login.HostKeyCallback = []ssh.AuthMethod{ssh.PublicKeys(key)}, ssh.FixedHostKey(hostKey)
	return login, errors.Join(err1, err2, err3, err4)
}

// try runs a shell command as root and returns its standard output. The error has all of its output.
func (s *server) try(command string) (string, error) {
	client, err := s.connect()
	if err != nil {
		return "", err
	}
	limit := time.AfterFunc(2*patience, s.disconnect)
	defer limit.Stop()
	session, err := client.NewSession()
	if err != nil {
		s.disconnect()
		return "", err
	}
	defer session.Close()
	var stdout, stderr strings.Builder
	session.Stdout, session.Stderr = &stdout, &stderr
	if err := session.Run("set -e\n" + command); err != nil {
		return stdout.String(), fmt.Errorf("%s# %s: %w\n%s%s", s.name, command, err, &stdout, &stderr)
	}
	return stdout.String(), nil
}

// run is like try, but the command must succeed. It logs the command and its output.
func (s *server) run(t *testing.T, command string) string {
	t.Helper()
	began := time.Now()
	out, err := s.try(command)
	must(t, err)
	t.Logf("%s# %s (%.0f s)\n%s", s.name, command, time.Since(began).Seconds(), out)
	return strings.TrimSpace(out)
}

// await waits until a command succeeds.
func (s *server) await(t *testing.T, command string) {
	t.Helper()
	await(t, "a command to succeed", func() error {
		_, err := s.try(command)
		return err
	})
}

// runOnBoth runs a command on both servers at the same time.
func (b *bed) runOnBoth(t *testing.T, command string) {
	t.Helper()
	began := time.Now()
	second := make(chan error, 1)
	go func() {
		_, err := b.s2.try(command)
		second <- err
	}()
	out, err := b.s1.try(command)
	must(t, errors.Join(err, <-second))
	t.Logf("both# %s (%.0f s)\n%s", command, time.Since(began).Seconds(), out)
}
