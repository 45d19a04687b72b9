package durable

import (
	"io/fs"
	"os"
)

// copyOwner does nothing: a new file inherits the ACL of its directory.
func copyOwner(*os.File, fs.FileInfo) error { return nil }
