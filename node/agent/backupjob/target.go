package backupjob

import (
	"context"
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/host/mounts/nfsshare"
	"quorate/host/mounts/smbshare"
	"quorate/protection/rclone"
	"quorate/protection/store"
)

const (
	// mountTimeout limits how long mounting a share may take.
	mountTimeout = 20 * time.Second
	// archivedChain is the number of increments after which a target with an archive gets a full backup.
	// Restore points are not merged in the archive, and a restore from it needs the whole chain.
	archivedChain = 30
)

// Targets gives one node access to the backup targets.
type Targets struct {
	// RunDir holds the mount points of targets that are shares.
	RunDir string
}

// Folder returns the local path of a target: its directory, or the mount point of its share.
func (n Targets) Folder(t *pb.BackupTarget) string {
	if filepath.IsAbs(t.Directory) {
		return t.Directory
	}
	run, err := filepath.EvalSymlinks(n.RunDir) // the mount table has resolved paths
	if err != nil {
		run = n.RunDir
	}
	return filepath.Join(run, "targets", fmt.Sprintf("%.8x", sha256.Sum256([]byte(t.Directory))))
}

// Open returns the store of a target, and mounts its share if that is needed. stall is as in store.Options.
func (n Targets) Open(ctx context.Context, t *pb.BackupTarget, stall time.Duration) (*store.Store, error) {
	if !filepath.IsAbs(t.Directory) {
		ctx, cancel := context.WithTimeout(ctx, mountTimeout)
		defer cancel()
		if err := n.mount(ctx, t); err != nil {
			return nil, err
		}
	}
	return store.New(store.Options{Dir: n.Folder(t), ID: t.Id, AppendOnly: t.AppendOnly, Stall: stall}), nil
}

func (n Targets) mount(ctx context.Context, t *pb.BackupTarget) error {
	if smbshare.Is(t.Directory) {
		s, err := smbshare.Parse(t.Directory)
		if err != nil {
			return err
		}
		return s.Mount(ctx, n.Folder(t), smbshare.Login{User: t.SmbUser, Password: t.SmbPassword})
	}
	s, err := nfsshare.Parse(t.Directory)
	if err != nil {
		return err
	}
	return s.Mount(ctx, n.Folder(t))
}

// Release unmounts the share of a target, if it has one.
func (n Targets) Release(t *pb.BackupTarget) error {
	if filepath.IsAbs(t.Directory) {
		return nil
	}
	return nfsshare.Unmount(n.Folder(t))
}

// ArchiveOf returns the bucket of a target that has one.
func ArchiveOf(t *pb.BackupTarget) rclone.Remote {
	a := t.Archive
	return rclone.Remote{
		URL: a.Url, Endpoint: a.Endpoint, Region: a.Region, AccessKey: a.AccessKey, SecretKey: a.SecretKey, Rate: int64(t.Bandwidth),
	}
}
