package smb

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quorate/host/mounts/nfsshare"
	"quorate/host/mounts/smbshare"
	"quorate/test/kit/wait"

	"golang.org/x/sys/unix"
)

const (
	// exportDir is the directory of every share.
	exportDir = "/srv/nas"
	// oddShare is a share whose name looks like mount options.
	oddShare = "Копии 1С,ro,uid=7 #$"
	// oddUser is another name of the user boris.
	oddUser = "Борис Б,uid=7"
	// slowLimit is the timeout for steps that wait for Samba or for a reconnect, without KVM.
	slowLimit = 2 * time.Minute
)

var anna = smbshare.Login{User: "anna", Password: "first-Secret1"}

const configuration = `[global]
server role = standalone server
netbios name = NAS
workgroup = CORP
interfaces = 127.0.0.1 ::1
bind interfaces only = yes
smb ports = 445 4450
dos charset = ASCII
load printers = no
disable spoolss = yes
username map = /etc/samba/users
log file = /tmp/samba.log
# tmpfs has no user attributes.
ea support = no
store dos attributes = no
path = ` + exportDir + `
read only = no
force user = root
%s
[backups]
[` + oddShare + `]
`

// server is Samba in the VM.
type server struct{ smbd *exec.Cmd }

func newServer(t *testing.T) *server {
	for _, dir := range []string{"/etc/samba", "/run/samba", "/var/lib/samba/private", "/var/cache/samba", "/var/log/samba", exportDir} {
		must(t, os.MkdirAll(dir, 0o755))
	}
	for name, text := range map[string]string{
		"passwd":      "root:x:0:0::/:\nnobody:x:65534:65534::/:\nanna:x:1000:1000::/:\nboris:x:1001:1000::/:\n",
		"group":       "root:x:0:\nnogroup:x:65534:\nusers:x:1000:\n",
		"hosts":       "127.0.0.1 localhost nas (none)\n",
		"samba/users": fmt.Sprintf("boris = %q\n", oddUser),
	} {
		must(t, os.WriteFile("/etc/"+name, []byte(text), 0o644))
	}
	s := &server{}
	s.configure(t, "")
	s.setPassword(t, anna.User, anna.Password)
	s.start(t)
	t.Cleanup(s.stop)
	return s
}

// configure sets additional global settings, which apply from the next start.
func (*server) configure(t *testing.T, settings string) {
	must(t, os.WriteFile("/etc/samba/smb.conf", fmt.Appendf(nil, configuration, settings), 0o644))
}

func (*server) setPassword(t *testing.T, user, password string) {
	t.Helper()
	cmd := exec.Command("smbpasswd", "-s", "-a", user)
	cmd.Stdin = strings.NewReader(password + "\n" + password + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("smbpasswd: %v: %s", err, out)
	}
}

func (s *server) start(t *testing.T) {
	t.Helper()
	s.smbd = exec.Command("smbd", "--foreground", "--no-process-group")
	s.smbd.SysProcAttr = &unix.SysProcAttr{Setpgid: true}
	must(t, s.smbd.Start())
	err := wait.Poll(t.Context(), slowLimit/4, func() error {
		conn, err := net.Dial("tcp", "127.0.0.1:445")
		if err != nil {
			return err
		}
		return conn.Close()
	})
	if err != nil {
		log, _ := os.ReadFile("/tmp/samba.log")
		t.Fatalf("Samba does not listen: %v\n%s", err, log)
	}
}

// signal sends a signal to all processes of the server.
func (s *server) signal(signal unix.Signal) { _ = unix.Kill(-s.smbd.Process.Pid, signal) }

func (s *server) stop() {
	s.signal(unix.SIGKILL)
	_ = s.smbd.Wait()
	_ = os.Remove("/run/samba/smbd.pid")
}

func (s *server) restart(t *testing.T) {
	t.Helper()
	s.stop()
	s.start(t)
}

// newTarget returns an empty directory of the share, and its path on the server.
func newTarget(t *testing.T) (smbshare.Share, string) {
	t.Helper()
	name := "копии " + filepath.Base(t.Name())
	must(t, os.Mkdir(filepath.Join(exportDir, name), 0o700))
	return parse(t, `\\nas\backups\`+name), filepath.Join(exportDir, name)
}

func parse(t *testing.T, address string) smbshare.Share {
	t.Helper()
	s, err := smbshare.Parse(address)
	must(t, err)
	return s
}

// newMountPoint returns a path that is unmounted when the test ends.
func newMountPoint(t *testing.T) string {
	t.Helper()
	parent, err := os.MkdirTemp("/mnt", "node ")
	must(t, err)
	folder := filepath.Join(parent, "target")
	t.Cleanup(func() { must(t, nfsshare.Unmount(folder)) })
	return folder
}

func mount(t *testing.T, s smbshare.Share, login smbshare.Login) string {
	t.Helper()
	folder := newMountPoint(t)
	must(t, s.Mount(t.Context(), folder, login))
	return folder
}
