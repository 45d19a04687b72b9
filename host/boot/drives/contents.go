package drives

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"quorate/host/boot"
	"quorate/host/disk"
	"quorate/host/system/tool"
)

const (
	// edgeBytes are read at each end of a disk. VMFS has signatures at 1 and 2 MiB, and RAID metadata is often at the end.
	edgeBytes    = 2<<20 + 64<<10
	probeTimeout = 30 * time.Second
	vmfs         = "a VMware datastore (VMFS)"
)

// formats describes libblkid's types where their names are not clear.
var formats = map[string]string{
	"VMFS": vmfs, "VMFS_volume_member": vmfs, "LVM2_member": "LVM", "linux_raid_member": "a RAID member", "zfs_member": "ZFS",
	"crypto_LUKS": "a LUKS container", "ntfs": "NTFS", "vfat": "FAT", "ceph_bluestore": "a Ceph OSD",
}

// edges is what the two ends of a disk reveal.
type edges struct {
	contents             string
	ofCluster, installer bool
}

func hasAt(data []byte, offset int, magic string) bool {
	return offset >= 0 && offset < len(data) && bytes.HasPrefix(data[offset:], []byte(magic))
}

// classify also finds a volume or a witness whose first block was overwritten. The offsets are those of csv/volume/label.go and
// quorum/witness/witness.go.
func classify(head, tail []byte, size int64) edges {
	const block, volume = 4096, "QUORACSV"
	lastLabel := len(tail) - int(size%block) - 1<<20
	switch {
	case hasAt(head, 0, volume), hasAt(head, 3*block, volume), hasAt(tail, lastLabel, volume):
		return edges{contents: "a cluster shared volume", ofCluster: true}
	case hasAt(head, 0, "QRTWITN1"), hasAt(head, block, "QRTBEAT1"):
		return edges{contents: "a witness", ofCluster: true}
	case hasAt(head, 32769, "CD001"): // ECMA-119 8.4: the primary volume descriptor, and its volume identifier
		return edges{contents: "an ISO image", installer: hasAt(head, 32808, "QUORATE")}
	case hasAt(head, 1<<20, "\x0d\xd0\x01\xc0"): // libblkid, superblocks/vmfs.c
		return edges{contents: vmfs}
	case isZero(head) && isZero(tail):
		return edges{}
	}
	return edges{contents: cmp.Or(disk.Signature(head), disk.UnknownData)}
}

func isZero(data []byte) bool { return bytes.Count(data, []byte{0}) == len(data) }

func (d device) readEdges(size int64) (edges, error) {
	f, err := os.Open(d.root + d.path())
	if err != nil {
		return edges{}, err
	}
	defer f.Close()
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) // another server may have written since the last read
	length := min(size, edgeBytes)
	head, tail := make([]byte, length), make([]byte, length)
	if _, err := f.ReadAt(head, 0); err != nil {
		return edges{}, err
	}
	if _, err := f.ReadAt(tail, size-length); err != nil {
		return edges{}, err
	}
	return classify(head, tail, size), nil
}

// probe tries each path, because a standby path refuses reads. It abandons a read that hangs.
func (u unit) probe(ctx context.Context) (edges, error) {
	var found edges
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		for _, path := range u.paths {
			if found, err = path.readEdges(u.Size); err == nil {
				return
			}
		}
	}()
	select {
	case <-done:
		return found, err
	case <-ctx.Done():
		return edges{}, errors.New("it does not respond")
	}
}

// registeredKeys matches the output of sg_persist (prin_work in sg_persist.c) and of nvme-cli (json_nvme_resv_report).
var registeredKeys = regexp.MustCompile(`[1-9]\d* registered reservation key|"regctl"\s*:\s*[1-9]`)

// isReserved returns false if the device has no persistent reservations, or does not report them.
func (s Server) isReserved(ctx context.Context, d Drive) bool {
	tools := tool.Finder{Root: s.Root}
	var report string
	switch {
	case strings.HasPrefix(d.Path, "/dev/sd") && !d.Removable:
		report, _ = tools.Run(ctx, "sg_persist", "--in", "--read-keys", "--no-inquiry", "--readonly", d.Path)
	case strings.HasPrefix(d.Path, "/dev/nvme") && d.SAN:
		report, _ = tools.Run(ctx, "nvme", "resv-report", d.Path, "--eds", "--output-format=json")
	}
	return registeredKeys.MatchString(report)
}

func (s Server) withContents(ctx context.Context, u unit) Drive {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	d := u.Drive
	found, err := u.probe(ctx)
	if err != nil {
		d.Unreadable = err.Error()
		found.contents = "unreadable data"
	}
	d.OfCluster, d.Installer = found.ofCluster, found.installer
	if !d.OfCluster {
		d.addFormats(u.paths[0])
	}
	if d.Contents == nil {
		d.addContents(found.contents)
	}
	if !d.OfCluster && s.isReserved(ctx, d) {
		d.OfCluster = true
		d.addContents("persistent reservations")
	}
	return d
}

// addFormats adds what the kernel and udev have found on a disk and its partitions.
func (d *Drive) addFormats(whole device) {
	for _, part := range append(whole.partitions(), whole) {
		if id := boot.InstallationOf(valueOf(part.bytes("uevent"), "PARTNAME")); id != "" {
			d.Installation = id
			d.addContents("an installation of Quorate")
			continue
		}
		format := part.property("ID_FS_TYPE")
		d.addContents(cmp.Or(formats[format], format))
		if format == "gfs2" || format == "ocfs2" {
			d.OfCluster = true
		}
	}
}

func (d *Drive) addContents(phrase string) {
	if phrase != "" && !slices.Contains(d.Contents, phrase) {
		d.Contents = append(d.Contents, phrase)
	}
}
