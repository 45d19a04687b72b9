package vms

import (
	"context"
	"os"
	"path/filepath"

	"quorate/cluster/client"
	"quorate/host/mounts/sshdir"
	"quorate/ui/cli/kit"
)

// requestFrom imports files of the directory that --from names.
func (c *cmdVMImport) requestFrom(ctx context.Context, cl *client.Client, args []string) error {
	if err := sshdir.CheckURL(c.from); err != nil {
		return kit.UsageError("--from %v", err)
	}
	if c.app.ClusterName != "" || os.Geteuid() != 0 {
		return kit.UsageError("--from reads files with ssh on a node: run this command there as root, without --cluster")
	}
	remote, err := sshdir.Mount(ctx, c.from, c.app.Err)
	if err != nil {
		return err
	}
	defer remote.Close()
	c.shown = remote.WithURL
	if c.req.Start != nil || c.rehearse {
		c.req.Remote, c.req.RemoteMount = c.from, remote.Path
	}
	for i, file := range args {
		if !filepath.IsAbs(file) {
			if !filepath.IsLocal(file) {
				return kit.UsageError("%s is not in the directory that --from names", file)
			}
			args[i] = filepath.Join(remote.Path, file)
		}
	}
	return kit.RewordError(c.request(ctx, cl, args), remote.WithURL)
}
