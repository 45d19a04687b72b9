package storage

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"connectrpc.com/connect"

	"quorate/host/files/beneath"
	"quorate/host/files/trash"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
)

// ownEntries are the entries that an otherwise empty directory may contain.
var ownEntries = []string{"lost+found", ".snapshot", ".quorate", trash.Dir}

// emptyDirectory refuses a directory that contains files, because as a volume it would expose them to VMs.
func emptyDirectory(server *agent.Server, dir string) error {
	if _, err := server.SharedKind(dir); err != nil {
		return rpcerr.Refused(catalog.DirectoryUnfitForVolume.Err(dir, err))
	}
	var entries []os.DirEntry
	err := beneath.In(dir, ".", 0, func(pinned string) (err error) {
		entries, err = os.ReadDir(pinned)
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil // the next check reports the missing directory
	} else if err != nil {
		return err
	}
	if slices.ContainsFunc(entries, func(e os.DirEntry) bool { return !slices.Contains(ownEntries, e.Name()) }) {
		return connect.NewError(connect.CodePermissionDenied, catalog.DirectoryHasFiles.Err(filepath.Clean(dir)))
	}
	return nil
}
