package hardware

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// path returns an absolute path below the server's root.
func (s Server) path(elements ...string) string {
	return s.Root + filepath.Join(elements...)
}

// readText returns the cleaned content of an attribute, or "" if it cannot be read.
func readText(elements ...string) string {
	content, _ := os.ReadFile(filepath.Join(elements...))
	return cleanText(string(content))
}

// readNumber returns a decimal or 0x-prefixed attribute, or 0 if it cannot be read. The kernel's -1 for "unknown" also yields 0.
func readNumber(elements ...string) int64 {
	number, err := strconv.ParseInt(readText(elements...), 0, 64)
	if err != nil {
		return 0
	}
	return max(number, 0)
}

// linkName returns the last element of a symbolic link's target, or "" if there is no such link.
func linkName(elements ...string) string {
	target, err := os.Readlink(filepath.Join(elements...))
	if err != nil {
		return ""
	}
	return filepath.Base(target)
}

func exists(elements ...string) bool {
	_, err := os.Stat(filepath.Join(elements...))
	return err == nil
}

// listNames returns the sorted names in a directory that have a prefix. A missing directory is empty: its driver is not loaded.
func listNames(dir, prefix string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var names []string
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), prefix) {
			names = append(names, entry.Name())
		}
	}
	return names, err
}
