package store

import (
	"context"
)

// DataSize returns how many bytes Restore writes for all disks of a point. It reads only their checksums.
func (s *Store) DataSize(ctx context.Context, r Reading) (int64, error) {
	return s.dataSize(ctx, r, allDisks)
}

// DiskDataSize is DataSize for one disk.
func (s *Store) DiskDataSize(ctx context.Context, r Reading, disk string) (int64, error) {
	return s.dataSize(ctx, r, func(name string) bool { return name == disk })
}

func (s *Store) dataSize(ctx context.Context, r Reading, wanted func(name string) bool) (int64, error) {
	return runInVMDir(ctx, s, r.Machine, r.Pace, func(j *job, d dir) (total int64, err error) {
		p, err := openPoint(j, d, r, wanted)
		if err != nil {
			return 0, err
		}
		defer p.Close()
		for _, disk := range p.disks {
			data, err := disk.sums.differences(j, nil, disk.Size)
			if err != nil {
				return 0, err
			}
			for _, e := range data {
				total += e.Length
			}
		}
		return total, nil
	})
}
