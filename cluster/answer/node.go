package answer

import (
	pb "quorate/cluster/clusterpb"
)

// UsedDisks maps the ID of each disk in use to a description of its use.
func UsedDisks(s *pb.State) map[string]string {
	out := map[string]string{}
	for id, d := range s.Disks {
		switch d.Role {
		case pb.DiskRole_DISK_ROLE_WITNESS:
			out[id] = "the witness"
		case pb.DiskRole_DISK_ROLE_VOLUME:
			out[id] = "a shared volume"
		case pb.DiskRole_DISK_ROLE_GROUP:
			out[id] = "a group's disk"
		}
	}
	return out
}
