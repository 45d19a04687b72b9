package agent

import (
	"path/filepath"

	"quorate/node/agent/witnessdir"
	"quorate/quorum/witness"
)

// Share returns the file share witness in a directory. Each session mounts its export, if that is needed.
func (s *Server) Share(folder, clusterID string) *witness.Share {
	options := witness.ShareOptions{Folder: folder, ClusterID: clusterID, Guarded: s.Opt.ShareGuard}
	if export := witnessdir.Parent(folder); witnessdir.IsExport(export) {
		options.Folder = filepath.Join(witnessdir.Local(s.Opt.RunDir, export), filepath.Base(folder))
		options.Guarded = func(local string) error { return s.mountAndGuard(export, local) }
	}
	return witness.NewShare(options)
}

// Guards refuses a directory whose file system lacks the locking that a witness needs.
func (s *Server) Guards(dir string) error {
	return s.mountAndGuard(dir, witnessdir.Local(s.Opt.RunDir, dir))
}

func (s *Server) mountAndGuard(dir, local string) error {
	if err := witnessdir.Mount(s.Opt.RunDir, dir); err != nil {
		return err
	}
	if s.Opt.ShareGuard != nil {
		return s.Opt.ShareGuard(local)
	}
	return witness.Guarded(local)
}
