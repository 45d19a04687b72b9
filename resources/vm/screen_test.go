package vm_test

import (
	"bytes"
	"image/png"
	"net"
	"os/exec"
	"testing"
	"time"

	"quorate/test/kit/wait"
)

// TestScreenAndKeyboard checks screenshots and key presses with a guest that switches to graphics mode, and
// powers off when a key is pressed.
func TestScreenAndKeyboard(t *testing.T) {
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	// mov ah, 0; int 0x16 (wait for a key); then the power-off code of TestGuestShutsDown.
	m := start(t, newHost(t, runDir(t)), booting(t, "web", []byte{0xb4, 0x00, 0xcd, 0x16, 0xba, 0x04, 0x06, 0xb8, 0x00, 0x20, 0xef, 0xf4}))
	picture, err := m.Screenshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	size, err := png.DecodeConfig(bytes.NewReader(picture))
	if err != nil || size.Width < 320 {
		t.Errorf("screenshot = %+v, %v; want a PNG at least 320 pixels wide", size, err)
	}
	sent := time.Time{}
	wait.For(t, "it has heard the key", func() bool {
		// A booting guest ignores keys, and sending them without a pause would fill QEMU's queue.
		if time.Since(sent) > time.Second && !m.Gone() {
			sent = time.Now()
			_ = m.SendKeys(t.Context(), []string{"ret"}) // QEMU may just have exited
		}
		return m.Gone()
	})
	if !m.EndedByGuest() {
		t.Error("the VM did not exit by a guest shutdown")
	}
}

// TestSecondFindsTheConsoleHeld checks that a second client finds the console busy until the first client has
// closed it.
func TestSecondFindsTheConsoleHeld(t *testing.T) {
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	m := start(t, newHost(t, runDir(t)), booting(t, "web", []byte{0xf4, 0xeb, 0xfd})) // hlt, for ever
	if m.ConsoleHeld(t.Context()) {
		t.Error("the console is reported as held without a client")
	}
	conn, err := net.Dial("unix", m.ConsolePath())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	wait.For(t, "it is held", func() bool { return m.ConsoleHeld(t.Context()) })
	conn.Close()
	if m.ConsoleHeld(t.Context()) {
		t.Error("the console was closed, and is still held")
	}
}
