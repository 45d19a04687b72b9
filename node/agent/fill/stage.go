// Package fill lets a VM run before its disks are copied from a restore point or the files of an import. cluster/checkpoint_fill.go
// has the rules.
//
// A request handler creates the VM's directory with Stage or Begin. The agent of the VM's owner then runs a Worker, which
// serves the disks to QEMU and copies them.
//
// Caveats: the key of an encrypted restore point is only in the run directory of the nodes that were given it.
package fill

import (
	"context"
	"errors"
	"os"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/files/beneath"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent/checkpoint"
	"quorate/node/localdb"
	"quorate/resources/vm"
)

// CheckBandwidth returns an error if a limit for the copy of the disks is invalid.
func CheckBandwidth(bandwidth int64) error {
	if bandwidth < 0 {
		return rpcerr.Invalid(catalog.BandwidthNegative.Err(bandwidth))
	}
	return nil
}

// Stage changes p so that it creates empty disks with an overlay on each. commit is called before the VM appears.
func Stage(ctx context.Context, db *localdb.Database, p vm.FromPoint, source *pb.FillSource, bandwidth int64, commit func() error,
) vm.FromPoint {
	p.Write = func(paths map[string]string) error {
		for name, path := range paths {
			if err := createSparse(path, p.Sizes[name]); err != nil {
				return err
			}
		}
		return nil
	}
	p.Finish = func(folder string, settings vm.Settings, files map[string]string) error {
		names := map[string]string{}
		for name, file := range files {
			if _, stored := p.Sizes[name]; stored {
				names[file] = name
			}
		}
		if err := Begin(ctx, db, folder, settings, &pb.Fill{Source: source, Bandwidth: bandwidth, Names: names}); err != nil {
			return err
		}
		return commit()
	}
	return p
}

// Begin puts an overlay on each disk of a new VM, and records in its directory that the disks are incomplete.
func Begin(ctx context.Context, db *localdb.Database, folder string, settings vm.Settings, f *pb.Fill) error {
	// The database adopts an index only if that is newer than what it has of a VM that is replaced.
	var revision uint64
	db.View(func(s *pb.State) {
		old := s.Groups[settings.Name].GetCheckpoints()
		f.Id, revision = old.GetNext()+1, old.GetRevision()+1
	})
	cp := &pb.Checkpoints{
		List:    []*pb.Checkpoint{{Id: f.Id, Name: "before the first start", AtMs: time.Now().UnixMilli(), Complete: true, Deleted: true}},
		Current: f.Id, Top: f.Id, Next: f.Id, Revision: revision, Fill: f,
	}
	for _, d := range settings.Disks {
		cp.Disks = append(cp.Disks, &pb.CheckpointDisk{Path: d.Path, Format: d.Format, Size: d.Size})
	}
	if err := checkpoint.DisksOf(folder, cp).NewLayer(ctx, f.Id, 0); err != nil {
		return err
	}
	return checkpoint.Server{}.WriteIndex(ctx, folder, cp, false)
}

func createSparse(path string, size int64) error {
	f, err := beneath.File(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o640)
	if err != nil {
		return err
	}
	return errors.Join(f.Truncate(size), f.Sync(), f.Close())
}

// pollInterval is how often Await reads the local replica.
const pollInterval = 100 * time.Millisecond

// Await returns when the disks of a VM are copied and merged, or the merge has failed or was cancelled. It reports each change of
// the progress.
func Await(ctx context.Context, db *localdb.Database, name string, report func(*pb.FillProgress)) error {
	var reported *pb.FillProgress
	for {
		var cp *pb.Checkpoints
		exists := false
		db.View(func(s *pb.State) { cp, exists = proto.CloneOf(s.Groups[name].GetCheckpoints()), s.Groups[name] != nil })
		_, merges := cluster.NextMerge(cp)
		switch now := cp.GetFillProgress(); {
		case !exists:
			return catalog.DeletedOrRenamed.Err(name)
		case now.GetDamaged():
			return catalog.RunsWithDamagedBlock.Err(name, now.CodedFault.Text(now.Fault))
		case cp.GetFill() == nil && (!merges && cp.GetWork() == 0 || cp.Fault != "" || cp.PostponedMs != 0):
			return nil
		case now != nil && !proto.Equal(now, reported):
			reported = now
			report(now)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pollInterval):
		}
	}
}
