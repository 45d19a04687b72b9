package installer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"quorate/host/boot/drives"
	"quorate/ui/appliance/answers"
)

// mediumDrivers maps libblkid's types to the kernel's. It lacks ext4 and XFS, whose read-only mounts replay a journal.
var mediumDrivers = map[string]string{"vfat": "vfat", "exfat": "exfat", "ntfs": "ntfs3", "iso9660": "iso9660", "udf": "udf"}

// searchMedia returns the answer file on the media that are new since the last call, or nil.
func (in *installer) searchMedia(ctx context.Context, seen map[drives.Medium]bool) *source {
	media := drives.Server{Root: in.Root}.Media()
	maps.DeleteFunc(seen, func(m drives.Medium, _ bool) bool { return !slices.Contains(media, m) })
	var found []source
	for _, m := range media {
		if seen[m] || mediumDrivers[m.Format] == "" {
			continue
		}
		seen[m] = true
		files, err := in.readMedium(ctx, m)
		if err != nil {
			log.Printf("search %s for an answer file: %v", m.Path, err)
		}
		found = append(found, files...)
	}
	if found == nil {
		return nil
	}
	first := &found[0]
	for _, other := range found {
		if !bytes.Equal(other.data, first.data) {
			first.err = fmt.Errorf("there is a second answer file, %s: remove one of them", other.name)
		}
	}
	return first
}

func (in *installer) readMedium(ctx context.Context, m drives.Medium) (found []source, err error) {
	unlock, err := in.Lock(scanLock)
	if err != nil {
		return nil, err
	}
	defer unlock()
	dir := in.Root + runDir + "/medium"
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if err := in.Run(ctx, "mount", "-t", mediumDrivers[m.Format], "-o", "ro,nosuid,nodev,noexec", m.Path, dir); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if entry.Type().IsRegular() && answers.IsFileName(entry.Name()) {
			data, err := readAnswers(filepath.Join(dir, entry.Name()))
			found = append(found, source{entry.Name() + " on " + m.Path, m.Disk, data, err})
		}
	}
	return found, errors.Join(err, in.Run(context.WithoutCancel(ctx), "umount", dir))
}

// readAnswers reads one byte over the limit, by which the parser recognizes a file that is too large.
func readAnswers(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, answers.MaxSize+1))
}
