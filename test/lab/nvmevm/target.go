package nvmevm

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"quorate/test/kit/wait"
	"quorate/test/kit/wire"
)

const config = "/sys/kernel/config/nvmet/"

// Target is a subsystem of Linux's target with a port of its own.
type Target struct {
	number int
	name   string
	spaces int
}

var targets int

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func set(t *testing.T, file string, value any) {
	t.Helper()
	must(t, os.WriteFile(file, fmt.Append(nil, value), 0o600))
}

// Run runs a program, and returns its output.
func Run(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := exec.Command(program, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %v: %v: %s", program, args, err, out)
	}
	return strings.TrimSpace(string(out))
}

// NewTarget creates a subsystem without namespaces.
func NewTarget(t *testing.T) *Target {
	targets++
	s := &Target{number: targets, name: fmt.Sprintf("nqn.2026-11.test.quorate:%d", targets)}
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

func (s *Target) port() int { return 4420 + s.number }

func (s *Target) link() string { return fmt.Sprint(config, "ports/", s.number, "/subsystems/", s.name) }

func (s *Target) space(n int) string {
	return fmt.Sprint(config, "subsystems/", s.name, "/namespaces/", n)
}

// ID returns the WWID of a namespace, counted from 1.
func (s *Target) ID(n int) string {
	return fmt.Sprintf("uuid.00000000-0000-4000-8000-%06d%06d", s.number, n)
}

func (s *Target) serve(t *testing.T) { must(t, os.Symlink(config+"subsystems/"+s.name, s.link())) }

// Add makes a namespace whose writes take that many milliseconds, and returns the file with its data.
func (s *Target) Add(t *testing.T, size int64, delay int, reservations bool) string {
	s.spaces++
	file := fmt.Sprintf("/tmp/space-%d-%d", s.number, s.spaces)
	must(t, os.WriteFile(file, nil, 0o600))
	must(t, os.Truncate(file, size))
	device := Run(t, "/bin/busybox", "losetup", "-f")
	Run(t, "/bin/busybox", "losetup", device, file)
	if delay > 0 {
		name := filepath.Base(file)
		Run(t, "dmsetup", "--noudevsync", "create", name, "--table", fmt.Sprintf("0 %d delay %s 0 0 %[2]s 0 %d", size/512, device, delay))
		device = "/dev/" + Run(t, "dmsetup", "info", "-c", "--noheadings", "-o", "blkdevname", name)
	}
	dir := s.space(s.spaces)
	must(t, os.Mkdir(dir, 0o700))
	set(t, dir+"/device_path", device)
	set(t, dir+"/device_uuid", strings.TrimPrefix(s.ID(s.spaces), "uuid."))
	if reservations {
		set(t, dir+"/resv_enable", 1)
	}
	set(t, dir+"/enable", 1)
	return file
}

// Restart closes all connections, and discards keys and reservations.
func (s *Target) Restart(t *testing.T) {
	must(t, os.Remove(s.link()))
	for n := 1; n <= s.spaces; n++ {
		set(t, s.space(n)+"/enable", 0)
		set(t, s.space(n)+"/enable", 1)
	}
	s.serve(t)
}

// Path is a host's connection to a target, over a wire that can be cut.
type Path struct {
	*wire.Wire
	Controller string // such as nvme0
	target     *Target
}

// HostID returns the ID with which a host connects.
func HostID(host int) string { return fmt.Sprintf("00000000-0000-4000-9000-%012d", host) }

// Connect connects a host, with further options for /dev/nvme-fabrics.
func (s *Target) Connect(t *testing.T, host int, options ...string) *Path {
	p := &Path{target: s, Wire: wire.To(t, fmt.Sprint("127.0.0.1:", s.port()))}
	f, err := os.OpenFile("/dev/nvme-fabrics", os.O_RDWR, 0)
	must(t, err)
	defer f.Close()
	_, err = fmt.Fprintf(f,
		"transport=tcp,traddr=127.0.0.1,trsvcid=%d,nqn=%s,hostid=%s,hostnqn=nqn.2014-08.org.nvmexpress:uuid:%[3]s,reconnect_delay=1,%s",
		p.Addr().Port, s.name, HostID(host), strings.Join(options, ","))
	must(t, err)
	var instance int
	answer, err := io.ReadAll(f)
	must(t, err)
	_, err = fmt.Sscanf(string(answer), "instance=%d", &instance)
	must(t, err)
	p.Controller = fmt.Sprint("nvme", instance)
	return p
}

// Device waits for the kernel's device of a namespace: that of the controller, or that of its subsystem.
func (p *Path) Device(t *testing.T, n int) (name string) {
	wait.For(t, "the kernel has the namespace", func() bool {
		for _, parent := range []string{"/sys/class/nvme/" + p.Controller, "/sys/class/nvme-subsystem/*"} {
			found, _ := filepath.Glob(parent + "/nvme*n*/wwid")
			for _, f := range found {
				name = "/dev/" + filepath.Base(filepath.Dir(f))
				id, _ := os.ReadFile(f)
				if _, err := os.Stat(name); err == nil && strings.TrimSpace(string(id)) == p.target.ID(n) {
					return true
				}
			}
		}
		return false
	})
	return name
}

// Live waits until the kernel is connected.
func (p *Path) Live(t *testing.T) {
	wait.For(t, "the controller is live", func() bool {
		state, _ := os.ReadFile("/sys/class/nvme/" + p.Controller + "/state")
		return string(state) == "live\n"
	})
}

// Names creates udev's links for all namespaces in a directory.
func (p *Path) Names(t *testing.T, dir string) {
	must(t, os.MkdirAll(dir, 0o755))
	for n := 1; n <= p.target.spaces; n++ {
		must(t, os.Symlink(p.Device(t, n), filepath.Join(dir, "nvme-"+p.target.ID(n))))
	}
}
