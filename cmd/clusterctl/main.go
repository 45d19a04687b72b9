// Command clusterctl is the administrator's tool: it validates servers, creates clusters from them, and shows
// and changes the state of a cluster.
//
// It talks to clusterd only through cluster/client. Each file holds one noun, and each struct one command.
// Human-readable output may change between releases; exit statuses and -o json output may not. With JSON
// output, progress and warnings go to stderr.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	restoreTerminal := prepareTerminal()
	status := newApp(os.Stdin, os.Stdout, os.Stderr).execute(ctx, os.Args[1:])
	restoreTerminal()
	stop()
	os.Exit(status)
}
