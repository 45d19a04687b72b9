package agent

import (
	"quorate/quorum/witness"
)

// Share returns the file share witness in a directory.
func (s *Server) Share(folder, clusterID string) *witness.Share {
	return witness.NewShare(witness.ShareOptions{Folder: folder, ClusterID: clusterID, Guarded: s.Opt.ShareGuard})
}

// Guards refuses a directory whose file system lacks the locking that a witness needs.
func (s *Server) Guards(dir string) error {
	if s.Opt.ShareGuard != nil {
		return s.Opt.ShareGuard(dir)
	}
	return witness.Guarded(dir)
}
