package boot

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
)

// GRUB 2.12 saves variables only in a file, so their partition has a FAT with one file. Like GRUB, this package overwrites the file's
// sector in place, which a power cut does not tear. The format is that of GRUB's grub-core/lib/envblk.c.
const (
	environmentSignature = "# GRUB Environment Block\n"
	environmentSize      = 512
)

func environmentBlock(lines string) []byte {
	text := environmentSignature + lines
	return []byte(text + strings.Repeat("#", environmentSize-len(text)))
}

// createVariables needs a partition of zeros, so that writeVariables finds no earlier file.
func (s System) createVariables(ctx context.Context, d drive) error {
	if err := s.run(ctx, command{"mkfs.vfat", d.partitions[grubVariables]}); err != nil {
		return err
	}
	const dir = runDir + "/variables"
	return s.whileMounted(ctx, dir, command{"--types=vfat", d.partitions[grubVariables]}, func() error {
		return s.createFile(dir+"/grubenv", string(environmentBlock("")))
	})
}

func (s System) writeVariables(d drive, block []byte) (changed bool, err error) {
	path := s.Root + d.partitions[grubVariables]
	present, err := os.ReadFile(path)
	if err != nil {
		return false, err
	}
	offset := bytes.Index(present, []byte(environmentSignature))
	if offset < 0 {
		return false, fmt.Errorf("%s has lost the variables of GRUB: drop the disk, and add it again", path)
	}
	if bytes.HasPrefix(present[offset:], block) {
		return false, nil
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return false, err
	}
	return true, errors.Join(s.writeThrough(f, block, int64(offset)), f.Close())
}
