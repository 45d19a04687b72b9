package member

import (
	pb "quorate/cluster/clusterpb"
	"quorate/csv/volume"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
)

// maxDiskSize is the largest disk on a volume, in bytes. The rest of the longest file is for the tables of a
// qcow2 image.
const maxDiskSize = 62 << 40

// CheckDiskSize refuses a disk that is too large for its volume, which may be nil. A directory volume has the
// limits of its own file system, which are not known here.
func CheckDiskSize(v *pb.Volume, size int64) error {
	if v != nil && v.Directory == "" && size > maxDiskSize {
		return rpcerr.Invalid(catalog.DiskTooLarge.Err(size, v.Name, int64(maxDiskSize)))
	}
	return nil
}

// CheckVolumeSize refuses a volume that would fill a LUN of size bytes. name is that of the disk or volume.
func CheckVolumeSize(name string, size int64) error {
	if !volume.NeedsLarge(size) {
		return nil
	}
	if err := volume.CheckSize(size); err != nil {
		return rpcerr.Refused(catalog.LUNTooLarge.Err(name, err))
	}
	return nil
}

// DiskSizeCheck returns CheckDiskSize for the volume with this name, and the database as it is at each call.
func (m *Member) DiskSizeCheck(volume string) func(size int64) error {
	return func(size int64) (err error) {
		m.DB.View(func(s *pb.State) { err = CheckDiskSize(s.Volumes[volume], size) })
		return err
	}
}
