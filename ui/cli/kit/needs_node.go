//go:build !linux

package kit

import "quorate/cluster/client"

// NeedsNodeError refuses a command that only a node can run. The command is given without "clusterctl".
func NeedsNodeError(command string) error {
	return NewStatusError(client.ExitRefused, "`clusterctl "+command+"` needs a node: run it there as root")
}
