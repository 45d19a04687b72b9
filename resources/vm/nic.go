package vm

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"quorate/resources/vm/hostfile"
)

// maxNICQueues limits the queues of a NIC, each of which has a thread of vhost in the node's kernel.
const maxNICQueues = 8

// queuesOf returns the number of a NIC's pairs of queues. With one for each vCPU, the guest processes its traffic on all of them.
func (s Settings) queuesOf(n Network) int {
	if !s.tuned() || n.Model == E1000E {
		return 1
	}
	return min(max(s.bootCPUs(), 1), maxNICQueues)
}

// queueOptions gives a virtio NIC its queues. It needs an interrupt vector for each direction of each, one for the control queue,
// and one for changes of its configuration (virtio_net_pci_realize in hw/virtio/virtio-net-pci.c of QEMU).
func (s Settings) queueOptions(n Network) string {
	if queues := s.queuesOf(n); queues > 1 {
		return fmt.Sprintf(",mq=on,vectors=%d", 2*queues+2)
	}
	return ""
}

// vhostNet is the device through which the kernel handles the traffic of VMs' NICs.
const vhostNet = "/dev/vhost-net"

// usesVhost reports whether the kernel handles a NIC's traffic instead of QEMU, by the device at path. The guest does not notice,
// so the VM can migrate to a node without vhost. Without KVM, vhost has no advantage.
func (s Settings) usesVhost(n Network, accel Accel, path string) bool {
	if !s.VHost || accel != AccelKVM || n.Model == E1000E {
		return false
	}
	f, err := openVhost(path)
	return err == nil && f.Close() == nil
}

func openVhost(path string) (*os.File, error) { return hostfile.Open(path, unix.O_RDWR) }

// cardArgs returns the options for the NICs.
func (v invocation) cardArgs(files *passedFiles) (a []string) {
	taps, vhost := v.taps, cmp.Or(v.vhost, vhostNet)
	for i, n := range v.settings.Networks {
		queues := v.settings.queuesOf(n)
		var tapFDs, vhostFDs []string
		for _, queue := range taps[:queues] {
			tapFDs = append(tapFDs, strconv.Itoa(files.add(func() (*os.File, error) { return queue, nil })))
		}
		taps = taps[queues:]
		backend := fmt.Sprintf("tap,id=net%d,%s", v.settings.cardNumber(i), descriptorOption("fd", tapFDs))
		if v.settings.usesVhost(n, v.accel, vhost) {
			for range queues {
				vhostFDs = append(vhostFDs, strconv.Itoa(files.add(func() (*os.File, error) { return openVhost(vhost) })))
			}
			backend += ",vhost=on," + descriptorOption("vhostfd", vhostFDs)
		}
		a = append(a, "-netdev", backend, "-device", v.settings.cardDevice(i))
	}
	return a
}

// descriptorOption returns the option of a tap for the descriptors of its queues (NetdevTapOptions in qapi/net.json).
func descriptorOption(key string, descriptors []string) string {
	if len(descriptors) > 1 {
		key += "s"
	}
	return key + "=" + strings.Join(descriptors, ":")
}

// cardDevice returns the -device option of a NIC.
func (s Settings) cardDevice(i int) string {
	n, number := s.Networks[i], s.cardNumber(i)
	options := fmt.Sprintf("netdev=net%d,mac=%s", number, n.MAC)
	if n.Slot != 0 {
		options += fmt.Sprintf(",id=%s,bus=port%d", s.cardID(i), n.Slot)
	}
	if i == 0 && s.Boot == BootNetwork {
		options += fmt.Sprintf(",bootindex=%d", bootFirst)
	}
	if n.Model == E1000E {
		return "e1000e," + options
	}
	return "virtio-net-pci," + options + s.queueOptions(n) + s.featureOptions() + s.offloadOptions()
}

// featureOptions limits a NIC's features to those that both QEMU and every kernel's vhost support: a guest
// keeps the negotiated features, and QEMU rejects a guest that uses others. By default, only per-queue reset
// differs: vhost has it since Linux 6.2.
func (s Settings) featureOptions() string {
	if !s.VHost {
		return ""
	}
	return ",queue_reset=off"
}

// kernelOffloads are the offloads of virtio NICs that newer machine types offer if the node's kernel has them
// (virtio_net_get_features in hw/net/virtio-net.c, and hw_compat_8_1 and hw_compat_10_1 in hw/core/machine.c of QEMU). A guest
// that uses them cannot migrate to a node with an older kernel. An older QEMU refuses their names, so they are switched off
// only from the version of the machine type on that proves a QEMU which knows them.
var kernelOffloads = []struct {
	names         []string
	since, redHat []int // nil: no such type is known
}{
	{names: []string{"host_uso", "guest_uso4", "guest_uso6"}, since: []int{8, 2}, redHat: []int{9, 4}},
	{names: []string{"host_tunnel", "host_tunnel_csum", "guest_tunnel", "guest_tunnel_csum"}, since: []int{10, 2}},
}

var versionedType = regexp.MustCompile(`-(rhel)?(\d+)\.(\d+)`)

// offloadOptions switches the kernelOffloads of a virtio NIC off.
func (s Settings) offloadOptions() string {
	match := versionedType.FindStringSubmatch(s.MachineType)
	if !s.tuned() || match == nil {
		return ""
	}
	major, _ := strconv.Atoi(match[2])
	minor, _ := strconv.Atoi(match[3])
	var options strings.Builder
	for _, offload := range kernelOffloads {
		since := offload.since
		if match[1] != "" {
			since = offload.redHat
		}
		if since == nil || slices.Compare([]int{major, minor}, since) < 0 {
			continue
		}
		for _, name := range offload.names {
			fmt.Fprintf(&options, ",%s=off", name)
		}
	}
	return options.String()
}
