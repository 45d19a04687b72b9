package kernel

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"quorate/host/disk"
	"quorate/host/disk/scsi"
)

const byID = "/dev/disk/by-id/"

// stable lists, best first, the prefixes of the udev names that derive from a LUN's identity, and so are the
// same on every server. wwn- exists with and without dm-multipath.
var stable = []string{"wwn-", "nvme-uuid.", "nvme-eui.", "dm-uuid-mpath-", "scsi-"}

// LUN is a SAN LUN, as of the kernel's last scan.
type LUN struct {
	// Info has a name below /dev/disk/by-id as its URL.
	disk.Info
	// Device is the device node to which the name resolves.
	Device Device
}

// Paths returns the number of paths of a dm-multipath device, and 1 for any other device.
func (l LUN) Paths() int { return len(l.Device.paths()) }

// LUNs lists the LUNs of Fibre Channel, of SAS arrays, of the kernel's iSCSI and of NVMe over Fabrics,
// each once however many paths it has, in the order of their names.
func (t Tree) LUNs() (out []LUN) {
	all := names(t.path(byID))
	for _, prefix := range stable {
		for _, name := range all {
			if !strings.HasPrefix(name, prefix) {
				continue
			}
			d, ok := t.DeviceAt(byID + name)
			if !ok || d.checkWholeLUN() != nil {
				continue
			}
			paths := d.top().paths()
			if len(paths) == 0 || !paths[0].onSAN() {
				continue
			}
			info := paths[0].describe()
			info.URL = byID + name
			if info.ID != "" && !slices.ContainsFunc(out, func(l LUN) bool { return l.ID == info.ID }) {
				out = append(out, LUN{info, d})
			}
		}
	}
	slices.SortFunc(out, func(a, b LUN) int { return strings.Compare(a.URL, b.URL) })
	return out
}

// The transport classes of Linux put a device of their own between the host adapter and the unit
// (drivers/scsi/scsi_transport_fc.c, _iscsi.c and _sas.c).
var (
	overNetwork = regexp.MustCompile(`/host\d+/(rport-\d+:\d+-\d+|session\d+)/target`)
	overSAS     = regexp.MustCompile(`/end_device-[\d:]+/target`)
)

// onSAN reports whether a path leads to storage outside the server.
func (d Device) onSAN() bool {
	if d.IsNVMe() {
		c := d.Controllers()
		return len(c) > 0 && c[0].Fabric()
	}
	at, err := filepath.EvalSymlinks(d.sys("device"))
	if err != nil || d.Attribute("device/type") != "0" {
		return false
	}
	// An array with two controllers has target port groups (TPGS in the standard INQUIRY data, SPC-4
	// 6.6.2), and a plain disk has none.
	inquiry := d.bytes("device/inquiry")
	return overNetwork.MatchString(at) || overSAS.MatchString(at) && len(inquiry) > 5 && inquiry[5]&0x30 != 0
}

func (d Device) bytes(name string) []byte {
	b, _ := os.ReadFile(d.sys(name))
	return b
}

// describe returns a path's Info from the responses that the kernel has cached.
func (d Device) describe() disk.Info {
	if d.IsNVMe() {
		return d.Namespace()
	}
	return d.sized(scsi.Describe(d.bytes("device/inquiry"), d.bytes("device/vpd_pg80"), d.bytes("device/vpd_pg83")))
}

func (d Device) sized(info disk.Info) disk.Info {
	const sector = 512 // the unit of size in sysfs, whatever the size of a block is
	info.Size, info.BlockSize = d.Number("size")*sector, int(d.Number("queue/logical_block_size"))
	return info
}
