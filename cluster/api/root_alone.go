package api

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"connectrpc.com/connect"

	"quorate/cluster/member"
	"quorate/internal/trash"
)

// ownEntries are what a directory has by itself.
var ownEntries = []string{"lost+found", ".snapshot", ".quorate", trash.Dir}

// emptyDirectory refuses a directory with files in it: as a volume it would show them to machines.
func (h *API) emptyDirectory(dir string) error {
	if _, err := h.SharedKind(dir); err != nil {
		return connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf("%s cannot be a volume: %w", dir, err))
	}
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // as who asks next says
	} else if err != nil {
		return err
	}
	if slices.ContainsFunc(entries, func(e os.DirEntry) bool { return !slices.Contains(ownEntries, e.Name()) }) {
		return member.RootAlone("%s has files, which machines could read once it is a volume", filepath.Clean(dir))
	}
	return nil
}
