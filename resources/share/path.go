package share

import (
	"fmt"
	"os"

	"quorate/host/files/beneath"
	"quorate/host/mounts/mounttable"
)

func makeDir(path string) (*os.File, error) { return beneath.MakeDir(path, 0o755) }

// resolve returns the share's directory without links. It follows only root's own links. Otherwise any user who can
// write to the disk or to a parent share could get any directory of the server exported.
func (s Share) resolve(open func(path string) (*os.File, error)) (string, error) {
	if s.Disk != "" {
		table, err := mounttable.Read()
		if err != nil {
			return "", err
		}
		disk, err := realDir(s.Disk, beneath.Dir)
		if err != nil {
			return "", fmt.Errorf("the disk of %s is not mounted: %w", s.Path, err)
		}
		if mount, _ := mounttable.Containing(table, disk); mount.Point != disk {
			return "", fmt.Errorf("the disk of %s is not mounted at %s: let the share need that disk in any case, with --needs", s.Path, s.Disk)
		}
	}
	path, err := realDir(s.Path, open)
	if err != nil {
		return "", fmt.Errorf("%s cannot be shared: %w", s.Path, err)
	}
	return path, nil
}

func realDir(path string, open func(path string) (*os.File, error)) (string, error) {
	dir, err := open(path)
	if err != nil {
		return "", err
	}
	defer dir.Close()
	return beneath.RealPath(dir)
}

// checkExported refuses exports of another directory than path.
func checkExported(have []export, path string) error {
	for _, e := range have {
		if e.path != path {
			return fmt.Errorf("the NFS server exports %s instead of %s: a link has taken the place of a directory", e.path, path)
		}
	}
	return nil
}
