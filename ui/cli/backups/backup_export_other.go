//go:build !linux

package backups

import (
	"context"

	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// These commands mount file systems or read a backup target, which only a node can do.

func showDisks(context.Context, *kit.App, *client.Client, *pointChoice, string) error {
	return kit.NeedsNodeError("backup restore --files")
}

func (c *cmdBackupExport) run(context.Context, *client.Client, []string) error {
	return kit.NeedsNodeError("backup export")
}
