package agent

import (
	"quorate/quorum/witness"
)

// SharedKind returns the type of a directory's file system, or an error if nodes cannot share that file
// system.
func (s *Server) SharedKind(dir string) (string, error) {
	if s.Opt.DirectoryGuard != nil {
		return s.Opt.DirectoryGuard(dir)
	}
	return witness.Shared(dir)
}
