// Package tap creates the taps that connect VMs' NICs to the bridges of a node.
//
// It is called by resources/vm. A tap's name has at most 15 characters. The caller chooses the same name for
// a NIC each time, so that a tap left by a crash is replaced.
package tap

import (
	"errors"
	"fmt"
	"os"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"quorate/host/network/netbridge"
)

// flags are the flags of a VM's tap: only frames, with the header that offloads need.
const flags = netlink.TUNTAP_NO_PI | netlink.TUNTAP_VNET_HDR

// Open opens an existing tap (tuntap.rst of Linux).
func Open(name string) (*os.File, error) { return open(name, flags) }

// flagsFor returns the flags of a tap with a number of queues. The kernel refuses to open a tap with other flags than it was created with.
func flagsFor(queues int) netlink.TuntapFlag {
	if queues > 1 {
		return flags | netlink.TUNTAP_MULTI_QUEUE
	}
	return flags
}

// MakeQueues is MakePort for a tap with a number of queues, and opens each of them. A port without a bridge
// leaves it disconnected. The tap may exist after an error.
func MakeQueues(name string, port netbridge.Port, queues int) (files []*os.File, err error) {
	if err := create(name, port, flagsFor(queues)); err != nil {
		return nil, err
	}
	for range queues {
		f, err := open(name, flagsFor(queues))
		if err != nil {
			for _, opened := range files {
				err = errors.Join(err, opened.Close())
			}
			return nil, err
		}
		files = append(files, f)
	}
	return files, nil
}

func open(name string, flags netlink.TuntapFlag) (*os.File, error) {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return nil, fmt.Errorf("tap %s: %w", name, err)
	}
	const path = "/dev/net/tun"
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	f := os.NewFile(uintptr(fd), path)
	request.SetUint16(uint16(flags) | unix.IFF_TAP)
	if err := unix.IoctlIfreq(int(f.Fd()), unix.TUNSETIFF, request); err != nil {
		return nil, fmt.Errorf("open tap %s: %w", name, errors.Join(err, f.Close()))
	}
	return f, nil
}

// Connect connects a tap to a bridge and a VLAN (0: none). It returns the previous bridge, or "" if nothing changed.
func Connect(tap, bridge string, vlan int) (was string, err error) {
	previous, err := netbridge.Connect(map[string]netbridge.Port{tap: {Bridge: bridge, VLAN: uint32(vlan)}})
	return previous[tap], err
}

// Disconnect disconnects a tap from its bridge. The tap loses its VLAN membership.
func Disconnect(tap string) error {
	link, err := netlink.LinkByName(tap)
	if err == nil {
		err = netlink.LinkSetNoMaster(link)
	}
	if err != nil {
		return fmt.Errorf("disconnect tap %s: %w", tap, err)
	}
	return nil
}

// nothingThere ignores the error for a missing link.
func nothingThere(err error) error {
	if _, ok := errors.AsType[netlink.LinkNotFoundError](err); ok {
		return nil
	}
	return err
}

// Make creates a tap and connects it to a bridge and a VLAN (0: none). It replaces a tap that a crash has left.
func Make(name, bridge string, vlan int) error {
	return MakePort(name, netbridge.Port{Bridge: bridge, VLAN: uint32(vlan)})
}

// MakePort is Make for any port, including a trunk.
func MakePort(name string, port netbridge.Port) error { return create(name, port, flags) }

func create(name string, port netbridge.Port, flags netlink.TuntapFlag) error {
	if _, err := netlink.LinkByName(port.Bridge); err != nil && port.Bridge != "" {
		return fmt.Errorf("bridge %q: %w", port.Bridge, err)
	}
	if err := Remove([]string{name}); err != nil {
		return err
	}
	attrs := netlink.NewLinkAttrs()
	attrs.Name = name
	if err := netlink.LinkAdd(&netlink.Tuntap{LinkAttrs: attrs, Mode: netlink.TUNTAP_MODE_TAP, Flags: flags}); err != nil {
		return fmt.Errorf("tap %s: %w", name, err)
	}
	_, err := netbridge.Connect(map[string]netbridge.Port{name: port})
	return err
}

// Remove removes taps, and ignores missing ones.
func Remove(taps []string) error {
	var errs []error
	for _, name := range taps {
		link, err := netlink.LinkByName(name)
		if err == nil {
			err = netlink.LinkDel(link)
		}
		err = nothingThere(err)
		if err != nil {
			errs = append(errs, fmt.Errorf("remove tap %s: %w", name, err))
		}
	}
	return errors.Join(errs...)
}
