// Package witnessdir handles the two ways to name the directory of a witness on a share: a path that all nodes have mounted, or
// nfs://SERVER/PATH, which they mount themselves.
package witnessdir

import (
	"context"
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"quorate/host/mounts/nfsshare"
)

const mountTimeout = 10 * time.Second

// IsExport reports whether the nodes mount a directory themselves.
func IsExport(dir string) bool {
	return strings.HasPrefix(strings.ToLower(strings.TrimSpace(dir)), "nfs:")
}

// Clean returns the canonical form of a directory, and false if it is named in neither way.
func Clean(dir string) (string, bool) {
	if IsExport(dir) {
		export, err := nfsshare.Parse(dir)
		return strings.TrimSuffix(export.String(), "/"), err == nil
	}
	return filepath.Clean(dir), filepath.IsAbs(dir)
}

// Join returns a directory within a clean one.
func Join(dir, name string) string { return strings.TrimSuffix(dir, "/") + "/" + name }

// Parent is the inverse of Join.
func Parent(dir string) string {
	if IsExport(dir) {
		return strings.TrimSuffix(dir, "/"+filepath.Base(dir))
	}
	return filepath.Dir(dir)
}

// Local returns the path of a clean directory on this server.
func Local(runDir, dir string) string {
	if !IsExport(dir) {
		return dir
	}
	if resolved, err := filepath.EvalSymlinks(runDir); err == nil { // the mount table has resolved paths
		runDir = resolved
	}
	return filepath.Join(runDir, "witness", fmt.Sprintf("%.8x", sha256.Sum256([]byte(dir))))
}

// Mount makes a clean directory available at its Local path.
func Mount(runDir, dir string) error {
	if !IsExport(dir) {
		return nil
	}
	export, err := nfsshare.Parse(dir)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), mountTimeout)
	defer cancel()
	return export.Mount(ctx, Local(runDir, dir))
}
