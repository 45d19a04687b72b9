package lab

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"quorate/test/lab/box"
)

// Admin is the administrator's workstation, which is on the client network and is not a node.
const Admin = "admin"

// AdminAddress is the workstation's address.
const AdminAddress = "192.168.100.250"

// AdminConfig returns the host directory in which the workstation looks for cluster configuration files.
func (l *Lab) AdminConfig() string { return filepath.Join(l.box(Admin).Dir(), "config", "quorate") }

// startAdmin boots the administrator's workstation.
func (l *Lab) startAdmin(ctx context.Context) error {
	if err := os.MkdirAll(l.AdminConfig(), 0o700); err != nil {
		return err
	}
	_, err := box.Start(ctx, box.Spec{
		Dir: l.box(Admin).Dir(), Hostname: Admin,
		Env: []string{
			"PATH=" + l.o.Bin + ":/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
			"XDG_CONFIG_HOME=" + filepath.Dir(l.AdminConfig()),
		},
	}, func(pid int) error {
		if err := l.plug(Admin, pid, Clients, "eth0", net.HardwareAddr{0x52, 0x54, 0x00, 0x1a, 0xfe, 0x01}); err != nil {
			return err
		}
		h, err := handleOf(pid)
		if err != nil {
			return err
		}
		defer h.Close()
		if err := configure(h, "lo", ""); err != nil {
			return err
		}
		return configure(h, "eth0", AdminAddress+"/24")
	})
	if err != nil {
		return fmt.Errorf("boot the administrator's workstation: %w", err)
	}
	return nil
}
