package nvme

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

const config = "/sys/kernel/config/nvmet/"

// target is a subsystem of Linux's target with a port of its own.
type target struct {
	number int
	name   string
	spaces int
}

var targets int

func set(t *testing.T, file string, value any) {
	t.Helper()
	must(t, os.WriteFile(file, fmt.Append(nil, value), 0o600))
}

func run(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := exec.Command(program, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %v: %v: %s", program, args, err, out)
	}
	return strings.TrimSpace(string(out))
}

func newTarget(t *testing.T) *target {
	targets++
	s := &target{number: targets, name: fmt.Sprintf("nqn.2026-11.test.quorate:%d", targets)}
	port := fmt.Sprint(config, "ports/", s.number)
	must(t, os.Mkdir(config+"subsystems/"+s.name, 0o700))
	set(t, config+"subsystems/"+s.name+"/attr_allow_any_host", 1)
	must(t, os.Mkdir(port, 0o700))
	for name, value := range map[string]any{"trtype": "tcp", "adrfam": "ipv4", "traddr": "127.0.0.1", "trsvcid": s.port()} {
		set(t, port+"/addr_"+name, value)
	}
	s.serve(t)
	return s
}

func (s *target) port() int { return 4420 + s.number }

func (s *target) link() string { return fmt.Sprint(config, "ports/", s.number, "/subsystems/", s.name) }

func (s *target) space(n int) string {
	return fmt.Sprint(config, "subsystems/", s.name, "/namespaces/", n)
}

func (s *target) id(n int) string {
	return fmt.Sprintf("uuid.00000000-0000-4000-8000-%06d%06d", s.number, n)
}

func (s *target) serve(t *testing.T) { must(t, os.Symlink(config+"subsystems/"+s.name, s.link())) }

// add makes a namespace whose writes take that many milliseconds, and returns the file with its data.
func (s *target) add(t *testing.T, size int64, delay int, reservations bool) string {
	s.spaces++
	file := fmt.Sprintf("/tmp/space-%d-%d", s.number, s.spaces)
	must(t, os.WriteFile(file, nil, 0o600))
	must(t, os.Truncate(file, size))
	device := run(t, "/bin/busybox", "losetup", "-f")
	run(t, "/bin/busybox", "losetup", device, file)
	if delay > 0 {
		name := filepath.Base(file)
		run(t, "dmsetup", "--noudevsync", "create", name, "--table", fmt.Sprintf("0 %d delay %s 0 0 %[2]s 0 %d", size/512, device, delay))
		device = "/dev/" + run(t, "dmsetup", "info", "-c", "--noheadings", "-o", "blkdevname", name)
	}
	dir := s.space(s.spaces)
	must(t, os.Mkdir(dir, 0o700))
	set(t, dir+"/device_path", device)
	set(t, dir+"/device_uuid", strings.TrimPrefix(s.id(s.spaces), "uuid."))
	if reservations {
		set(t, dir+"/resv_enable", 1)
	}
	set(t, dir+"/enable", 1)
	return file
}

// restart closes all connections, and discards keys and reservations.
func (s *target) restart(t *testing.T) {
	must(t, os.Remove(s.link()))
	for n := 1; n <= s.spaces; n++ {
		set(t, s.space(n)+"/enable", 0)
		set(t, s.space(n)+"/enable", 1)
	}
	s.serve(t)
}

// path is a host's connection over a wire that can be cut. Data in transit is then held until the wire is
// restored.
type path struct {
	target     *target
	controller string // such as nvme0
	cut        sync.RWMutex
}

func hostID(host int) string { return fmt.Sprintf("00000000-0000-4000-9000-%012d", host) }

func (s *target) connect(t *testing.T, host int, options ...string) *path {
	p := &path{target: s}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	go p.serve(l)
	f, err := os.OpenFile("/dev/nvme-fabrics", os.O_RDWR, 0)
	must(t, err)
	defer f.Close()
	_, err = fmt.Fprintf(f,
		"transport=tcp,traddr=127.0.0.1,trsvcid=%d,nqn=%s,hostid=%s,hostnqn=nqn.2014-08.org.nvmexpress:uuid:%[3]s,reconnect_delay=1,%s",
		l.Addr().(*net.TCPAddr).Port, s.name, hostID(host), strings.Join(options, ","))
	must(t, err)
	var instance int
	answer, err := io.ReadAll(f)
	must(t, err)
	_, err = fmt.Sscanf(string(answer), "instance=%d", &instance)
	must(t, err)
	p.controller = fmt.Sprint("nvme", instance)
	return p
}

func (p *path) serve(l net.Listener) {
	for {
		near, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			p.pass()
			far, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", p.target.port()))
			if err != nil {
				_ = near.Close()
				return
			}
			go p.carry(near, far)
			p.carry(far, near)
		}()
	}
}

func (p *path) pass() {
	p.cut.RLock()
	defer p.cut.RUnlock()
}

func (p *path) carry(to, from net.Conn) {
	defer to.Close()
	b := make([]byte, 64<<10)
	for {
		n, err := from.Read(b)
		p.pass()
		if _, werr := to.Write(b[:n]); err != nil || werr != nil {
			return
		}
	}
}

// device waits for the kernel's device of a namespace: that of the controller, or that of its subsystem.
func (p *path) device(t *testing.T, n int) (name string) {
	until(t, "the kernel has the namespace", func() error {
		for _, parent := range []string{"/sys/class/nvme/" + p.controller, "/sys/class/nvme-subsystem/*"} {
			found, _ := filepath.Glob(parent + "/nvme*n*/wwid")
			for _, f := range found {
				name = "/dev/" + filepath.Base(filepath.Dir(f))
				id, _ := os.ReadFile(f)
				if _, err := os.Stat(name); err == nil && strings.TrimSpace(string(id)) == p.target.id(n) {
					return nil
				}
			}
		}
		return os.ErrNotExist
	})
	return name
}

// live waits until the kernel is connected.
func (p *path) live(t *testing.T) {
	until(t, "the controller is live", func() error {
		if state, _ := os.ReadFile("/sys/class/nvme/" + p.controller + "/state"); string(state) != "live\n" {
			return fmt.Errorf("it is %q", state)
		}
		return nil
	})
}

// names creates udev's links for all namespaces in a directory.
func (p *path) names(t *testing.T, dir string) {
	must(t, os.MkdirAll(dir, 0o755))
	for n := 1; n <= p.target.spaces; n++ {
		must(t, os.Symlink(p.device(t, n), filepath.Join(dir, "nvme-"+p.target.id(n))))
	}
}
