package qemuimg

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"quorate/host/files/tempdir"
	"quorate/host/image"
)

// inspectTimeout is how long qemu-img may take to examine an image.
const inspectTimeout = 30 * time.Second

// maxInfo limits the output of qemu-img about an image, in bytes. This includes a list of the image's
// snapshots.
const maxInfo = 4 << 20

// imageName is the image's name for qemu-img.
const imageName = "image"

// options describe the image to qemu-img, so that it does not guess (qemu-img(1), "--image-opts").
func (s *Source) options() string {
	protocol := "file"
	if IsDevice(s.file) { // such as a logical volume on which another hypervisor has its image
		protocol = "host_device"
	}
	opts := "driver=" + s.driver
	if s.length == 0 {
		opts += ",file.driver=" + protocol + ",file.filename=/" + imageName
	} else { // an archive's files begin and end at multiples of 512 bytes, which QEMU asks for
		opts += fmt.Sprintf(",file.driver=raw,file.offset=%d,file.size=%d,file.file.driver=%s,file.file.filename=/%s",
			s.offset, (s.length+511)/512*512, protocol, imageName)
	}
	if s.driver == "vpc" {
		// Otherwise the size of some images would follow from their geometry, which truncates them
		// (QAPI, BlockdevOptionsGenericFormat; block/vpc.c, "force_size_calc").
		opts += ",force_size_calc=current_size"
	}
	return opts
}

// files are the image's files that are visible to qemu-img.
func (s *Source) files() []File {
	out := []File{{Name: imageName, File: s.file}}
	if s.tables != nil {
		out = []File{{Name: zerosName, zeros: maxZeros}}
	}
	for i, table := range s.tables {
		out = append(out, File{Name: tableName(i), Text: table})
	}
	for i, f := range s.parts {
		out = append(out, File{Name: partName(i), File: f})
	}
	return out
}

// imageInfo is the output of `qemu-img info --output=json` (ImageInfo of QAPI).
type imageInfo struct {
	Size     int64  `json:"virtual-size"`
	Backing  string `json:"backing-filename"`
	Specific struct {
		Data struct {
			DataFile string `json:"data-file"`
			Extents  []struct {
				Filename string `json:"filename"`
			} `json:"extents"`
		} `json:"data"`
	} `json:"format-specific"`
}

// inspect returns the size of an image's disk according to qemu-img, in bytes. It refuses an
// incomplete image, even if package image has not noticed that.
func (s *Source) inspect(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, inspectTimeout, fmt.Errorf("qemu-img could not read it within %v", inspectTimeout))
	defer cancel()
	said := Beginning{Most: maxInfo}
	run := Command{
		Args:  []string{"info", "--output=json", "--image-opts", s.options()},
		Files: s.files(), Said: &said,
	}
	if err := run.Run(ctx); err != nil {
		return 0, explainUnsupported(s.explain(err))
	}
	var info imageInfo
	if err := json.Unmarshal(said.Text, &info); err != nil {
		return 0, fmt.Errorf("the output of qemu-img cannot be parsed: %w", err)
	}
	var other strings.Builder
	other.WriteString(info.Specific.Data.DataFile)
	if s.tables == nil { // the tables name only one another
		other.WriteString(info.Backing)
	}
	for _, e := range info.Specific.Data.Extents {
		if e.Filename != "/"+imageName && s.tables == nil && !s.isArchive(e.Filename) {
			other.WriteString(e.Filename)
		}
	}
	if other.String() != "" {
		return 0, fmt.Errorf("%w: it needs another file, %q", image.ErrUnfit, other.String())
	}
	if info.Size <= 0 {
		return 0, fmt.Errorf("%w: its disk has no size", image.ErrUnfit)
	}
	return info.Size, nil
}

// isArchive reports whether qemu-img names the image in its archive like this.
func (s *Source) isArchive(name string) bool {
	var file struct {
		Driver string
		File   struct{ Filename string }
	}
	text, is := strings.CutPrefix(name, "json:")
	return is && s.length != 0 && json.Unmarshal([]byte(text), &file) == nil && file.Driver == "raw" && file.File.Filename == "/"+imageName
}

// checkIntact rejects a damaged image. For most formats, qemu-img treats missing data at the end as zeros,
// for example after an interrupted transfer.
func (s *Source) checkIntact(ctx context.Context, options string) error {
	err := s.explain(Command{
		Args:  []string{"check", "--image-opts", options},
		Files: s.files(), Said: io.Discard,
	}.Run(ctx))
	const failed, damaged, leaks, noChecks = 1, 2, 3, 63 // qemu-img(1), "check"
	var exit *exec.ExitError
	if !errors.As(err, &exit) {
		return err
	}
	switch exit.ExitCode() {
	case leaks, noChecks:
		return nil
	case failed, damaged:
		if c, ok := errors.AsType[*Error](err); ok { // the message is the same for each block
			c.Text, _, _ = strings.Cut(c.Text, "\n")
		}
		return fmt.Errorf("%w: it is damaged or incomplete: compare its size and checksum with the original (%w)", image.ErrUnfit, err)
	}
	return err
}

// Check rejects a damaged image. It reads the image's tables, but none of its data.
func (s *Source) Check(ctx context.Context) error {
	if s.chain != nil {
		_, err := s.chainData(ctx)
		return err
	}
	if s.driver == "raw" {
		return nil
	}
	if err := s.checkIntact(ctx, s.options()); err != nil {
		return err
	}
	for i := 1; i < len(s.tables); i++ { // qemu-img does not check the parents of an image
		if err := s.checkIntact(ctx, "driver=vmdk,file.driver=file,file.filename=/"+tableName(i)); err != nil {
			return err
		}
	}
	return nil
}

// convert writes the disk of an image to a file.
func (s *Source) convert(ctx context.Context, to *os.File, copied func(int64)) error {
	if err := s.Check(ctx); err != nil {
		return err
	}
	// If the disk went through the host's cache, making it durable would delay others.
	cache := "none"
	if direct, err := reopen(to, unix.O_RDWR|unix.O_DIRECT); err != nil {
		cache = "writeback" // the destination's file system does not support direct writes
	} else if err := direct.Close(); err != nil {
		return err
	}
	args := []string{"convert", "-p", "-t", cache, "-O", "raw"}
	if s.bandwidth > 0 {
		args = append(args, "-r", fmt.Sprint(s.bandwidth))
	}
	return s.explain(Command{
		Args:  append(args, "--image-opts", s.options(), "/disk"),
		Files: append(s.files(), File{Name: "disk", File: to, Writable: true}),
		Said:  &percent{size: s.size, copied: copied},
	}.Run(ctx))
}

// head returns the beginning of the image's disk.
func (s *Source) head(ctx context.Context) ([]byte, error) {
	size := min(s.size, image.HeadSize)
	if s.chain != nil {
		head, err := readHead(s.chain, size)
		if err != nil {
			return nil, fmt.Errorf("image %s: %w", s.name, unfitIfDamaged(err))
		}
		return head, nil
	}
	if s.driver == "raw" {
		return readHead(s.content(size), size)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, inspectTimeout, fmt.Errorf("qemu-img could not read it within %v", inspectTimeout))
	defer cancel()
	to, err := os.CreateTemp(tempdir.Usable(), "")
	if err != nil {
		return nil, err
	}
	defer os.Remove(to.Name()) //nolint:errcheck // a few kB in the directory for temporary files
	defer to.Close()
	err = Command{
		Args:  []string{"dd", "--image-opts", "-O", "raw", "bs=4096", fmt.Sprint("count=", size/4096), "if=" + s.options(), "of=/disk"},
		Files: append(s.files(), File{Name: "disk", File: to, Writable: true}), Said: io.Discard,
	}.Run(ctx)
	if err != nil {
		return nil, fmt.Errorf("image %s: %w", s.name, s.explain(err))
	}
	return readHead(to, size)
}

func readHead(f io.ReaderAt, size int64) ([]byte, error) {
	head := make([]byte, size)
	n, err := f.ReadAt(head, 0)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return head[:n], err
}

// percent reads qemu-img's progress, which it prints as "    (12.34/100%)" and a carriage return
// (qemu-img(1), "-p").
type percent struct {
	size   int64
	copied func(int64)
	line   []byte
	told   int64
}

// Write implements io.Writer.
func (p *percent) Write(b []byte) (int, error) {
	for _, c := range b {
		if c != '\r' && c != '\n' {
			if p.line = append(p.line, c); len(p.line) > 64 {
				p.line = p.line[:0]
			}
			continue
		}
		text, _, _ := bytes.Cut(bytes.Trim(p.line, " ("), []byte("/"))
		p.line = p.line[:0]
		if done, err := strconv.ParseFloat(string(text), 64); err == nil && done >= 0 && done <= 100 {
			now := int64(float64(p.size) * done / 100)
			p.copied(now - p.told)
			p.told = now
		}
	}
	return len(b), nil
}

// Progress returns a writer that parses the output of qemu-img -p, and calls done with the number of bytes
// completed, out of size.
func Progress(size int64, done func(int64)) io.Writer {
	var sum int64
	return &percent{size: size, copied: func(n int64) { sum += n; done(sum) }}
}
