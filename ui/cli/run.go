// Package cli is the command line of clusterctl.
//
// It talks to clusterd only through cluster/client. Each file holds one noun, and each struct one command.
// Human-readable output may change between releases; exit statuses and -o json output may not. With JSON
// output, progress and warnings go to stderr.
package cli

import (
	"context"
	"os"
)

// Run executes one command line with the standard input and output of the process, and returns the exit status.
func Run(ctx context.Context, args []string) int {
	restoreTerminal := prepareTerminal()
	defer restoreTerminal()
	return newApp(os.Stdin, os.Stdout, os.Stderr).execute(ctx, args)
}
