package qemuimg

import (
	"os"
	"slices"
	"syscall"

	"quorate/host/files/beneath"
	"quorate/host/image/vhd"
)

// Summary is what the files of an image show, as far as they are found. Open reports what is missing or damaged.
type Summary struct {
	// InUse is set if a program holds a lock on one of the files that it needs for writing.
	InUse   bool
	Sectors Sectors
	// Bytes is the space that the files take.
	Bytes int64
}

// Summarize reads the headers of the image's files. It runs no program.
func (i Image) Summarize() Summary {
	summary := Summary{Sectors: defaultSectors}
	if i.Packed != nil {
		for _, chunk := range i.Packed.Chunks {
			summary.Bytes += chunk.Size()
		}
	}
	if i.File == nil || i.Packed != nil {
		return summary
	}
	s, err := i.openFiles()
	isLocked := IsSharingViolation(err)
	defer s.Close()
	summary = s.summary()
	summary.InUse = summary.InUse || isLocked
	if i.Size != 0 || IsDevice(i.File) {
		summary.Bytes = s.imageSize
	}
	return summary
}

// SummarizeChain is Summarize for a disk of Hyper-V whose File has these headers, and whose Parents are complete. It reads nothing.
func (i Image) SummarizeChain(headers *vhd.File) Summary {
	return (&Source{file: i.File, parts: i.Parents, chain: vhd.Chain{headers}}).summary()
}

func (s *Source) summary() Summary {
	return Summary{InUse: slices.ContainsFunc(s.read(), hasWriteLock), Sectors: s.Sectors(), Bytes: spaceOf(s.read())}
}

// spaceOf counts a file once, even if it has several parts of a disk.
func spaceOf(files []*os.File) (bytes int64) {
	seen := map[string]bool{}
	for _, f := range files {
		path, _ := beneath.RealPath(f)
		if info, err := f.Stat(); err == nil && !seen[path] {
			bytes += info.Sys().(*syscall.Stat_t).Blocks * 512 // stat(2)
		}
		seen[path] = true
	}
	return bytes
}
