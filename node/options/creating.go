package options

import (
	"path/filepath"
)

// CreatingPath is the file that names a cluster that this node has founded but not finished setting up, so
// that the same `clusterctl create` can resume.
func (o Node) CreatingPath() string { return filepath.Join(o.StateDir, "creating") }
