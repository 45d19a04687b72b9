// Package cli is the command line of clusterctl.
//
// This package lists the commands, and applies to all of them the rules for help, aliases and the notations of flags. The
// commands are in one package for each subject, in which each file holds one noun and each struct one command. The package kit has
// what they share. They talk to clusterd only through cluster/client.
//
// Human-readable output may change between releases; exit statuses and -o json output may not. With JSON
// output, progress and warnings go to stderr.
package cli

import (
	"context"
	"os"

	"quorate/ui/cli/kit"
)

// Run executes one command line with the standard input and output of the process, and returns the exit status.
func Run(ctx context.Context, args []string) int {
	restoreTerminal := kit.PrepareTerminal()
	defer restoreTerminal()
	return execute(ctx, kit.NewApp(os.Stdin, os.Stdout, os.Stderr), args)
}

// execute runs one command line and returns the exit status.
func execute(ctx context.Context, a *kit.App, args []string) int {
	return a.Execute(ctx, rootCommand(a), args)
}
