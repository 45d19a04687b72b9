package cluster

import (
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

// volumeGrown records the new size of a volume and its LUN.
func (d *Database) volumeGrown(c *pb.Command, k *pb.VolumeGrown) *pb.Result {
	v := d.s.Volumes[k.Name]
	switch {
	case v == nil:
		return notFound(catalog.NoSuchVolume.With(k.Name))
	case v.Directory != "":
		return refuseDirectory(v)
	case k.To <= k.From || k.Lun < k.To:
		return refuse(pb.Code_CODE_INVALID, catalog.VolumeGrowthImpossible.With(v.Name, k.From, k.To, k.Lun))
	}
	if disk := d.s.Disks[v.Disk]; disk != nil {
		disk.Size = max(disk.Size, k.Lun)
	}
	d.event(c, v.Name, catalog.VolumeGrown.With(v.Name, k.To>>20, k.From>>20))
	return ok()
}
