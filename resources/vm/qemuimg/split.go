package qemuimg

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"quorate/internal/image"
)

// partName is the name of a part for qemu-img.
func partName(i int) string { return fmt.Sprintf("part%d", i) }

// join opens the parts of a disk that VMware has split into several files. Any other image stays as
// it is.
func (s *Source) join(size int64, beside func(name string) (*os.File, error)) error {
	parts, err := image.Split(s.content(size), size)
	if err != nil || len(parts) == 0 {
		return err
	}
	s.parts = make([]*os.File, len(parts))
	for i, p := range parts {
		if p.Name == "" {
			continue // zeros, which have no file
		}
		if s.parts[i], err = openPart(p, beside); err != nil {
			return err
		}
	}
	s.table = image.Joined(parts, func(i int) string { return "/" + partName(i) })
	return nil
}

func openPart(p image.Part, beside func(name string) (*os.File, error)) (*os.File, error) {
	named, err := beside(p.Name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: its data is in %q, which is not in the same directory: copy all files of the disk there",
			image.ErrUnfit, p.Name)
	} else if err != nil {
		return nil, err
	}
	defer named.Close()
	f, err := reopen(named, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	if info, err := f.Stat(); err != nil || info.Size() < p.Least {
		return nil, errors.Join(fmt.Errorf("%w: %s is incomplete: it should have %d bytes. Transfer it again", image.ErrUnfit, p.Name, p.Least),
			err, f.Close())
	}
	return f, nil
}
