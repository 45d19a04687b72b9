package backup

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/bounded"
	"quorate/internal/durable"
	"quorate/internal/secret"
)

// Kept is how many daily backups of a cluster stay in their folder.
const Kept = 30

// Daily is where a node writes a backup each day.
type Daily struct {
	Dir string
	// Passphrase is a file whose first line encrypts the backups. Empty: they are not encrypted, and contain
	// no passwords.
	Passphrase string

	written *pb.State
	// prefix began the name of the file that was written last.
	prefix string
}

// Write writes the backup of a day, or replaces it after a change, and removes those that are too old.
// Several nodes may have the same folder.
func (d *Daily) Write(s *pb.State, now time.Time) error {
	passphrase, err := ReadPassphrase(d.Passphrase)
	if err != nil {
		return err
	}
	b := Of(s, now, passphrase != "")
	if _, err := os.Stat(d.path(d.prefix, now)); err == nil && proto.Equal(b.State, d.written) {
		return nil
	}
	if err := os.MkdirAll(d.Dir, 0o700); err != nil {
		return err
	}
	all, err := d.filesByPrefix()
	if err != nil {
		return err
	}
	// Names of clusters contain no characters that a file name cannot have (cluster.CheckName). Another cluster may have
	// backups under the name, such as the lost one that this cluster is to replace.
	suffix := fmt.Sprintf("-%.8s", s.Cluster.Id)
	ours := map[string]bool{}
	for prefix, names := range all {
		ours[prefix] = strings.HasSuffix(prefix, suffix) || d.isOf(s.Cluster.Id, names[len(names)-1], passphrase)
	}
	prefix := s.Cluster.Name
	if all[prefix+suffix] != nil || all[prefix] != nil && !ours[prefix] {
		prefix += suffix
	}
	file, err := b.Write(passphrase)
	if err != nil {
		return err
	}
	if err := durable.Write(d.path(prefix, now), file, 0o600); err != nil {
		return err
	}
	d.written, d.prefix, ours[prefix] = b.State, prefix, true
	return d.sweep(ours)
}

func (d *Daily) path(prefix string, day time.Time) string {
	return filepath.Join(d.Dir, prefix+"-"+day.UTC().Format(time.DateOnly)+".backup")
}

// dailyFile is the name of a backup, with its prefix and its date.
var dailyFile = regexp.MustCompile(`^(.+)-(\d{4}-\d{2}-\d{2})\.backup$`)

// filesByPrefix returns the names of all daily backups, the oldest of each prefix first.
func (d *Daily) filesByPrefix() (map[string][]string, error) {
	entries, err := os.ReadDir(d.Dir)
	all := map[string][]string{}
	for _, e := range entries {
		if m := dailyFile.FindStringSubmatch(e.Name()); m != nil {
			all[m[1]] = append(all[m[1]], e.Name())
		}
	}
	return all, err
}

// isOf reports whether a file can be read, and is a backup of the cluster with an ID.
func (d *Daily) isOf(clusterID, name, passphrase string) bool {
	file, _ := bounded.ReadFile(filepath.Join(d.Dir, name), MaxSize) // Read refuses an empty one
	b, err := Read(file, passphrase)
	return err == nil && b.State.Cluster.Id == clusterID
}

// sweep removes the oldest backups with some prefixes, and nothing else. A renamed cluster has several.
func (d *Daily) sweep(prefixes map[string]bool) error {
	all, err := d.filesByPrefix()
	if err != nil {
		return err
	}
	var own []string
	for prefix, names := range all {
		if prefixes[prefix] {
			own = append(own, names...)
		}
	}
	slices.SortFunc(own, func(a, b string) int {
		return cmp.Or(cmp.Compare(dailyFile.FindStringSubmatch(a)[2], dailyFile.FindStringSubmatch(b)[2]), cmp.Compare(a, b))
	})
	for _, old := range own[:max(0, len(own)-Kept)] {
		if err := os.Remove(filepath.Join(d.Dir, old)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// ReadPassphrase returns the first line of a file; no path: there is none.
func ReadPassphrase(path string) (string, error) {
	if path == "" {
		return "", nil
	}
	line, err := secret.ReadFile(path)
	if err == nil && line == "" {
		err = fmt.Errorf("the first line of %s is empty: write the passphrase there", path)
	}
	return line, err
}
