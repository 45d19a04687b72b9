package guestfs

import (
	"cmp"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
	"unicode/utf8"

	"github.com/diskfs/go-diskfs/backend"
	"github.com/diskfs/go-diskfs/filesystem"
	"github.com/diskfs/go-diskfs/filesystem/ext4"
	"github.com/diskfs/go-diskfs/filesystem/fat12"
	"github.com/diskfs/go-diskfs/filesystem/fat16"
	"github.com/diskfs/go-diskfs/filesystem/fat32"
)

// storage is a drive as go-diskfs takes it.
type storage struct{ *io.SectionReader }

func (storage) Stat() (fs.FileInfo, error)              { return nil, backend.ErrNotSuitable }
func (storage) Sys() (*os.File, error)                  { return nil, backend.ErrNotSuitable }
func (storage) Writable() (backend.WritableFile, error) { return nil, backend.ErrIncorrectOpenMode }
func (storage) Close() error                            { return nil }
func (storage) Path() string                            { return "" }

// folderOf returns a folder of a file system of go-diskfs.
func folderOf(system filesystem.FileSystem, folder string) file {
	return file{IsFolder: true, children: func() (all []item, err error) {
		entries, err := system.ReadDir(folder)
		for _, e := range entries {
			all = append(all, item{e.Name(), e.IsDir(), func() (file, error) { return fileOf(system, path.Join(folder, e.Name()), e) }})
		}
		return all, err
	}}
}

func fileOf(system filesystem.FileSystem, name string, e fs.DirEntry) (f file, err error) {
	info, err := e.Info()
	if err != nil {
		return f, err
	}
	// On FAT, the library replaces the characters of DOS's code pages and surrogate pairs, so that different names become equal.
	isGarbled := system.Type() != filesystem.TypeExt4 && strings.ContainsRune(name, utf8.RuneError)
	switch {
	case !fs.ValidPath(name) || strings.Contains(name, `\`) || strings.Contains(e.Name(), "/") || isGarbled: // it would open another file
		f = file{IsFolder: e.IsDir(), Obstacle: "unusable name"}
	case e.IsDir():
		f = folderOf(system, name)
	case info.Mode()&fs.ModeSymlink != 0:
		f.Obstacle = link
	case !info.Mode().IsRegular():
		f.Obstacle = "special file"
	default:
		f = file{Size: info.Size(), open: func() (io.Reader, error) { return system.OpenFile(name, os.O_RDONLY) }}
	}
	f.Modified = info.ModTime()
	return f, nil
}

// openFAT tells the three kinds apart as Microsoft's specification does ("Determination of FAT type").
func openFAT(drive *io.SectionReader) (_ file, err error) {
	const mostOfFAT12, entrySize = 4084, 32
	boot := bytesAt(drive, 0, 512)
	word := func(at int) int64 { return int64(le.Uint16(boot[at:])) }
	sector, sectors := word(11), cmp.Or(word(19), int64(le.Uint32(boot[32:])))
	clusters := (sectors - word(14) - int64(boot[16])*word(22) - (word(17)*entrySize+sector-1)/sector) / int64(boot[13])
	var system filesystem.FileSystem
	switch {
	case sectors*sector > drive.Size():
		err = errFormat
	case word(22) == 0:
		system, err = fat32.Read(storage{drive}, drive.Size(), 0, sector)
	case clusters > mostOfFAT12:
		system, err = fat16.Read(storage{drive}, drive.Size(), 0, sector)
	default:
		system, err = fat12.Read(storage{drive}, drive.Size(), 0, sector)
	}
	return folderOf(system, "."), err
}

// Features of ext4 (Linux, Documentation/filesystems/ext4/super.rst).
const (
	needsRecovery, hasExtents, is64Bit = 0x4, 0x40, 0x80
	// readableFeatures are those three, filetype, mmp, flex_bg, ea_inode, csum_seed, largedir and casefold.
	readableFeatures = needsRecovery | hasExtents | is64Bit | 0x2 | 0x100 | 0x200 | 0x400 | 0x2000 | 0x4000 | 0x20000
	// These are among the features that only writers must know.
	groupSums, bigalloc, metadataSums = 0x10, 0x200, 0x400
)

func openExt4(drive *io.SectionReader) (file, error) {
	const smallInode = 128
	super := bytesAt(drive, 1024, 1024)
	features, blockSize, blocks := le.Uint32(super[0x60:]), int64(1024)<<min(le.Uint32(super[0x18:]), 6), int64(le.Uint32(super[4:]))
	if features&is64Bit != 0 {
		blocks |= int64(le.Uint16(super[0x150:])) << 32
	}
	switch {
	case features&hasExtents == 0:
		return file{Obstacle: "ext2 or ext3"}, nil
	case features&^readableFeatures != 0 || le.Uint32(super[0x64:])&bigalloc != 0:
		return file{Obstacle: "ext4 with meta_bg, inline_data, encrypt or bigalloc"}, nil
	case le.Uint16(super[0x58:]) == smallInode: // go-diskfs reads none; mke2fs chose them below 512 MiB until 1.46.4
		return file{Obstacle: "ext4 with inodes of 128 bytes"}, nil
	case blocks > drive.Size()/blockSize: // as on the first disk of a RAID 0
		return file{}, errFormat
	case features&needsRecovery != 0:
		replayed, err := replayJournal(drive, super, blockSize)
		if err != nil {
			return file{Obstacle: "ext4 with a journal that cannot be replayed"}, nil //nolint:nilerr // it is the obstacle
		}
		drive = io.NewSectionReader(replayed, 0, drive.Size())
	}
	if le.Uint32(super[0x64:])&metadataSums == 0 {
		drive = io.NewSectionReader(withoutSums{drive}, 0, drive.Size())
	}
	system, err := ext4.Read(storage{drive}, drive.Size(), 0, 0)
	return folderOf(system, "."), err
}

// withoutSums lets go-diskfs read the ext4 of older systems. It demands a type of checksums even if there are none
// (superblockFromBytes).
type withoutSums struct{ io.ReaderAt }

// ReadAt implements io.ReaderAt.
func (d withoutSums) ReadAt(b []byte, offset int64) (int, error) {
	n, err := d.ReaderAt.ReadAt(b, offset)
	if isSuperblock := offset == 1024 && n == 1024; isSuperblock {
		b[0x175], b[0x64] = 1, b[0x64]&^groupSums
	}
	return n, err
}
