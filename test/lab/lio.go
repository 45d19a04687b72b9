package lab

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/vishvananda/netlink"

	"quorate/test/lab/lio"
	"quorate/test/lab/minivm"
)

// The LIO SAN is a small QEMU VM inside the SAN's box, whose NIC is bridged to the storage network.
const (
	lioBridge = "br0"
	lioTap    = "tap0"
	lioLimit  = 90 * time.Second // for the VM to boot without KVM
)

// bridgeTap bridges the SAN's link to the VM's NIC.
func bridgeTap(h *netlink.Handle, uplink string) error {
	br := &netlink.Bridge{Name: lioBridge}
	if err := h.LinkAdd(br); err != nil {
		return err
	}
	link, err := h.LinkByName(uplink)
	if err != nil {
		return err
	}
	if err := h.LinkSetMaster(link, br); err != nil {
		return err
	}
	if err := configure(h, uplink, ""); err != nil {
		return err
	}
	return configure(h, lioBridge, "")
}

// startLIO boots the LIO VM and waits until it serves.
func (l *Lab) startLIO(ctx context.Context) error {
	b := l.box(sanBox)
	kernel, err := minivm.Fetch(ctx, l.o.Cache)
	if err != nil {
		return err
	}
	argv, err := lio.Command(ctx, kernel, l.tgt(), filepath.Join(b.Dir(), "initrd"),
		fmt.Sprintf("ip link set lo up; ip link set eth0 up; ip addr add %s/24 dev eth0", SANAddress))
	if err != nil {
		return err
	}
	script := fmt.Sprintf("ip link show %[1]s >/dev/null 2>&1 || ip tuntap add %[1]s mode tap; ip link set %[1]s master %[2]s up",
		lioTap, lioBridge)
	if err := run(ctx, b, []string{"sh", "-c", script}, nil); err != nil {
		return err
	}
	argv = append(argv, "-netdev", "tap,id=n,script=no,downscript=no,ifname="+lioTap,
		"-device", "virtio-net-pci,romfile=,netdev=n,mac=52:54:00:1a:ff:02")
	size := logSize(b.LogPath(sanDaemon))
	if err := b.StartDaemon(ctx, sanDaemon, argv, nil); err != nil {
		return err
	}
	return l.awaitLIO(ctx, size)
}

func logSize(path string) int64 {
	st, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return st.Size()
}

// awaitLIO waits for the ready marker in the VM's console log, skipping earlier output.
func (l *Lab) awaitLIO(ctx context.Context, from int64) error {
	b := l.box(sanBox)
	ctx, cancel := context.WithTimeout(ctx, lioLimit)
	defer cancel()
	for {
		log, err := os.ReadFile(b.LogPath(sanDaemon))
		if err != nil {
			return err
		}
		log = log[min(from, int64(len(log))):]
		if bytes.Contains(log, []byte(lio.Ready)) {
			return nil
		}
		ds, err := b.Daemons(ctx)
		if err == nil && len(ds) > 0 && ds[0].PID == 0 {
			err = fmt.Errorf("the process exited with status %d", ds[0].Exit)
		}
		if err != nil {
			return fmt.Errorf("the SAN's VM is not ready: %w: %s", err, log)
		}
		select {
		case <-ctx.Done():
		case <-time.After(50 * time.Millisecond):
		}
	}
}
