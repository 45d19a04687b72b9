package hardware

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// sectorBytes is the unit of a block device's size attribute, whatever its block size is (SECTOR_SHIFT in Linux).
const sectorBytes = 512

var (
	// namespaceName excludes the hidden per-path devices of NVMe multipathing, such as nvme0c0n1.
	namespaceName = regexp.MustCompile(`^nvme\d+n\d+$`)
	// localBus matches the sysfs path of a device on real hardware, unlike those of tcm_loop and scsi_debug.
	localBus = regexp.MustCompile(`/(pci[0-9a-f]+:[0-9a-f]+|ata\d+)/`)
	// excludedBus matches an iSCSI session, a Fibre Channel remote port, USB and virtio in a sysfs path.
	excludedBus = regexp.MustCompile(`/(session\d+|rport-[^/]+|usb\d+|virtio\d+)/`)
	scsiHost    = regexp.MustCompile(`/(host\d+)/`)
)

// localDisk is a disk and its address for smartctl.
type localDisk struct {
	Disk
	device     string // path of the device node
	deviceType string // argument of smartctl's --device
}

// localDisks lists the disks inside the server. It sends no command to any device.
func (s Server) localDisks() ([]localDisk, error) {
	names, err := listNames(s.path("/sys/block"), "")
	var disks []localDisk
	for _, name := range names {
		var disk localDisk
		var local bool
		switch {
		case strings.HasPrefix(name, "sd"):
			disk, local = s.scsiDisk(name)
		case namespaceName.MatchString(name):
			disk, local = s.nvmeDisk(name)
		}
		if !local || s.isMultipathMember(name) {
			continue
		}
		disk.Name = name
		disk.Model = readText(s.path("/sys/block", name, "device/model"))
		disk.Size = readNumber(s.path("/sys/block", name, "size")) * sectorBytes
		disks = append(disks, disk)
	}
	return disks, err
}

func (s Server) scsiDisk(name string) (disk localDisk, local bool) {
	dir, err := filepath.EvalSymlinks(s.path("/sys/block", name, "device"))
	if err != nil {
		return disk, false
	}
	_, topology, _ := strings.Cut(dir, "/sys/devices")
	if !localBus.MatchString(topology) || excludedBus.MatchString(topology) {
		return disk, false
	}
	// A LUN over InfiniBand is recognized only by the transport class of its host.
	if host := scsiHost.FindStringSubmatch(topology); host != nil && exists(s.path("/sys/class/srp_host", host[1])) {
		return disk, false
	}
	disk.device = s.path("/dev", name)
	disk.deviceType = "scsi"
	// A SCSI-to-ATA translation layer reports the vendor "ATA" (SAT, standard INQUIRY data).
	if readText(dir, "vendor") == "ATA" {
		disk.deviceType = "sat"
	}
	// The kernel caches the Unit Serial Number page, which has a header of 4 bytes (SPC, VPD page 80h).
	if page, _ := os.ReadFile(filepath.Join(dir, "vpd_pg80")); len(page) > 4 {
		disk.Serial = cleanText(string(page[4:]))
	}
	return disk, true
}

// nvmeDisk finds the controller of a namespace. The namespace's parent device is the controller or, with native multipathing,
// a subsystem that links to its controllers.
func (s Server) nvmeDisk(name string) (disk localDisk, local bool) {
	parent := s.path("/sys/block", name, "device")
	controllers, _ := listNames(parent, "nvme")
	controllers = append(controllers, linkName(parent))
	for _, controller := range controllers {
		if readText(s.path("/sys/class/nvme", controller, "transport")) == "pcie" {
			disk.device = s.path("/dev", controller)
			disk.deviceType = "nvme"
			disk.Serial = readText(parent, "serial")
			return disk, true
		}
	}
	return disk, false
}

// isMultipathMember recognizes the LUNs of a SAS array, whose sysfs paths look like those of internal disks.
func (s Server) isMultipathMember(name string) bool {
	holders, _ := listNames(s.path("/sys/block", name, "holders"), "dm-")
	for _, holder := range holders {
		if strings.HasPrefix(readText(s.path("/sys/block", holder, "dm/uuid")), "mpath-") {
			return true
		}
	}
	return false
}
