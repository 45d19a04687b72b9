package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// libvirt is two libvirt daemons on simulated hosts, with a guest from a copy of the benchmark's image.
type libvirt struct {
	dir     string
	daemons [2]*exec.Cmd
	at      int // where the guest is
}

// hostScript turns a shell in private namespaces into a host, with its own name and libvirt state
// directories.
const hostScript = `set -e
hostname "$1"
mount --make-rprivate /
for d in /run /var/lib/libvirt /var/cache/libvirt /var/log; do mount -t tmpfs tmpfs $d; done
mount --bind "$2" /etc/libvirt
exec libvirtd --listen`

const daemonConfig = `unix_sock_dir = "%[1]s"
auth_unix_rw = "none"
auth_unix_ro = "none"
listen_tls = 0
listen_tcp = 1
listen_addr = "127.0.0.1"
tcp_port = "1651%[2]d"
auth_tcp = "none"
host_uuid = "6c1b7b52-0000-4000-8000-00000000000%[2]d"
log_outputs = "3:file:%[1]s/log"
`

const qemuConfig = `user = "root"
group = "root"
security_driver = "none"
namespaces = [ ]
cgroup_controllers = [ ]
stdio_handler = "file"
migrate_tls_x509_cert_dir = "%s"
migrate_tls_x509_verify = 1
`

const domain = `<domain type='%s'><name>guest</name><uuid>6c1b7b52-0000-4000-8000-000000000009</uuid>
<memory unit='MiB'>%d</memory><vcpu>1</vcpu>
<os><type arch='x86_64' machine='%s'>hvm</type></os><features><acpi/></features>
<cpu mode='custom' match='exact'><model fallback='allow'>qemu64</model></cpu>
<devices><disk type='file' device='disk'><driver name='qemu' type='raw' cache='none'/><source file='%s'/><target dev='vda' ` +
	`bus='virtio'/></disk>
<serial type='unix'><source mode='bind' path='/run/console'/><target port='0'/></serial>
<memballoon model='none'/><rng model='virtio'><backend model='random'>/dev/urandom</backend></rng></devices></domain>`

// libvirtMoves measures libvirt's two encrypted migration methods, as often as the other methods.
func libvirtMoves(
	ctx context.Context, b *bench, rounds int, memory int64, trust bool, image string,
) (moves []move, all [][]figures, err error) {
	v, err := startLibvirt(ctx, b, memory, image)
	if err != nil {
		return nil, nil, err
	}
	defer func() { err = errors.Join(err, v.close()) }()
	if err := v.ticks(ctx, boot(memory)); err != nil {
		return nil, nil, err
	}
	ways := [][]string{{"--tls", "--tls-destination", hostname, "--migrateuri", "tcp://127.0.0.1"}, {"--tunnelled"}}
	moves, all = []move{{name: "libvirt, TLS"}, {name: "libvirt, tunnel"}}, make([][]figures, len(ways))
	for range rounds {
		for i, flags := range ways {
			f, err := v.migrate(ctx, trust, flags...)
			if err != nil {
				return nil, nil, fmt.Errorf("%s: %w", moves[i].name, err)
			}
			all[i] = append(all[i], f)
		}
	}
	return moves, all, nil
}

// startLibvirt brings up both hosts, and the guest on the first.
func startLibvirt(ctx context.Context, b *bench, memory int64, image string) (*libvirt, error) {
	for _, p := range []string{"libvirtd", "virsh"} {
		if _, err := exec.LookPath(p); err != nil {
			return nil, fmt.Errorf("%s is not installed (Debian: libvirt-daemon-system)", p)
		}
	}
	v := &libvirt{dir: b.dir}
	for i := range v.daemons {
		if err := v.host(i); err != nil {
			return nil, errors.Join(err, v.close())
		}
	}
	disk := filepath.Join(b.dir, "libvirt.raw")
	xml := filepath.Join(b.dir, "libvirt.xml")
	kind := "kvm"
	if b.accel != "KVM" {
		kind = "qemu"
	}
	err := errors.Join(exec.CommandContext(ctx, "cp", "--sparse=always", image, disk).Run(),
		os.WriteFile(xml, fmt.Appendf(nil, domain, kind, memory, b.settings.MachineType, disk), 0o600))
	for start := time.Now(); err == nil && time.Since(start) < 30*time.Second; time.Sleep(100 * time.Millisecond) {
		_, here := v.virsh(ctx, 0, "version")
		if _, there := v.virsh(ctx, 1, "version"); errors.Join(here, there) == nil {
			break
		}
	}
	if err == nil {
		_, err = v.virsh(ctx, 0, "create", xml)
	}
	if err != nil {
		return nil, errors.Join(err, v.close())
	}
	return v, nil
}

func (v *libvirt) socket(host int) string { return filepath.Join(v.dir, "v"+strconv.Itoa(host)) }

func (v *libvirt) uri(host int) string {
	return "qemu+unix:///system?socket=" + filepath.Join(v.socket(host), "libvirt-sock")
}

// peer is a host as the other one's daemon reaches it, over the link that is measured.
func (v *libvirt) peer(host int) string {
	return fmt.Sprintf("qemu+tcp://127.0.0.1:1651%d/system", host+1)
}

// host starts one host's daemon.
func (v *libvirt) host(i int) error {
	etc := filepath.Join(v.socket(i), "etc")
	err := errors.Join(os.MkdirAll(filepath.Join(etc, "qemu"), 0o700),
		os.WriteFile(filepath.Join(etc, "libvirtd.conf"), fmt.Appendf(nil, daemonConfig, v.socket(i), i+1), 0o600),
		os.WriteFile(filepath.Join(etc, "qemu.conf"), fmt.Appendf(nil, qemuConfig, v.dir), 0o600))
	if err != nil {
		return err
	}
	v.daemons[i] = exec.Command("sh", "-c", hostScript, "sh", fmt.Sprintf("host%d", i), etc)
	v.daemons[i].SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWUTS, Pdeathsig: syscall.SIGTERM}
	return v.daemons[i].Start()
}

func (v *libvirt) virsh(ctx context.Context, host int, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, "virsh", append([]string{"-c", v.uri(host)}, args...)...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("virsh %s: %w: %s", args[0], err, out)
	}
	return string(out), nil
}

// root is a path as a host sees it.
func (v *libvirt) root(host int, path string) string {
	return fmt.Sprintf("/proc/%d/root%s", v.daemons[host].Process.Pid, path)
}

// close stops the guest and the daemons.
func (v *libvirt) close() error {
	var errs []error
	for i, d := range v.daemons {
		if d == nil {
			continue
		}
		v.end(i)
		errs = append(errs, d.Process.Signal(syscall.SIGTERM))
		_ = d.Wait() // the error only reports the signal
	}
	return errors.Join(errs...)
}

// end kills the guest on a host, if it runs there. A daemon that was just migrating the guest may fail to
// kill it.
func (v *libvirt) end(host int) {
	text, err := os.ReadFile(v.root(host, "/run/libvirt/qemu/guest.pid"))
	if err != nil {
		return
	}
	if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil && pid > 1 {
		_ = syscall.Kill(pid, syscall.SIGKILL) // the process may have exited
	}
}

// migrate migrates the guest with virsh, using the flags of one method.
func (v *libvirt) migrate(ctx context.Context, trust bool, flags ...string) (f figures, err error) {
	if f.cpu, err = v.during(func() error { return v.move(ctx, trust, &f, flags) }); err != nil {
		return f, err
	}
	v.at = 1 - v.at
	return f, v.ticks(ctx, 30*time.Second)
}

// ticks waits until the guest counts, which it does not before it has filled its memory.
func (v *libvirt) ticks(ctx context.Context, within time.Duration) error {
	console, err := new(net.Dialer).DialContext(ctx, "unix", v.root(v.at, "/run/console"))
	if err != nil {
		return err
	}
	defer console.Close()
	if err := console.SetReadDeadline(time.Now().Add(within)); err != nil {
		return err
	}
	for said := bufio.NewScanner(console); said.Scan(); {
		if strings.HasPrefix(said.Text(), "tick ") {
			return nil
		}
	}
	return errors.New("the counter of libvirt's guest is not advancing")
}

func (v *libvirt) move(ctx context.Context, trust bool, f *figures, flags []string) error {
	start := time.Now()
	if !trust {
		if _, err := v.virsh(ctx, v.at, "suspend", "guest"); err != nil {
			return err
		}
	}
	args := append([]string{"migrate", "--live", "--p2p", "--unsafe"}, flags...)
	if _, err := v.virsh(ctx, v.at, append(args, "guest", v.peer(1-v.at))...); err != nil {
		return err
	}
	if !trust {
		if _, err := v.virsh(ctx, 1-v.at, "resume", "guest"); err != nil {
			return err
		}
	}
	f.total, f.pause = time.Since(start), time.Since(start)
	said, err := v.virsh(ctx, 1-v.at, "domjobinfo", "--completed", "guest")
	if err != nil {
		return err
	}
	for line := range strings.Lines(said) {
		name, value, _ := strings.Cut(line, ":")
		words := append(strings.Fields(value), "", "")
		n, _ := strconv.ParseFloat(words[0], 64)
		switch {
		case name == "Total downtime" && trust:
			f.pause = time.Duration(n) * time.Millisecond
		case name == "Memory processed":
			f.bytes = int64(n * map[string]float64{"KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30}[words[1]])
		}
	}
	return nil
}

// during returns the CPU time of both QEMUs (without the guest) and both daemons while do runs. The source
// QEMU exits at the end, so its time is sampled meanwhile.
func (v *libvirt) during(do func() error) (time.Duration, error) {
	var spent [4]time.Duration
	look := func() {
		for host, d := range v.daemons {
			if t, err := cpuTime(fmt.Sprintf("/proc/%d/stat", d.Process.Pid)); err == nil {
				spent[host] = t
			}
			pid, err := os.ReadFile(v.root(host, "/run/libvirt/qemu/guest.pid"))
			if err != nil {
				continue
			}
			if t, err := used(strings.TrimSpace(string(pid))); err == nil {
				spent[2+host] = t
			}
		}
	}
	look()
	before := spent
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(50 * time.Millisecond):
				look()
			}
		}
	})
	err := do()
	close(done)
	wg.Wait()
	look()
	var sum time.Duration
	for i := range spent {
		sum += spent[i] - before[i]
	}
	return sum, err
}
