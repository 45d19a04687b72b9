package year

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"

	"quorate/test/stage"
)

// usage is the memory and the descriptors of a process, or the size and the number of the files below a path.
type usage struct{ mebibytes, files int }

func (u usage) exceeds(bound usage) bool {
	return u.mebibytes > bound.mebibytes || u.files > bound.files
}

// commandLines finds the daemons by their names in the manual.
var commandLines = map[string]string{"clusterd": "clusterd --config", "noded": stage.Keeper, "noded hold": stage.Holder}

var boundRow = regexp.MustCompile("(?m)^\\| `(.+)` \\| (\\d+) \\| (\\d+) \\|$")

// statedBounds returns the manual's bounds, by process or path.
func (s *site) statedBounds() map[string]usage {
	text, err := os.ReadFile("../../docs/start/sizing.md")
	s.Check(err)
	bounds := map[string]usage{}
	for _, row := range boundRow.FindAllStringSubmatch(string(text), -1) {
		mebibytes, _ := strconv.Atoi(row[2]) // digits, by boundRow
		files, _ := strconv.Atoi(row[3])
		bounds[row[1]] = usage{mebibytes, files}
	}
	for _, name := range []string{"clusterd", "noded", "noded hold", "/var/lib/quorate", "/run/quorate"} {
		if _, stated := bounds[name]; !stated {
			s.Fatalf("docs/start/sizing.md states no bounds for %s", name)
		}
	}
	return bounds
}

// measure returns the usage of a daemon or a path.
func (s *site) measure(node, name string) (u usage, err error) {
	script := fmt.Sprintf("du -sk --apparent-size %[1]s | cut -f 1; find %[1]s ! -type d | wc -l", name)
	if line, isDaemon := commandLines[name]; isDaemon {
		script = "set -e; pid=$(pgrep -o -f '^[^ ]*" + line + "'); ps -o rss= -p $pid; ls /proc/$pid/fd | wc -l"
	}
	out, _ := s.Sh(node, script)
	var kibibytes int
	if _, err := fmt.Sscan(out, &kibibytes, &u.files); err != nil {
		return u, fmt.Errorf("%q: %w", out, err)
	}
	u.mebibytes = (kibibytes + 1023) / 1024
	return u, nil
}

// awaitWithin waits for the end of work that is in progress, such as the removal of old files.
func (s *site) awaitWithin(node, name string, bound usage) (got usage) {
	s.Eventually(name+" on "+node+" is within its bounds", func() (err error) {
		if got, err = s.measure(node, name); err == nil && got.exceeds(bound) {
			err = fmt.Errorf("it has %+v, want at most %+v", got, bound)
		}
		return err
	})
	return got
}

func (y *year) checkBounds() {
	for _, s := range y.sites() {
		for _, node := range s.Lab.Nodes() {
			all := map[string]usage{}
			for name, bound := range s.statedBounds() {
				all[name] = s.awaitWithin(node, name, bound)
			}
			s.Tell("%s, in MiB and files: %v", node, all)
		}
	}
	y.checkLeaks()
	y.checkSharedFiles()
}

// checkSharedFiles requires that the year has left nothing behind on the volume and in the backup target. A VM keeps the mark
// of its last storage move.
func (y *year) checkSharedFiles() {
	s := y.home
	const vms, filesOfVM = 4, 2
	files := s.MustSh("s1", "cd "+s.volumeDir()+" && find . ! -type d ! -path './.trash/*' ! -path './.replicas/*' ! -name .storage-move")
	if len(strings.Fields(files)) != vms*filesOfVM {
		s.Fatalf("the volume has these files, want only the settings and the disks of %d VMs:\n%s", vms, files)
	}
	s.awaitWithin("s1", s.backupTarget()+"/.settings", s.statedBounds()["/var/lib/quorate/backups"])
	// The replica keeps a restore point of each night and noon of three days.
	const maxPoints = 8
	await(y.standby, "old restore points of the replica are gone", "replica points "+stage.Machine,
		func(points []struct{ ID string }) bool { return len(points) > 0 && len(points) <= maxPoints })
}
