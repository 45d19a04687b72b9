package qemuimg

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"

	"quorate/host/files/beneath"
	"quorate/host/image"
)

// innerName matches what qemu-img calls the image and its parts: a list of options, a description in JSON, or a path in its own root.
var innerName = regexp.MustCompile(`'(?:driver=|json:)[^']*'|/(?:` + imageName + `|parent[0-9]+|part([0-9]+))\b`)

// explain rewrites an error of qemu-img, so that it names the user's files, and adds a remedy if the cause is known.
func (s *Source) explain(err error) error {
	var said *Error
	if !errors.As(err, &said) {
		return err
	}
	switch {
	case strings.Contains(said.Text, "Replaying journal not supported"): // check_se_sparse_volatile_header in block/vmdk.c
		return fmt.Errorf("%w: the journal of a snapshot has writes that were not applied, because it was copied while it was in use: "+
			"shut the VM down and copy its files again", image.ErrUnfit)
	case strings.Contains(said.Text, "Failed to get shared"): // raw_check_lock_bytes in block/file-posix.c
		return errBeingWritten
	case strings.Contains(said.Text, "No space left on device"): // strerror(3)
		said.err = errors.Join(said.err, syscall.ENOSPC)
	}
	said.Text = innerName.ReplaceAllStringFunc(said.Text, func(inner string) string {
		if i, err := strconv.Atoi(innerName.FindStringSubmatch(inner)[1]); err == nil && i < len(s.parts) {
			if path, err := beneath.RealPath(s.parts[i]); err == nil {
				return filepath.Base(path)
			}
		}
		return s.name
	})
	return err
}
