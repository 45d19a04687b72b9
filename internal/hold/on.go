//go:build holds

package hold

import (
	"context"
	"os"
	"path/filepath"
	"time"
)

const pollInterval = 20 * time.Millisecond

// At blocks the first caller that finds the file holds/OPERATION.VM next to the executable. It renames the
// file to OPERATION.VM.held, and returns when that file is removed or ctx ends.
func At(ctx context.Context, operation, vm string) {
	program, err := os.Executable()
	path := filepath.Join(filepath.Dir(program), "holds", operation+"."+vm)
	if err != nil || os.Rename(path, path+".held") != nil {
		return
	}
	for ctx.Err() == nil {
		if _, err := os.Stat(path + ".held"); err != nil {
			return
		}
		time.Sleep(pollInterval)
	}
}
