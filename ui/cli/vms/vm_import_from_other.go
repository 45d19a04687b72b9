//go:build !linux

package vms

import (
	"context"

	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// requestFrom would mount a file system, which only a node can do.
func (c *cmdVMImport) requestFrom(context.Context, *client.Client, []string) error {
	return kit.NeedsNodeError("vm import --from")
}
