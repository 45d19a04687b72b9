package screen

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/cluster/client"
	"quorate/host/boot"
	"quorate/host/boot/osimage"
	"quorate/test/kit/fakeserver"
	"quorate/test/kit/operator"
	"quorate/test/kit/wait"
	"quorate/ui/appliance/dialog"
	"quorate/ui/appliance/setup"
)

// rig is a fake server with its clusterd and its images.
type rig struct {
	fakeserver.Server
	apipbconnect.ClusterServiceClient
	t       *testing.T
	console *httptest.Server
	boot    boot.Status
	mirror  boot.Mirror
	codes   atomic.Int32
	// isJoining means that the server joins between Status and ConsoleLogin.
	isDown, isJoining, hasJoined atomic.Bool
}

func (r *rig) Status(context.Context, *connect.Request[apipb.StatusRequest]) (*connect.Response[apipb.StatusResponse], error) {
	if r.isDown.Load() {
		return nil, errors.New("no socket")
	} else if !r.hasJoined.Load() {
		return nil, connect.NewError(connect.CodeFailedPrecondition, errors.New("not in a cluster"))
	}
	return connect.NewResponse(&apipb.StatusResponse{
		Cluster: &apipb.ClusterInfo{Name: "office", Address: "10.0.0.10"}, Verdict: "healthy", AnsweredBy: "node1",
		Nodes: []*apipb.NodeInfo{{Name: "node1", State: "up"}},
	}), nil
}

func (r *rig) ConsoleLogin(
	context.Context, *connect.Request[apipb.ConsoleLoginRequest],
) (*connect.Response[apipb.ConsoleLoginResponse], error) {
	return connect.NewResponse(&apipb.ConsoleLoginResponse{
		Code: fmt.Sprint("CODE-", r.codes.Add(1)), Claim: !r.isJoining.Load(), UntilMs: time.Now().Add(time.Hour).UnixMilli(),
	}), nil
}

type fakeImages struct{ *rig }

func (f fakeImages) Status() (boot.Status, error) { return f.boot, nil }
func (f fakeImages) Mirror() (boot.Mirror, error) { return f.mirror, nil }

func (f fakeImages) StartPrevious(context.Context) error {
	f.Write("/calls", "previous\n")
	return nil
}

func newRig(t *testing.T) *rig {
	t.Parallel()
	r := &rig{Server: fakeserver.New(t), t: t, console: httptest.NewTLSServer(nil)}
	t.Cleanup(r.console.Close)
	r.boot = boot.Status{Running: osimage.Manifest{Version: "1.1"}, Previous: &osimage.Manifest{Version: "1.0"}}
	r.Write("/etc/hostname", "node1\n")
	r.Write("/etc/quorate/keyboard", "us\n")
	r.Write("/etc/quorate/clusterd.yaml", "console:\n  listen: "+r.console.Listener.Addr().String())
	r.Write("/root/.profile", "")
	r.NIC("eno1", "52:54:00:00:00:01", true)
	r.Program("unix_chkpwd", `[ "$(tr '\0' .)" = sesame. ] || exit 7`)
	r.Program("systemctl", `case $1 in enable) touch "$ROOT/ssh";; disable) rm "$ROOT/ssh";; is-*) test -e "$ROOT/ssh";; esac`)
	r.Program("clusterd", `rm "$ROOT/etc/quorate/network.json"`)
	for _, name := range []string{"sync", "ip", "bash"} {
		r.Program(name, "")
	}
	return r
}

func (r *rig) newScreen() *screen {
	return &screen{
		Root: r.Root, api: r, images: fakeImages{r}, addresses: func() []string { return []string{"127.0.0.1"} },
		pollInterval: 100 * time.Millisecond, idleLimit: time.Hour,
	}
}

func (r *rig) start(s *screen) operator.Operator {
	return operator.Start(r.t, func(ctx context.Context, terminal *dialog.Terminal) error {
		s.terminal = terminal
		return s.run(ctx)
	})
}

func (r *rig) awaitCall(call string) {
	wait.For(r.t, call, func() bool { return strings.Contains(r.Read("/calls"), call) })
}

func TestTerminalsShareTheClaimCode(t *testing.T) {
	r := newRig(t)
	first, second := r.start(r.newScreen()), r.start(r.newScreen())
	sum := sha256.Sum256(r.console.Certificate().Raw)
	first.Do("", "Claim code CODE-1", r.console.URL, fmt.Sprintf("Fingerprint %02X:%02X:", sum[0], sum[1]))
	second.Do("", "CODE-1")
	second.Type("n")
	first.Do("", "CODE-2")
	r.Write(client.DefaultSocket, "") // clusterd has restarted
	first.Do("", "CODE-3")
	r.hasJoined.Store(true)
	first.Do("", "This node is up. The cluster is healthy.", "office")
}

func TestCodeIsRenewedButNeverOneThatSignsIn(t *testing.T) {
	r := newRig(t)
	s := r.newScreen()
	if got := s.newReport(t.Context(), claim{Code: "old", Expires: sinceBoot()}); got.Claim.Code != "CODE-1" {
		t.Errorf("after the expiry: %+v", got)
	}
	r.isJoining.Store(true)
	joining := s.newReport(t.Context(), claim{})
	r.hasJoined.Store(true)
	joined := s.newReport(t.Context(), claim{Code: "CODE-1"})
	if got := fmt.Sprint(joining, joined); strings.Contains(got, "CODE") || r.codes.Load() != 2 {
		t.Errorf("after %d codes: %s", r.codes.Load(), got)
	}
}

func TestStatusWithoutClusterd(t *testing.T) {
	r := newRig(t)
	r.isDown.Store(true)
	r.boot.Trial, r.boot.Stage = "t1", boot.Trying
	r.mirror = boot.Mirror{Wanted: 2, Disks: []boot.Disk{{Path: "/dev/sdb", State: boot.Failed}}}
	r.start(r.newScreen()).Do("", "clusterd does not respond", "on trial", "is missing", "/dev/sdb has failed")
}

func TestMenu(t *testing.T) {
	r := newRig(t)
	user := r.start(r.newScreen())
	user.Do("\rguess\r", "The password is wrong")
	user.Do("sesame\r", "3 Turn SSH on")
	user.Do("3\r", "SSH is on")
	user.Do("\r\r", "SSH is off")
	user.Do("\r5\rnew password\rnew password\r", "The password is changed")
	user.Do("\r4\r", "Server node1")
	r.awaitCall("bash --login")
	user.Do("\rsesame\r7\r", "Switch off the server?")
	user.Do("\r2\r", "Previous 1.0")
	user.Type("r\r")
	r.awaitCall("previous\nsystemctl reboot")
}

func TestIdleMenuLocks(t *testing.T) {
	r := newRig(t)
	s := r.newScreen()
	s.idleLimit = time.Second
	user := r.start(s)
	user.Type("\rsesame\r")
	r.awaitCall("systemctl is-active") // the menu is open, perhaps too briefly to be seen
	user.Do("", "Server node1")
}

func TestRepairRemovesThePlanAndTheOldAddress(t *testing.T) {
	r := newRig(t)
	s := r.newScreen()
	s.SetNetwork(setup.Network{MAC: "52:54:00:00:00:01", Address: "10.0.0.11/24", VLAN: "20"})
	r.Write("/sys/class/net/management/address", "")
	r.Write("/etc/quorate/network.json", "{}")
	user := r.start(s)
	user.Do("\rsesame\r1\r\r\r\r\r\x15\r", "Network 10.0.0.11/24 NIC", "removes the network plan")
	user.Do("a\r", "The network is changed")
	r.awaitCall("clusterd network reset")
	r.awaitCall("ip link delete dev management\nip -4 address flush dev eno1\nsystemctl restart systemd-networkd")
	if r.Read("/etc/systemd/network/50-management-vlan.netdev") != "" {
		t.Error("the VLAN's file is still there")
	}
	r.Write("/etc/systemd/network/01-quorate-br0.netdev", "released")
	user.Do("\r1\r\r\r\r\r\ra\r", "Restart to finish")
}
