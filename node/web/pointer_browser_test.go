package web

import (
	"context"
	"errors"
	"math"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"quorate/cluster/access"
	"quorate/resources/vm"
	chromium "quorate/test/browser"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
	"quorate/test/lab/minivm"
)

// pointerScript prints the buttons and the position in each report of the tablet (hid_pointer_poll in QEMU's
// hw/input/hid.c).
const pointerScript = `
until [ -c /dev/hidraw0 ]; do sleep 0.1; done
exec 3</dev/hidraw0
echo "the tablet is open"
while set -- $(dd bs=6 count=1 <&3 2>/dev/null | od -An -tu1); do echo "pointer $1 $(($2+256*$3)) $(($4+256*$5))."; done
`

// tabletRange is the tablet's position at the right and the lower edge of the screen.
const tabletRange = 0x7fff

var leftClick = regexp.MustCompile(`pointer 1 (\d+) (\d+)\.`)

// bootWithTablet starts Linux in a VM with the devices of a new one. Its screen is the socket vnc in dir.
func bootWithTablet(t *testing.T, dir string) *vm.Machine {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, cache := minivm.ForTest(t.Context(), t)
	k, err := minivm.FetchUsual(t.Context(), cache)
	must(err)
	spec := vm.Spec{Name: "dc", MemoryMiB: 256, CPUs: 1, DiskSize: 1 << 20, Hardware: vm.Hardware{NewDevices: true}}
	s, err := vm.Create(t.Context(), dir, spec)
	must(err)
	s.Kernel = k.Image
	s.Initrd = filepath.Join(dir, "dc", "initrd")
	s.Append = minivm.BootParameters
	must(k.Write(s.Initrd, minivm.Initrd{Modules: []string{"xhci_pci", "usbhid", "hid_generic"}, Script: pointerScript}))
	host, err := vm.NewHost(vm.Options{RunDir: filepath.Join(dir, "run"), Accel: vm.AccelTCG})
	must(err)
	m, err := host.Start(t.Context(), s.ForBoot(), filepath.Join(dir, "dc"))
	must(err)
	t.Cleanup(func() { must(m.Kill(context.Background())) })
	must(os.Symlink(m.VNCPath(), filepath.Join(dir, "vnc")))
	return m
}

// TestClickInABrowserArrivesAtItsPlace checks that the guest gets a click where the user sees the pointer.
func TestClickInABrowserArrivesAtItsPlace(t *testing.T) {
	skip.UnlessSuite(t, "console")
	if _, err := files.Open("static/lib/novnc/core/rfb.js"); err != nil {
		t.Skip("noVNC is not here; run `make build` with npm")
	}
	dir, err := os.MkdirTemp("", "pointer") // a t.TempDir is too long for sockets
	t.Cleanup(func() { os.RemoveAll(dir) })
	c, s := serve(t, &fake{sockets: dir})
	at, badURL := url.Parse(s.URL)
	if err := errors.Join(err, badURL); err != nil {
		t.Fatal(err)
	}
	m := bootWithTablet(t, dir)
	said := func(line *regexp.Regexp) [][]string {
		text, _ := os.ReadFile(m.ConsoleLog())
		return line.FindAllStringSubmatch(string(text), -1)
	}
	b := chromium.Start(t, chromium.Options{Hosts: []string{at.Hostname()}})
	code, _ := c.Issue(access.Caller{Role: access.Operator, User: "oleg"}, "s1")
	b.Open(s.URL + "/signin")
	b.Fill("Code", code)
	b.Press("Sign in")
	wait.For(t, "the guest has its tablet", func() bool { return len(said(regexp.MustCompile("the tablet is open"))) > 0 })
	b.Open(s.URL + "/screen?name=vWS08-SQL01")
	b.Until("see the screen", picture)

	for _, want := range [][2]float64{{0.25, 0.75}, {0.9, 0.1}} {
		before := len(said(leftClick))
		b.Click(".view canvas", want[0], want[1])
		wait.For(t, "the guest gets the click", func() bool { return len(said(leftClick)) > before })
		for axis, text := range said(leftClick)[before][1:] {
			if got, _ := strconv.ParseFloat(text, 64); math.Abs(got/tabletRange-want[axis]) > 0.01 {
				t.Errorf("a click at %v of the screen arrived at %.3f on axis %d", want, got/tabletRange, axis)
			}
		}
	}
}
