package mounttable

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"
)

var (
	statsHeading = regexp.MustCompile(`^(?:no device|device \S+) mounted on (\S+) with fstype `)
	statsLease   = regexp.MustCompile(`^\s+nfsv4:.*,lease_time=(\d+)`)
)

// NFSLeaseTime returns the lease time that the NFSv4 server of a path has announced (RFC 8881 5.8.1.11). The path is as for Containing.
// The result is 0 for other file systems, and if the kernel does not show the lease time.
func NFSLeaseTime(path string) time.Duration {
	stats, err := os.ReadFile("/proc/self/mountstats")
	if err != nil {
		return 0
	}
	return leaseTimeIn(string(stats), path)
}

// leaseTimeIn parses mountstats, which has a heading for each mount, and indented lines below those of NFS (fs/nfs/super.c, show_lease).
func leaseTimeIn(stats, path string) time.Duration {
	var mounts []Mount
	for line := range strings.Lines(stats) {
		if heading := statsHeading.FindStringSubmatch(line); heading != nil {
			mounts = append(mounts, Mount{Point: Unescape(heading[1])})
		} else if lease := statsLease.FindStringSubmatch(line); lease != nil && len(mounts) > 0 {
			mounts[len(mounts)-1].Options = map[string]string{"lease_time": lease[1]}
		}
	}
	m, _ := Containing(mounts, path)
	seconds, err := strconv.ParseUint(m.Options["lease_time"], 10, 32)
	if err != nil {
		return 0
	}
	return time.Duration(seconds) * time.Second
}
