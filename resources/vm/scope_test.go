package vm

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/godbus/dbus/v5"

	"quorate/resources/vm/scope"
)

// systemdAt returns a manager that takes this test for clusterd, and its socket, at which nothing responds yet.
func systemdAt(t *testing.T) (scope.Manager, *net.UnixListener) {
	t.Helper()
	groups, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		t.Fatal(err)
	}
	own, _, _ := strings.Cut(string(groups), "\n")
	m := scope.Manager{Socket: filepath.Join(t.TempDir(), "private"), Daemon: strings.SplitN(own, ":", 3)[2]}
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: m.Socket})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	l.SetDeadline(time.Now().Add(time.Minute))
	return m, l
}

// serveScope responds to one request for a scope, and checks that it is that of the VM named "web 1" with these processes.
func serveScope(t *testing.T, l net.Listener, pids []int) {
	t.Helper()
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	in := bufio.NewReader(c)
	in.ReadString('\n') // AUTH
	in.ReadString('\n') // BEGIN
	fmt.Fprint(c, "OK 0123456789abcdef0123456789abcdef\r\n")
	call, err := dbus.DecodeMessage(in)
	if err != nil {
		t.Fatal(err)
	}
	unit, got := call.Body[0].(string), map[any]any{}
	for _, p := range call.Body[2].([][]any) {
		got[p[0]] = p[1].(dbus.Variant).Value()
	}
	if unit != fmt.Sprintf("quorate-vm-web_1-%d.scope", pids[0]) || got["Slice"] != "machine.slice" ||
		fmt.Sprint(got["PIDs"]) != fmt.Sprint(pids) || !slices.Contains(got["Before"].([]string), "noded.service") {
		t.Errorf("scope %s has the properties %v, want it named after the VM, with PIDs %v, in machine.slice and before noded.service",
			unit, got, pids)
	}
	body := []any{uint32(1), dbus.ObjectPath("/job/1"), unit, "done"}
	removed := dbus.Message{Type: dbus.TypeSignal, Body: body, Headers: map[dbus.HeaderField]dbus.Variant{
		dbus.FieldPath:      call.Headers[dbus.FieldPath],
		dbus.FieldInterface: call.Headers[dbus.FieldInterface],
		dbus.FieldMember:    dbus.MakeVariant("JobRemoved"),
		dbus.FieldSignature: dbus.MakeVariant(dbus.SignatureOf(body...)),
	}}
	if err := removed.EncodeTo(c, binary.LittleEndian); err != nil {
		t.Fatal(err)
	}
	c.SetDeadline(time.Now().Add(20 * time.Second))
	if _, err := io.Copy(io.Discard, in); err != nil {
		t.Errorf("the client still waits after its job has ended: %v", err)
	}
}

func TestVMStartsWhileSystemdHangsAndGetsItsScopeLater(t *testing.T) {
	h := newEmulatingHost(t)
	manager, l := systemdAt(t)
	h.systemd = manager
	m, pids := startWithTPM(t, h, "web 1")
	if s, err := m.Status(t.Context()); err != nil || !s.Running {
		t.Errorf("Status while systemd hangs = %+v, %v; want running", s, err)
	}
	serveScope(t, l, pids)
}

func TestVMOfAnEarlierVersionGetsAScopeWhenItIsFound(t *testing.T) {
	h := newEmulatingHost(t)
	_, pids := startWithTPM(t, h, "web 1")
	manager, l := systemdAt(t)
	h.systemd = manager
	found, _, err := h.Find(nil)
	if err != nil || len(found) != 1 {
		t.Fatalf("Find = %v, %v; want one VM", found, err)
	}
	defer found[0].Close()
	serveScope(t, l, pids)
}
