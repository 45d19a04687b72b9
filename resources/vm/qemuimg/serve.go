package qemuimg

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"syscall"
)

// Serve serves the image's disk by NBD, read-only, as the export with the empty name. listener is a listening socket. qemu-nbd is
// isolated like qemu-img. Serve returns when ctx is done or the last client has left.
func (s *Source) Serve(ctx context.Context, listener *os.File, clients int) error {
	if s.chain != nil {
		return s.serveChain(ctx, listener, clients)
	}
	return s.explain(Command{
		Args:  []string{"--read-only", fmt.Sprint("--shared=", clients), "--image-opts", s.options()},
		Files: s.files(), Said: io.Discard, listener: listener,
	}.Run(ctx))
}

// Stamp returns a text that changes with the size or the time of any of the image's files. A copy that keeps the times has the same
// one. The times are in whole seconds, which is all that SFTP has. Of a device it covers only the size.
func (s *Source) Stamp() (string, error) {
	sum := sha256.New()
	fmt.Fprintln(sum, s.driver, s.size)
	for _, f := range s.read() {
		info, err := f.Stat()
		if err != nil {
			return "", err
		}
		if info.Mode().IsRegular() {
			fmt.Fprintln(sum, info.Size(), info.ModTime().Unix())
		}
	}
	return fmt.Sprintf("%.12x", sum.Sum(nil)), nil
}

// Stored returns how much space the image takes, in bytes, but at most the size of its disk. That is about the disk's data, unless
// the image is compressed, or its file system does not report holes.
func (s *Source) Stored() (bytes int64) {
	if s.length != 0 {
		return min(s.length, s.size)
	}
	for _, info := range s.before {
		if !info.Mode().IsRegular() {
			return s.size
		}
		bytes += info.Sys().(*syscall.Stat_t).Blocks * 512 // stat(2)
	}
	return min(bytes, s.size)
}
