package main

import (
	"context"
	"fmt"
	"os"

	"quorate/host/network"
)

// runNetwork executes `clusterd network`. It reads no configuration, so that a mistake there cannot leave a server without its networks.
func runNetwork(args []string) int {
	server, ctx := &network.Server{}, context.Background()
	var err error
	switch {
	case len(args) == 1 && args[0] == "restore":
		err = server.Restore()
	case len(args) == 1 && args[0] == "release":
		err = server.Release(ctx)
	case len(args) == 1 && args[0] == "reset":
		err = server.Reset(ctx)
	case len(args) == 2 && args[0] == "undo":
		err = server.Undo(ctx, args[1])
	default:
		fmt.Fprintf(os.Stderr, "clusterd: network %q is unknown: use reset, release, restore, or undo TRIAL\n", args)
		return 2
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "clusterd:", err)
		return 1
	}
	return 0
}
