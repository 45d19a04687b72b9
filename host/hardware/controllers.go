package hardware

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// ArrayUnchecked is the kind of a finding for a virtual disk of a RAID controller. Only the programs of its maker know whether it is
// degraded, so it must not pass as healthy.
const ArrayUnchecked = "array-unchecked"

// maxMembers is that of smartctl's cciss,N.
const maxMembers = 128

// maxMissing is how many numbers in a row without a disk end the search. A failing disk may not respond.
const maxMissing = 4

// mirrorCard matches the models under which the mirrors of boot cards appear. They have the drivers of plain disks.
var mirrorCard = regexp.MustCompile(`(?i)BOSS|NS204|M\.2 VD|Marvell Raid VD`)

// hostOf returns the SCSI host of a disk, its driver, and the disk's channel.
func (s Server) hostOf(disk localDisk) (host, driver, channel string) {
	dir, _ := filepath.EvalSymlinks(s.path("/sys/block", disk.Name, "device")) // it fails for a disk that has just gone
	address := strings.Split(filepath.Base(dir), ":")
	if len(address) != 4 {
		return "", "", ""
	}
	return address[0], readText(s.path("/sys/class/scsi_host", "host"+address[0], "proc_name")), address[1]
}

func (s Server) isVirtualDisk(disk localDisk) bool {
	switch _, driver, channel := s.hostOf(disk); driver {
	case "megaraid_sas": // the first two channels have the physical disks (MEGASAS_MAX_PD_CHANNELS in its megaraid_sas.h)
		return channel != "0" && channel != "1"
	case "aacraid": // CONTAINER_CHANNEL in its aacraid.h
		return channel == "0"
	case "hpsa", "smartpqi", "mpt3sas", "mpi3mr":
		level := readText(s.path("/sys/block", disk.Name, "device/raid_level"))
		return strings.HasPrefix(level, "RAID") || strings.Contains(strings.ToLower(disk.Model), "logical volume") ||
			strings.HasPrefix(disk.Model, "PERC")
	}
	return mirrorCard.MatchString(disk.Model)
}

func (s Server) uncheckedArrays(disks []localDisk) (findings []Finding) {
	for _, disk := range disks {
		if s.isVirtualDisk(disk) {
			findings = append(findings, Finding{Kind: ArrayUnchecked, Part: disk.Name + describeDisk(disk.Model, "")})
		}
	}
	return findings
}

// smartArrayMembers finds the disks behind HPE's controllers, which --scan does not list (smartctl(8), --device=cciss,N).
func (s Server) smartArrayMembers(ctx context.Context, smartctl string, disks []localDisk) (members []localDisk) {
	var hosts []string
	for _, disk := range disks {
		host, driver, _ := s.hostOf(disk)
		if driver != "hpsa" && driver != "smartpqi" || !s.isVirtualDisk(disk) || slices.Contains(hosts, host) {
			continue
		}
		hosts = append(hosts, host)
		for n, missing := 0, 0; n < maxMembers && missing < maxMissing; n++ {
			deviceType := fmt.Sprint("cciss,", n)
			if report, err := readSMART(ctx, smartctl, diskKey{s, disk.device, deviceType}); err != nil || report.Serial == "" {
				missing++
				continue
			}
			missing = 0
			members = append(members, localDisk{Name: disk.Name + " " + deviceType, device: disk.device, deviceType: deviceType})
		}
	}
	return members
}

// knownMembers maps a Server to the disks that were behind its controllers when there were the most.
var knownMembers sync.Map

// vanishedMembers reports the disks that a controller no longer lists, until as many are back or were replaced.
func (s Server) vanishedMembers(present []string) (findings []Finding) {
	stored, _ := knownMembers.Load(s)
	known, _ := stored.([]string)
	if len(present) >= len(known) {
		knownMembers.Store(s, present)
		return nil
	}
	for _, disk := range known {
		if !slices.Contains(present, disk) {
			findings = append(findings, Finding{Kind: DiskFailing, Part: disk, Detail: "it has vanished from its RAID controller"})
		}
	}
	return findings
}
