package qemuimg

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"quorate/host/files/sparse"
	"quorate/host/image"
)

// Packed is an image that an appliance has compressed, split into chunks, or both (File_Type in the OVF schema, DSP8023).
type Packed struct {
	// Chunks are the pieces of the file, in order.
	Chunks []*io.SectionReader
	// Gzip is set if the file is compressed.
	Gzip bool
	// Capacity is the size of the disk according to the appliance in bytes, or 0.
	Capacity int64
}

// open returns the unpacked image. progress is called with the bytes that were read of the chunks, and may be nil.
func (p *Packed) open(progress func(done, total int64)) (io.Reader, error) {
	counted := &countingReader{progress: progress}
	var chunks []io.Reader
	for _, c := range p.Chunks {
		chunks, counted.total = append(chunks, io.NewSectionReader(c, 0, c.Size())), counted.total+c.Size()
	}
	counted.Reader = io.MultiReader(chunks...)
	if p.Gzip {
		return gzip.NewReader(counted)
	}
	return counted, nil
}

type countingReader struct {
	io.Reader
	done, total int64
	progress    func(done, total int64)
}

// Read implements io.Reader.
func (c *countingReader) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	c.done += int64(n)
	if c.progress != nil {
		c.progress(c.done, c.total)
	}
	return n, err
}

func (i Image) damaged(err error) error {
	return fmt.Errorf("%w: %s cannot be unpacked, so it is damaged or incomplete: transfer it again (%w)", image.ErrUnfit, i.Name, err)
}

// fill reads until buf is full or the data ends. Unlike io.ReadFull, it tells the end from a truncated gzip stream.
func fill(from io.Reader, buf []byte) (n int, err error) {
	for n < len(buf) && err == nil {
		var more int
		more, err = from.Read(buf[n:])
		n += more
	}
	return n, err
}

// preview returns the size of a packed image's disk, and its start if that is known without unpacking all of it.
func (i Image) preview() (size int64, head []byte, err error) {
	from, err := i.Packed.open(nil)
	if err != nil {
		return 0, nil, i.damaged(err)
	}
	start := make([]byte, image.PreviewSize)
	n, err := fill(from, start)
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, nil, i.damaged(err)
	}
	size, head = image.Preview(start[:n])
	if size = cmp.Or(size, i.Packed.Capacity); size <= 0 {
		return 0, nil, fmt.Errorf("%w: the appliance does not state the capacity of %s: unpack the file, and name it too", image.ErrUnfit, i.Name)
	}
	return DiskSize(size), head, nil
}

// measurePacked is Measure for a packed image. A raw disk in gzip may be smaller than the appliance states. It is read to find that
// out, unless the end of the file confirms the size (ISIZE in RFC 1952, 2.3.1).
func (i Image) measurePacked(ctx context.Context) (int64, error) {
	stated, _, err := i.preview()
	if err != nil || !i.Packed.Gzip {
		return stated, err
	}
	last := i.Packed.Chunks[len(i.Packed.Chunks)-1]
	buf := make([]byte, copyBuffer)
	if n, _ := last.ReadAt(buf[:4], last.Size()-4); n == 4 && binary.LittleEndian.Uint32(buf) == uint32(stated) {
		return stated, nil
	}
	from, err := i.Packed.open(nil)
	var size int64
	for err == nil && size < stated && ctx.Err() == nil {
		var n int
		n, err = fill(from, buf)
		if kind, _ := image.Of(bytes.NewReader(buf[:n]), int64(n)); size == 0 && kind != image.Raw {
			return stated, nil
		}
		size += int64(n)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, i.damaged(err)
	}
	return min(stated, DiskSize(size)), ctx.Err()
}

// Unpack writes a packed image to an empty file, and returns that file as an image. progress may be nil.
func (i Image) Unpack(ctx context.Context, to *os.File, progress func(done, total int64)) (Image, error) {
	size, _, err := i.preview()
	if err != nil {
		return Image{}, err
	}
	limiter := newLimiter(i.Bandwidth)
	var paced int64
	from, err := i.Packed.open(func(done, total int64) {
		_ = limiter.WaitN(ctx, int(done-paced)) // the loop below notices the end of ctx
		paced = done
		if progress != nil {
			progress(done, total)
		}
	})
	if err != nil {
		return Image{}, i.damaged(err)
	}
	most := size + size/4 + 64<<20 // a format adds its tables to the disk
	buf, at := make([]byte, copyBuffer), int64(0)
	for ended := false; !ended; {
		n, err := fill(from, buf)
		if ended = errors.Is(err, io.EOF); err != nil && !ended {
			return Image{}, i.damaged(err)
		}
		if at+int64(n) > most {
			return Image{}, fmt.Errorf("%w: %s unpacks to much more than the %d bytes of its disk: unpack the file yourself, and name it too",
				image.ErrUnfit, i.Name, size)
		}
		if err := cmp.Or(ctx.Err(), sparse.WriteAt(to, buf[:n], at)); err != nil {
			return Image{}, fmt.Errorf("unpack %s: %w", i.Name, err)
		}
		at += int64(n)
	}
	// qemu-img opens the file again, and may bypass the cache.
	if err := errors.Join(to.Truncate(at), to.Sync()); err != nil {
		return Image{}, fmt.Errorf("unpack %s: %w", i.Name, err)
	}
	// A raw disk has no header by which a missing last chunk would be noticed, but gzip has a checksum.
	if kind, err := image.Of(to, at); err == nil && kind == image.Raw && !i.Packed.Gzip && DiskSize(at) < size {
		return Image{}, i.damaged(fmt.Errorf("it has %d bytes instead of %d", at, size))
	}
	return Image{Name: i.Name, File: to}, nil
}
