package boot

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// The mirror is a file, with the real programs of ext4. A file system counts as mountable if dumpe2fs can open it.
func TestOnlyDestroyedLogsAreReplaced(t *testing.T) {
	if _, err := exec.LookPath("mkfs.ext4"); err != nil {
		t.Skip("e2fsprogs is not installed")
	}
	for name, c := range map[string]struct {
		damage, failing string
		wantKept        bool
	}{
		"intact":              {"true", "", true},
		"cannot be unmounted": {"true", "umount", true},
		"intact, mount fails": {"true", "mount", true},
		"the check fails too": {"true", "mount e2fsck", true},
		"superblock lost":     {"dd if=/dev/zero of=md1 bs=4k count=1 conv=notrunc", "", true},
		"destroyed":           {"rm md1; truncate -s 300M md1", "", false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			shell := func(script string) string {
				cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
				cmd.Dir = s.Root
				out, err := cmd.CombinedOutput()
				if err != nil {
					t.Fatalf("%s: %v: %s", script, err, out)
				}
				return string(out)
			}
			const arguments = ` $(echo "$*" | sed s,/dev/,,)`
			for program, script := range map[string]string{
				"e2fsck": "e2fsck" + arguments, "mkfs.ext4": "mkfs.ext4" + arguments, "mount": "dumpe2fs -h md1", "umount": "true",
			} {
				if slices.Contains(strings.Fields(c.failing), program) {
					script = "kill -KILL $$"
				}
				s.must(s.createFile("/bin/"+program, fmt.Sprintf("#!/bin/sh -e\ncd '%s'\n%s\n", s.Root, script)))
				s.must(os.Chmod(s.Root+"/bin/"+program, 0o755))
			}
			shell("mkdir -p files/own-scripts; mkfs.ext4 -b 4096 -d files md1 300M; " + c.damage)

			err := s.repairLogs(t.Context(), Installation{Progress: func(string, int) {}})
			if (err == nil) != (c.failing == "") {
				t.Errorf("repairLogs = %v, want an error only if mount or umount fails", err)
			}
			if files := shell("e2fsck -n md1; debugfs -R ls md1"); strings.Contains(files, "own-scripts") != c.wantKept {
				t.Errorf("the file system has %s, want the files kept: %v", files, c.wantKept)
			}
		})
	}
}
