package vm

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"quorate/host/qemu/qmp"
	"quorate/resources/vm/qemuimg"
)

// maxScreenshot is the maximum size of a screenshot, in bytes.
const maxScreenshot = 32 << 20

// Screenshot returns a picture of the VM's screen, as PNG. QEMU has no permission to create files,
// and writes to memory that it gets as an open file.
func (m *Machine) Screenshot(ctx context.Context) (png []byte, err error) {
	fd, err := unix.MemfdCreate("screenshot", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("vm: allocate memory for a screenshot: %w", err)
	}
	picture := os.NewFile(uintptr(fd), "screenshot")
	defer picture.Close()
	// QEMU takes a descriptor only if it is open as QEMU would open the file.
	out, err := os.OpenFile(qemuimg.SamePath(picture), os.O_WRONLY, 0)
	if err != nil {
		return nil, fmt.Errorf("vm: %w", err)
	}
	defer out.Close()
	err = m.withMonitor(ctx, func(q *qmp.Monitor) error {
		set, err := q.AddDescriptor(ctx, out, "screenshot")
		if err != nil {
			return err
		}
		return errors.Join(q.Screendump(ctx, fdSet(set)), q.RemoveDescriptorSet(ctx, set))
	})
	if err != nil {
		return nil, err
	}
	png, err = io.ReadAll(io.LimitReader(picture, maxScreenshot+1))
	if err == nil && len(png) > maxScreenshot {
		err = fmt.Errorf("it has more than %d bytes", maxScreenshot)
	}
	if err != nil {
		return nil, fmt.Errorf("vm: the screenshot of %s: %w", m.Name(), err)
	}
	return png, nil
}

// SendKeys presses keys that qmp.ParseKeys has returned, all at the same time.
func (m *Machine) SendKeys(ctx context.Context, keys []string) error {
	return m.withMonitor(ctx, func(q *qmp.Monitor) error { return q.SendKey(ctx, keys) })
}
