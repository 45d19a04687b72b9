package web

import (
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"quorate/cluster/access"
	chromium "quorate/test/browser"
	"quorate/test/kit/skip"
)

// picture is true when noVNC shows something brighter than the surroundings of the screen.
const picture = `(() => {
  const c = document.querySelector(".view canvas")
  return !!c?.width && c.getContext("2d").getImageData(0, 0, c.width, c.height).data.some((v, i) => i % 4 < 3 && v > 100)
})()`

// works is true when the page shows no connection message.
const works = `document.querySelector(".link")?.textContent === ""`

// TestScreenInABrowser uses the screen and the serial console of a real VM in a browser.
func TestScreenInABrowser(t *testing.T) {
	skip.UnlessSuite(t, "console")
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	if _, err := files.Open("static/lib/novnc/core/rfb.js"); err != nil {
		t.Skip("noVNC and xterm.js are not here; run `make build` with npm")
	}
	dir, err := os.MkdirTemp("", "screen") // a t.TempDir is too long for sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	c, s := serve(t, &fake{sockets: dir})
	at, err := url.Parse(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	b := chromium.Start(t, chromium.Options{Hosts: []string{at.Hostname()}})
	stop := boot(t, dir)
	code, _ := c.Issue(access.Caller{Role: access.Operator, User: "oleg"}, "s1")
	b.Open(s.URL + "/signin")
	b.Fill("Code", code)
	b.Press("Sign in")
	b.Open(s.URL + "/screen?name=vWS08-SQL01")
	b.Until("see the screen", picture)
	b.Shots("screen")

	line := heard(t, dir)
	b.Press("Type a text")
	b.Keys("ö")
	b.Until("be told what cannot be typed", `document.querySelector("#text:invalid")?.validationMessage.endsWith("ö")`)
	b.Shots("screen-typing")
	b.Keys(kb.Backspace + `Pass-Word!1" ` + kb.Tab + kb.Enter)
	line(`Pass-Word!1" `)
	b.Until("come back to the screen", `document.activeElement.tagName === "CANVAS"`)
	b.Keys("xy")
	line("xy")
	b.Keys(kb.Home, kb.ModifierCtrl, kb.ModifierAlt)
	b.Until("leave the screen", `document.activeElement.id === "cad"`)
	b.Keys(kb.Enter)
	line(greeting)

	b.Run(`window.notReloaded = true; ""`)
	b.Run(`document.querySelector("form[data-name='vm-reset-'] button").click(); ""`) // Press would wait for another page
	b.Sees("Reset vWS08-SQL01?")
	b.Run(`document.querySelector(".ask .first").click(); ""`)
	b.Sees("vWS08-SQL01 was told to reset.")
	b.Until("be back in the same screen", `window.notReloaded && document.activeElement.tagName === "CANVAS"`)
	b.Open(s.URL + "/screen?name=vWS08-SQL01&alone=yes")
	b.Until("see only the screen", picture+` && !document.querySelector(".side").checkVisibility()`)
	b.Shots("screen-alone")

	stop() // as after a migration, the VM soon returns with new sockets
	b.Sees("The connection has ended.")
	boot(t, dir)
	b.Until("see the screen again", works+" && "+picture)

	b.Open(s.URL + "/serial?name=vWS08-SQL01")
	b.Until("see the serial console", works+` && document.activeElement.matches(".xterm textarea")`)
	b.Insert("typed")
	b.Until("see what the guest says", `document.querySelector(".xterm-rows").textContent.includes("typed")`)
	b.Shots("serial")
	b.Open(s.URL + "/serial?name=vWS08-FS01")
	b.Sees("Another program has this console open.")
}

// heard returns a function that waits for a text on the VM's serial port.
func heard(t *testing.T, dir string) func(want string) {
	t.Helper()
	conn, err := net.Dial("unix", filepath.Join(dir, "serial"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if err := conn.SetReadDeadline(time.Now().Add(chromium.Patience)); err != nil {
		t.Fatal(err)
	}
	got := ""
	return func(want string) {
		t.Helper()
		for buf := make([]byte, 4096); !strings.Contains(got, want); {
			n, err := conn.Read(buf)
			got += string(buf[:n])
			if err != nil {
				t.Fatalf("%q came from the guest, and not %q: %v", got, want, err)
			}
		}
		_, got, _ = strings.Cut(got, want)
	}
}

// greeting is the first output of the guest that boot starts.
const greeting = "Debian GNU/Linux 12 sql01 ttyS0\r\n\r\nsql01 login: "

// guest is the code of a boot sector, which is at 0x7c00. It writes the greeting, and then each character that
// comes from the keyboard or from the serial port, to the screen and to the serial port.
var guest = append([]byte{
	0x31, 0xc0, 0x8e, 0xd8, 0xbe, 0x40, 0x7c, // ds = 0, si = greeting
	0xac, 0x84, 0xc0, 0x74, 0x05, 0xe8, 0x25, 0x00, 0xeb, 0xf6, // put each character until there is a 0
	0xb4, 0x01, 0xcd, 0x16, 0x74, 0x09, // next: is there a key (int 0x16)?
	0xb4, 0x00, 0xcd, 0x16, 0xe8, 0x16, 0x00, 0xeb, 0xf1, // put it, and go to next
	0xba, 0xfd, 0x03, 0xec, 0xa8, 0x01, 0x75, 0x03, 0xf4, 0xeb, 0xe6, // else wait and go to next, unless the serial port has data
	0xba, 0xf8, 0x03, 0xec, 0xe8, 0x02, 0x00, 0xeb, 0xdd, // put that, and go to next
	0xb4, 0x0e, 0xbb, 0x07, 0x00, 0xcd, 0x10, 0xba, 0xf8, 0x03, 0xee, 0xc3, // put: to the screen (int 0x10) and to the serial port
}, greeting+"\x00"...)

// boot starts a VM whose guest echoes keyboard and serial input to both its screen and its serial console.
// Its sockets are in dir.
func boot(t *testing.T, dir string) (stop func()) {
	t.Helper()
	sector := make([]byte, 512)
	copy(sector, guest)
	copy(sector[510:], []byte{0x55, 0xaa})
	image := filepath.Join(dir, "image")
	if err := os.WriteFile(image, sector, 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("qemu-system-x86_64", "-accel", "tcg", "-m", "16", "-nodefaults", "-vga", "std", "-drive", "format=raw,file="+image,
		"-vnc", "unix:"+filepath.Join(dir, "vnc"), "-chardev", "socket,id=serial,server=on,wait=off,path="+filepath.Join(dir, "serial"),
		"-serial", "chardev:serial")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	stop = sync.OnceFunc(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	t.Cleanup(stop)
	return stop
}
