package vm

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"quorate/host/qemu/qmp"
)

// usbPlace is the PCI address of the USB controller. It is fixed, so that other devices keep their addresses.
const usbPlace = "0x1a"

// The ports of the USB controller: the tablet's, QEMU's default number, and its highest (XHCI_MAXPORTS_2 in include/hw/usb/xhci.h).
const (
	tabletPort   = 1
	fewUSBPorts  = 4
	manyUSBPorts = 15
)

func (s Settings) usbPorts() int {
	if s.tuned() {
		return manyUSBPorts
	}
	return fewUSBPorts
}

// usbArgs returns the options for the USB controller and the tablet.
func (s Settings) usbArgs() []string {
	if !s.Tablet {
		return nil
	}
	controller := "qemu-xhci,id=usb,addr=" + usbPlace
	if s.tuned() {
		controller += fmt.Sprintf(",p2=%d,p3=%[1]d", s.usbPorts())
	}
	return []string{"-device", controller, "-device", fmt.Sprintf("usb-tablet,bus=usb.0,port=%d", tabletPort)}
}

// freeUSBPorts returns the ports without a device. Each device must name its port: otherwise QEMU puts a hub on the last one
// (usb_claim_port in hw/usb/bus.c), which no command line has, so that the VM could neither migrate nor resume.
func (s Settings) freeUSBPorts(ctx context.Context, q *qmp.Monitor) (free []string, err error) {
	if err := s.removeAutomaticHubs(ctx, q); err != nil {
		return nil, err
	}
	taken := map[string]bool{}
	for _, container := range []string{qmp.NamedDevices, qmp.AutomaticDevices} {
		devices, err := q.QueryChildren(ctx, container)
		if err != nil {
			return nil, err
		}
		for path, driver := range devices {
			if !strings.HasPrefix(driver, "usb-") {
				continue
			}
			port, err := q.StringProperty(ctx, path, "port")
			if err != nil {
				return nil, err
			}
			taken[port] = true
		}
	}
	for n := tabletPort + 1; n <= s.usbPorts(); n++ {
		if port := strconv.Itoa(n); !taken[port] {
			free = append(free, port)
		}
	}
	return free, nil
}

// removeAutomaticHubs removes the hubs that QEMU has added while an earlier version attached disks, unless disks are still attached.
func (s Settings) removeAutomaticHubs(ctx context.Context, q *qmp.Monitor) error {
	if !s.Tablet || s.tuned() {
		return nil
	}
	named, err := q.QueryChildren(ctx, qmp.NamedDevices)
	if err != nil {
		return err
	}
	for _, driver := range named {
		if driver == usbDisk {
			return nil
		}
	}
	for {
		automatic, err := q.QueryChildren(ctx, qmp.AutomaticDevices)
		if err != nil {
			return err
		}
		hub := lastHub(automatic)
		if hub == "" {
			return nil
		}
		if err := q.DeviceDel(ctx, hub); err != nil {
			return err
		}
	}
}

// lastHub returns the path of the hub that was added last, which may be plugged into an earlier one, or "". The paths end in
// ascending numbers.
func lastHub(devices map[string]string) (last string) {
	for path, driver := range devices {
		if driver == "usb-hub" && (len(path) > len(last) || len(path) == len(last) && path > last) {
			last = path
		}
	}
	return last
}
