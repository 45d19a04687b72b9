package share

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// maxLinks limits the links in a path, as the kernel does (path_resolution(7)).
const maxLinks = 40

// checkLinks rejects a path with a link that a user other than root created. Otherwise any user who can write
// to a parent share could get any directory of the server exported.
func checkLinks(path string) error {
	rest, at := strings.Split(strings.Trim(filepath.Clean(path), "/"), "/"), "/"
	for links := 0; len(rest) > 0; {
		next := filepath.Join(at, rest[0])
		rest = rest[1:]
		info, err := os.Lstat(next)
		if errors.Is(err, fs.ErrNotExist) {
			return nil // the directory will be created
		} else if err != nil {
			return err
		}
		if info.Mode()&fs.ModeSymlink == 0 {
			at = next
			continue
		}
		if info.Sys().(*syscall.Stat_t).Uid != 0 {
			return fmt.Errorf("%s contains the link %s, which root has not created: share the directory itself", path, next)
		}
		if links++; links > maxLinks {
			return fmt.Errorf("%s contains more than %d links", path, maxLinks)
		}
		to, err := os.Readlink(next)
		if err != nil {
			return err
		}
		if filepath.IsAbs(to) {
			at = "/"
		}
		rest = append(strings.FieldsFunc(to, func(r rune) bool { return r == '/' }), rest...)
	}
	return nil
}
