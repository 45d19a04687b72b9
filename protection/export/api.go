// Package export shows the disks of a point to other programs, for reading only.
package export

import (
	"context"
	"errors"
	"net"

	"quorate/protection"
)

var errNotYet = errors.New("export: not written yet")

// ServeNBD serves images until ctx ends.
func ServeNBD(ctx context.Context, l net.Listener, images []protection.Image) error { return errNotYet }

// Mount shows each image as the file NAME.raw in an empty folder.
func Mount(folder string, images []protection.Image) (unmount func() error, err error) {
	return nil, errNotYet
}
