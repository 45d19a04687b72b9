package vm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v4"

	"quorate/host/files/beneath"
	"quorate/host/files/sparse"
)

// relocateDisks gives each annexed disk a path of its own in the clone's settings: in a new annex, or in the clone's directory.
func (c Clone) relocateDisks(old Settings, fields *yaml.Node) error {
	clone := Place{Folder: c.To}
	var items []*yaml.Node
	for i := 0; i+1 < len(fields.Content); i += 2 {
		if fields.Content[i].Value == "disks" {
			items = fields.Content[i+1].Content
		}
	}
	for i, d := range old.Disks {
		if !IsAnnexed(c.From, d.Path) {
			continue
		}
		if below, _ := layers(allowedFiles{}, c.From, d); len(below) > 0 {
			return fmt.Errorf("%s is based on %s: make it independent with `qemu-img rebase -b \"\"` first", d.Path, below[0].path)
		}
		if len(items) != len(old.Disks) || items[i].Kind != yaml.MappingNode {
			return fmt.Errorf("the settings of %s name %s by a YAML alias or merge key: write the disk out", old.Name, d.Path)
		}
		annex, name := clone.relocated(d.Path, c.Keeps), filepath.Base(d.Path)
		for c.nameTaken(clone, annex, name) {
			name = "_" + name
		}
		d.Path = filepath.Join(annex, name)
		clone.Disks = append(clone.Disks, d)
		setField(items[i], "path", d.Path)
		last := len(items[i].Content) - 2
		items[i].Content = slices.Concat(items[i].Content[last:], items[i].Content[:last]) // the path comes first
	}
	return nil
}

// nameTaken reports whether the clone has another file with this name in an annex or, if that is empty, in its directory.
func (c Clone) nameTaken(clone Place, annex, name string) bool {
	if _, err := os.Lstat(filepath.Join(c.From, name)); err == nil && annex == "" {
		return true
	}
	return slices.ContainsFunc(clone.Disks, func(d Disk) bool { return d.Path == filepath.Join(annex, name) })
}

// annexedTargets returns the file to write for each annexed disk of the source. tmp is the clone's directory until it is complete.
func (c Clone) annexedTargets(old, s Settings, tmp string, annexes newAnnexes) (targets map[string]string, err error) {
	targets = map[string]string{}
	for i, d := range old.Disks {
		switch path := s.Disks[i].Path; {
		case !IsAnnexed(c.From, d.Path):
		case filepath.IsAbs(path):
			if targets[d.Path], err = annexes.fileFor(path); err != nil {
				return nil, err
			}
		default:
			targets[d.Path] = filepath.Join(tmp, path)
		}
	}
	return targets, nil
}

// copyAnnexed writes the annexed disks to their targets.
func (c Clone) copyAnnexed(ctx context.Context, targets map[string]string, copied func(int64)) error {
	switch {
	case len(targets) == 0:
	case c.Flatten != nil && c.FlattenAnnexed == nil:
		return errors.New("vm: the checkpoints of a disk on another volume need Clone.FlattenAnnexed")
	case c.Flatten != nil:
		return c.FlattenAnnexed(ctx, targets, c.Copied)
	}
	for from, to := range targets {
		if err := c.copyAnnexedFile(ctx, from, to, copied); err != nil {
			return err
		}
	}
	return nil
}

func (c Clone) copyAnnexedFile(ctx context.Context, from, to string, copied func(int64)) error {
	src, err := OpenAnnexed(c.From, from, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer src.Close()
	dst, err := beneath.File(to, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o640)
	if err != nil {
		return err
	}
	if err := errors.Join(sparse.Copy{From: src, Progress: copied}.To(ctx, dst), dst.Close()); err != nil {
		return fmt.Errorf("vm: copy %s: %w", from, err)
	}
	return nil
}
