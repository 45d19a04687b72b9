//go:build !linux

package cli

import (
	"context"

	"quorate/cluster/client"
)

// These commands mount file systems or read a backup target, which only a node can do.

func needsNode(command string) error {
	return &statusError{client.ExitRefused, "`clusterctl " + command + "` needs a node: run it there as root"}
}

func (a *app) showDisks(context.Context, *client.Client, *pointChoice, string) error {
	return needsNode("backup restore --files")
}

func (c *cmdBackupExport) run(context.Context, *client.Client, []string) error {
	return needsNode("backup export")
}

func (c *cmdVMImport) requestFrom(context.Context, *client.Client, []string) error {
	return needsNode("vm import --from")
}
