package image

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"unicode"

	"quorate/internal/shell"
)

// ErrUnfit means that a file cannot be used as a disk or as an ISO image. The error text says what to do
// instead.
var ErrUnfit = errors.New("the file cannot be used for this purpose")

// unfit is an error that matches ErrUnfit and has its own message.
type unfit string

func (e unfit) Error() string        { return string(e) }
func (e unfit) Is(target error) bool { return target == ErrUnfit }

func refuse(format string, a ...any) error { return unfit(fmt.Sprintf(format, a...)) }

// DiskDriver returns the QEMU driver that reads a file as a disk. name is the file name to use in messages.
// The error is ErrUnfit if the file cannot be used as a disk.
func DiskDriver(f io.ReaderAt, size int64, name string) (string, error) {
	s, err := signatureOf(f, size)
	switch {
	case err != nil:
		return "", err
	case s.kind == Empty:
		return "", refuse("%s is empty", name)
	case s.kind == ISO:
		return "", refuse("%s is an installation medium (ISO) and not a disk: use it with --iso, and set the size of an empty disk with "+
			"--disk-size", name)
	case notDisks[s.kind] != "":
		return "", refuse("%s is %s", name, NotADisk(s.kind, name))
	case s.driver == "":
		return "", refuse("%s is compressed (%s): unpack it first with `%s`", name, s.kind, Unpack(f, size, s.kind, name))
	}
	if err := checkReadable(f, s.kind, name); err != nil {
		return "", err
	}
	needs, err := externalDependency(f, size, s.kind)
	if err != nil {
		return "", err
	}
	if needs != "" {
		return "", refuse("%s (%s) is incomplete: it needs %s. %s", name, s.kind, needs, howToMerge(s.kind, name))
	}
	if s.kind == "vdi" {
		if err := checkVDIComplete(f, size, name); err != nil {
			return "", err
		}
	}
	return s.driver, nil
}

// CheckMedium returns an error if a file is known to be unusable in a CD drive.
func CheckMedium(f io.ReaderAt, size int64, name string) error {
	s, err := signatureOf(f, size)
	if err != nil {
		return err
	}
	switch {
	case s.kind == ISO, s.kind == Empty:
		return nil
	case notDisks[s.kind] != "":
		return refuse("%s is not an ISO file, which a CD drive needs, but of the type %s", name, s.kind)
	case s.kind == Raw:
		if head, err := read(f, 0, 1<<10); err != nil || !partitioned(head) {
			return err
		}
		fallthrough
	case s.driver != "":
		return refuse("%s is a disk image (%s), but a CD drive needs an ISO file: "+
			"create a VM from the image with `clusterctl vm create NAME --image %s`", name, s.kind, Quote(name))
	}
	return refuse("%s is compressed (%s), but a CD drive needs an ISO file: unpack it with `%s`", name, s.kind, Unpack(f, size, s.kind, name))
}

// Unpack returns the shell command that extracts an archive or compressed file and uploads the result to the
// cluster. It returns "" for other kinds.
func Unpack(f io.ReaderAt, size int64, kind Kind, name string) string {
	command, to := "", stem(name)
	switch kind {
	case "tar", "zip":
		member := cmp.Or(findImageMember(f, size, kind), "MEMBER")
		to = path.Base(member)
		command = "tar -xOf " + Quote(name) + " " + Quote(member)
		if kind == "zip" {
			command = "unzip -p " + Quote(name) + " " + Quote(member)
		}
	case "7z":
		command = "7z x -so " + Quote(name)
	case "gzip", "xz", "zstd", "bzip2", "lz4", "lzop": // these programs take the same options
		command = string(kind) + " -dc " + Quote(name)
	default:
		return ""
	}
	return command + " | clusterctl media add - --name " + Quote(to)
}

// imageSuffixes are the file name extensions of images.
var imageSuffixes = []string{".vmdk", ".qcow2", ".vhdx", ".vhd", ".vdi", ".img", ".raw", ".iso", ".qed", ".dmg"}

// findImageMember returns the name of the first image in an archive, or of the largest file if there is no
// image.
func findImageMember(f io.ReaderAt, size int64, kind Kind) (name string) {
	const mostMembers, mostRead = 1000, 4 << 20 // an archive can claim any number of members
	var largest int64
	add := func(member string, size int64) (is bool) {
		if strings.HasPrefix(member, "-") || strings.ContainsFunc(member, unicode.IsControl) {
			return false // the user may run the suggested command, which would treat this name as an option
		}
		if size > largest {
			name, largest = member, size
		}
		return slices.Contains(imageSuffixes, strings.ToLower(path.Ext(member)))
	}
	f = &limitedReaderAt{f, mostRead}
	if kind == "zip" {
		is := ""
		zipMembers(f, size, func(member string, size int64) bool {
			if add(member, size) {
				is = member
			}
			return is != ""
		})
		return cmp.Or(is, name)
	}
	t := tar.NewReader(io.NewSectionReader(f, 0, size))
	for range mostMembers {
		m, err := t.Next()
		if err != nil {
			break
		}
		if add(m.Name, m.Size) {
			return m.Name
		}
	}
	return name
}

// limitedReaderAt limits the total number of bytes that are read from a file.
type limitedReaderAt struct {
	io.ReaderAt
	left int
}

// ReadAt implements io.ReaderAt.
func (l *limitedReaderAt) ReadAt(b []byte, at int64) (int, error) {
	if l.left -= len(b); l.left < 0 {
		return 0, errors.New("the archive is too large to examine")
	}
	return l.ReaderAt.ReadAt(b, at)
}

// stem returns the base name without its last extension.
func stem(name string) string {
	base := path.Base(name)
	if s := strings.TrimSuffix(base, path.Ext(base)); s != "" {
		return s
	}
	return base
}

// Quote quotes a word for the shell.
func Quote(word string) string { return shell.Quote(word) }
