package qemuimg

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"quorate/host/files/beneath"
	"quorate/host/image"
	"quorate/host/image/vhd"
)

// Sectors are the sizes of a disk's sectors, in bytes.
type Sectors struct{ Logical, Physical int }

// defaultSectors are those of the formats that do not state any.
var defaultSectors = Sectors{512, 512}

// Sectors returns the sector sizes of the disk.
func (s *Source) Sectors() Sectors {
	if s.chain == nil {
		return defaultSectors
	}
	return Sectors{s.chain[0].LogicalSector, max(s.chain[0].LogicalSector, s.chain[0].PhysicalSector)}
}

// openChain opens a VHDX or a differencing VHD, with its parents. Any other image stays as it is. QEMU could read a plain VHDX, but
// does not report its holes, so that a copy would take time by the size of the disk.
func (s *Source) openChain(i Image) error {
	content := s.content(s.imageSize)
	kind, err := image.Of(content, s.imageSize)
	if err != nil || kind != "vhdx" && kind != "vhd" {
		return err
	}
	f, err := vhd.Open(content, s.imageSize)
	switch {
	case kind == "vhd" && (err != nil || !f.HasParent()):
		return nil
	case err != nil:
		return unfitIfDamaged(err)
	case f.HasParent() && i.Beside == nil && i.Parents == nil:
		return nil // image.DiskDriver refuses it
	}
	s.driver = string(kind)
	for s.chain = (vhd.Chain{f}); f.HasParent(); s.chain = append(s.chain, f) {
		if len(s.chain) >= vhd.MaxChain {
			return fmt.Errorf("%w: it has more than %d checkpoints, or they form a loop", image.ErrUnfit, vhd.MaxChain-1)
		}
		if f, err = s.openParentOf(f, i); err != nil {
			return err
		}
	}
	return nil
}

// openParentOf opens the next file of the chain.
func (s *Source) openParentOf(child *vhd.File, i Image) (_ *vhd.File, err error) {
	name := child.ParentName()
	var file *os.File
	switch {
	case len(s.parts) < len(i.Parents):
		file, err = reopen(i.Parents[len(s.parts)], os.O_RDONLY)
	case i.Beside != nil:
		file, err = openPart(image.Part{Name: name}, i.Beside)
	default:
		err = fmt.Errorf("%w: its parent %q is missing", image.ErrUnfit, name)
	}
	if err != nil {
		return nil, err
	}
	s.parts = append(s.parts, file)
	size, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, err
	}
	parent, err := vhd.Open(file, size)
	if err != nil {
		return nil, fmt.Errorf("its parent %q: %w", name, unfitIfDamaged(err))
	}
	if !parent.IsParentOf(child) {
		return nil, fmt.Errorf("%w: its parent %q is another disk, or was changed after the checkpoint: copy the right file",
			image.ErrUnfit, name)
	}
	return parent, nil
}

func unfitIfDamaged(err error) error {
	if errors.Is(err, vhd.ErrDamaged) || errors.Is(err, vhd.ErrOtherFormat) {
		return fmt.Errorf("%w: %w", image.ErrUnfit, err)
	}
	return err
}

// chainData checks the files of the chain, and returns the ranges of the disk that may have data.
func (s *Source) chainData(ctx context.Context) (data []vhd.Extent, err error) {
	for n, f := range s.chain {
		if data, err = f.AddData(ctx, data, s.chain[0].Size); err != nil && n > 0 {
			path, _ := beneath.RealPath(s.parts[n-1])
			err = fmt.Errorf("its parent %q: %w", filepath.Base(path), err)
		}
		if err != nil {
			return nil, unfitIfDamaged(err)
		}
	}
	return data, nil
}
