package cluster

import (
	"cmp"

	pb "quorate/cluster/clusterpb"
)

// tenureFormat is the first database format that records for every VM when it was added, and keeps that through a rename.
const tenureFormat = 17

// UnknownTenure is the tenure of a VM that was added without a record of the time.
const UnknownTenure = 1

// TenureOf identifies the period for which a VM has been highly available, by its beginning in milliseconds. Only one VM with a UUID
// is highly available at a time, so the tenure distinguishes a VM from the copies that have its UUID. It is 0 for nil.
func TenureOf(g *pb.Group) int64 {
	if g == nil {
		return 0
	}
	return cmp.Or(g.Backups.GetAddedMs(), g.Backups.GetNamedMs(), UnknownTenure)
}
