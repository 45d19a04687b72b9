//go:build holds

package hold

import (
	"context"
	"os"
	"path/filepath"
	"time"
)

const pollInterval = 20 * time.Millisecond

// At holds the first caller that finds the file holds/OPERATION.VM beside the program. It renames the file to OPERATION.VM.held, and
// returns when that is removed or ctx ends.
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
