package qemuimg

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"quorate/host/image"
)

// Limits of a VMware disk with snapshots. VMware supports chains of 32, but allows longer ones.
const (
	maxSnapshots = 255
	maxParts     = 8 * image.MostParts
)

// zerosName is a sparse file that stands for the parts that have only zeros. It is larger than any disk.
const (
	zerosName = "zeros"
	maxZeros  = 64 << 40
)

// partName and tableName are the names for qemu-img of a part and of the descriptor of a snapshot.
func partName(i int) string { return fmt.Sprintf("part%d", i) }

func tableName(i int) string {
	if i == 0 {
		return imageName
	}
	return fmt.Sprintf("parent%d", i)
}

// join opens the parts of a disk that VMware has split into several files, and those of its parents if it is a snapshot. Any other
// image stays as it is.
func (s *Source) join(size int64, beside func(name string) (*os.File, error)) error {
	d, err := image.ReadVMDK(s.content(size), size)
	if err != nil || d == nil || len(d.Parts) == 0 || d.Embedded && d.Parent == "" {
		return err
	}
	for file := s.file; ; {
		if err := s.addLayer(d, file, beside); err != nil || d.Parent == "" {
			return err
		}
		if len(s.tables) > maxSnapshots || len(s.parts) > maxParts {
			return fmt.Errorf("%w: it has more than %d snapshots or %d files: delete the snapshots in VMware",
				image.ErrUnfit, maxSnapshots, maxParts)
		}
		if d, file, err = s.openParent(d, beside); err != nil {
			return err
		}
	}
}

// addLayer opens the parts of one snapshot, whose descriptor d is in file.
func (s *Source) addLayer(d *image.VMDK, file *os.File, beside func(name string) (*os.File, error)) error {
	paths := make([]string, len(d.Parts))
	for i, p := range d.Parts {
		var f *os.File
		var err error
		switch {
		case d.Embedded:
			f, err = reopen(file, os.O_RDONLY)
		case p.Name == "":
			paths[i] = "/" + zerosName
			continue
		default:
			f, err = openPart(p, beside)
		}
		if err != nil {
			return err
		}
		paths[i], s.parts = "/"+partName(len(s.parts)), append(s.parts, f)
	}
	parent := ""
	if d.Parent != "" {
		parent = "/" + tableName(len(s.tables)+1)
	}
	s.tables = append(s.tables, image.Joined(d.Parts, func(i int) string { return paths[i] }, parent))
	return nil
}

// openParent opens the disk of which d is a snapshot. A linked clone names it by a path on the former host.
func (s *Source) openParent(d *image.VMDK, beside func(name string) (*os.File, error)) (*image.VMDK, *os.File, error) {
	name := d.Parent[strings.LastIndexAny(d.Parent, `/\`)+1:]
	f, err := openPart(image.Part{Name: name}, beside)
	if err != nil {
		return nil, nil, fmt.Errorf("it is a snapshot of %q: %w", d.Parent, err)
	}
	s.parts = append(s.parts, f)
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, nil, err
	}
	parent, err := image.ReadVMDK(f, size)
	if err != nil {
		return nil, nil, fmt.Errorf("its parent %s: %w", name, err)
	}
	if parent == nil || len(parent.Parts) == 0 || !parent.IsParentOf(d) {
		return nil, nil, fmt.Errorf("%w: it is a snapshot of %q, but the file %s in its directory is another disk, or was changed after the "+
			"snapshot: copy the right file, or export the VM as an OVA file and import that", image.ErrUnfit, d.Parent, name)
	}
	return parent, f, nil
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
