package settings

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"quorate/host/files/durable"
)

// file is the contents and permissions of a configuration file. The zero value is a file that does not exist.
type file struct {
	exists bool
	text   string
	mode   fs.FileMode
}

func readFile(path string) (file, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return file{}, nil
	}
	if err != nil {
		return file{}, err
	}
	text, err := os.ReadFile(path)
	return file{exists: true, text: string(text), mode: info.Mode().Perm()}, err
}

// change is a pending replacement or removal of a file. A nil change does nothing.
type change struct {
	path string
	want file
}

// planChange returns the change that transform makes to a file, or nil if the file stays the same.
func planChange(path string, transform func(current file) file) (*change, error) {
	current, err := readFile(path)
	if err != nil {
		return nil, err
	}
	want := transform(current)
	if want == current {
		return nil, nil
	}
	return &change{path: path, want: want}, nil
}

// planDropIn plans a file that belongs to Quorate entirely. Without lines, the file is removed.
func planDropIn(path string, lines []string, mode fs.FileMode) (*change, error) {
	return planChange(path, func(file) file {
		if len(lines) == 0 {
			return file{}
		}
		text := "# Quorate overwrites this file with the cluster's settings.\n" + strings.Join(lines, "\n") + "\n"
		return file{exists: true, text: text, mode: mode}
	})
}

func (c *change) commit() error {
	if c == nil {
		return nil
	}
	if !c.want.exists {
		if err := os.Remove(c.path); err != nil {
			return err
		}
		return durable.SyncDir(filepath.Dir(c.path))
	}
	// A rename would replace a symbolic link, rather than the file that the link points to.
	path, err := filepath.EvalSymlinks(c.path)
	if err == nil {
		return replaceFile(path, c.want)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(c.path), 0o755); err != nil {
		return err
	}
	return durable.Write(c.path, []byte(c.want.text), c.want.mode)
}

// replaceFile keeps the file's owner and its SELinux label. A new file would inherit the label of its directory.
func replaceFile(path string, want file) error {
	const labelAttribute = "security.selinux"
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	label := make([]byte, 1024)
	size, labelErr := unix.Getxattr(path, labelAttribute, label)
	if err := durable.WriteLike(path, []byte(want.text), infoWithMode{info, want.mode}); err != nil {
		return err
	}
	if labelErr == nil {
		// The services can also read a file with the inherited label, so a refusal must not prevent their restart.
		_ = unix.Setxattr(path, labelAttribute, label[:size], 0)
	}
	return nil
}

type infoWithMode struct {
	fs.FileInfo
	mode fs.FileMode
}

func (i infoWithMode) Mode() fs.FileMode { return i.mode }
