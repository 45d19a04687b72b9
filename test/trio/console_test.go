package trio

import (
	"context"
	"crypto/tls"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/coder/websocket"

	"quorate/cluster/api/apipb"
	"quorate/resources/vm"
)

// consoleIsReachedFromElsewhere connects a workstation to a VM's screen and serial console through a node
// that does not run the VM. It starts a real QEMU next to the fake VM.
func consoleIsReachedFromElsewhere(t *testing.T, c *Cluster, machine string) {
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Log("qemu-system-x86_64 is not here, so no console is tested; install Debian's qemu-system-x86")
		return
	}
	owner := runningNode(t, c, machine)
	start(t, filepath.Join(owner.opt.RunDir, "machines"), machine)
	for _, n := range c.Nodes {
		api := c.Administrator(n).Cluster
		// A VNC server offers its security types after it has received the client's version (RFC 6143, 7.1).
		const version = "RFB 003.008\n"
		for want, open := range map[string]func(context.Context) *connect.BidiStreamForClient[apipb.Chunk, apipb.Chunk]{
			version + "\x01\x01": api.VmVnc, "xxx": api.VmConsole,
		} {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			s := open(ctx)
			ended := make(chan struct{})
			// HTTP/2 does not notice the end of ctx while it waits for more of a request
			context.AfterFunc(ctx, func() { defer close(ended); _ = s.CloseRequest() })
			err := s.Send(&apipb.Chunk{Name: strings.ToUpper(machine), Data: []byte(version)})
			got := ""
			for err == nil && !strings.Contains(got, want) {
				var chunk *apipb.Chunk
				if chunk, err = s.Receive(); err == nil {
					got += string(chunk.Data)
				}
			}
			if err != nil {
				t.Errorf("by %s: %q instead of %q: %v", n.Name, got, want, err)
			}
			cancel() // QEMU has one console
			<-ended
		}
		screenIsInAPage(t, c, n, machine)
	}
}

// screenIsInAPage checks that the web console shows a VM's screen, whichever node runs the VM.
func screenIsInAPage(t *testing.T, c *Cluster, n *Node, machine string) {
	t.Helper()
	res, err := c.Nodes[0].Root().Cluster.ConsoleLogin(t.Context(), connect.NewRequest(&apipb.ConsoleLoginRequest{}))
	if err != nil {
		t.Fatal(err)
	}
	b, address := newBrowser(t), "https://"+n.opt.Console.Listen
	b.page(b.PostForm(address+"/signin", url.Values{"code": {res.Msg.Code}}))
	// A WebSocket has a connection of its own, with HTTP/1.1 (RFC 6455, section 4.1).
	b.Transport = &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	ws, _, err := websocket.Dial(t.Context(), address+"/screen/data?name="+machine,
		&websocket.DialOptions{HTTPClient: &b.Client}) //nolint:bodyclose // it needs not be closed
	if err != nil {
		t.Fatal(err)
	}
	defer ws.CloseNow()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if _, data, err := ws.Read(ctx); err != nil || !strings.HasPrefix(string(data), "RFB 003.") {
		t.Errorf("screen data through %s = %q, %v, want an RFB greeting", n.Name, data, err)
	}
}

// start starts a real VM whose guest writes to its serial port 18 times a second.
func start(t *testing.T, runDir, name string) {
	t.Helper()
	sector := make([]byte, 512)
	// mov dx, 0x3f8; mov al, 'x'; out dx, al; hlt, until the next tick of the clock; jmp to the out
	copy(sector, []byte{0xba, 0xf8, 0x03, 0xb0, 'x', 0xee, 0xf4, 0xeb, 0xfc})
	copy(sector[510:], []byte{0x55, 0xaa})
	root := t.TempDir()
	image := filepath.Join(root, "image.raw")
	if err := os.WriteFile(image, sector, 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := vm.Create(t.Context(), root, vm.Spec{Name: name, MemoryMiB: 64, CPUs: 1, Image: image, DiskSize: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	h, err := vm.NewHost(vm.Options{RunDir: runDir, Accel: vm.AccelTCG})
	if err != nil {
		t.Fatal(err)
	}
	m, err := h.Start(t.Context(), s, filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := m.Kill(context.Background()); err != nil {
			t.Error(err)
		}
	})
}
