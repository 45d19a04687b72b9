package vm

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"

	"quorate/internal/qmp"
	"quorate/resources/vm/hostfile"
	"quorate/resources/vm/tap"

	"golang.org/x/sys/unix"
)

// tapName is the name of the tap of a machine's card, by its number, on this node: short enough for the kernel (15
// characters), and always the same.
func tapName(p paths, card int) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d", p, card))
	return "q" + hex.EncodeToString(sum[:])[:12]
}

// plug creates a tap for each network of the machine, connects it to the network's bridge and opens
// it for QEMU. After an error, it removes what it has created.
func (h *Host) plug(s Settings, p paths) (names []string, taps []*os.File, err error) {
	defer func() {
		if err != nil {
			hostfile.CloseAll(taps)
			err = errors.Join(err, tap.Remove(names))
			names, taps = nil, nil
		}
	}()
	for i, n := range s.Networks {
		bridge, err := h.bridgeOf(s, n)
		if err != nil {
			return names, taps, err
		}
		name := tapName(p, s.cardNumber(i))
		names = append(names, name)
		err = tap.Make(name, bridge, n.VLAN)
		if err == nil {
			var f *os.File
			if f, err = tap.Open(name); err == nil {
				taps = append(taps, f)
			}
		}
		if err != nil {
			return names, taps, fmt.Errorf("vm: %s, network %q: %w", s.Name, n.Name, err)
		}
	}
	return names, taps, nil
}

// bridgeOf is this node's bridge for a card of a machine.
func (h *Host) bridgeOf(s Settings, n Network) (string, error) {
	if h.o.Bridges == nil {
		return "", fmt.Errorf("vm: %s needs the network %q, but this node has no networks for machines", s.Name, n.Name)
	}
	bridge, err := h.o.Bridges(n.Name)
	if err != nil {
		return "", fmt.Errorf("vm: %s needs the network %q, which this node does not have: %w", s.Name, n.Name, err)
	}
	return bridge, nil
}

// vhostNet is the device with which the kernel can process the data of machines' cards.
const vhostNet = "/dev/vhost-net"

// kernelCarries lets the kernel process a card's data instead of QEMU, if the kernel supports that.
// The guest does not notice, so the machine can migrate to a node without it. It has no advantage
// with emulated processors.
func (v invocation) kernelCarries(files *handed) string {
	path := cmp.Or(v.vhost, vhostNet)
	if !v.settings.VHost || v.accel != AccelKVM {
		return ""
	}
	open := func() (*os.File, error) { return hostfile.Open(path, unix.O_RDWR) }
	f, err := open()
	if err != nil {
		return ""
	}
	_ = f.Close()
	return fmt.Sprintf(",vhost=on,vhostfd=%d", files.add(open))
}

// offered limits the features of a card to those that both QEMU and every kernel's vhost support: a
// guest keeps the negotiated features, and QEMU refuses a guest that uses others. By default, only
// the reset of single queues differs: vhost has it since Linux 6.2.
func (s Settings) offered() string {
	if !s.VHost {
		return ""
	}
	return ",queue_reset=off"
}

// Replug connects the cards of running machines on this node to other bridges. bridges names the
// bridge of each network. Networks that it does not contain stay unchanged, as do cards whose
// bridge does not exist. The machine then announces itself to the switches. It returns a
// description of the changes; an error does not affect the other machines.
func (h *Host) Replug(ctx context.Context, bridges map[string]string) (done []string, err error) {
	machines, _, err := h.Find(nil)
	errs := []error{err}
	for _, m := range machines {
		moved := false
		s := m.Settings()
		for i, n := range s.Networks {
			was, err := tap.Connect(tapName(m.paths, s.cardNumber(i)), bridges[n.Name], n.VLAN)
			if errs = append(errs, err); was != "" {
				moved = true
				done = append(done, fmt.Sprintf("%s, network %q: from bridge %s to %s", m.Name(), n.Name, was, bridges[n.Name]))
			}
		}
		if moved && !m.Incoming() {
			errs = append(errs, m.announceAside(ctx))
		}
		errs = append(errs, m.Close())
	}
	return done, errors.Join(errs...)
}

// announceAside is Announce with the spare monitor: clusterd uses the other one, which serves one client.
func (m *Machine) announceAside(ctx context.Context) error {
	mon, err := qmp.Dial(ctx, m.paths.qmpSpare(), qmp.Options{Timeout: m.host.o.QMPTimeout})
	if err != nil {
		return fmt.Errorf("vm: %s was connected to another bridge, but cannot announce itself to the switches: %w", m.Name(), err)
	}
	return errors.Join(mon.AnnounceSelf(ctx, announcements), mon.Close())
}
