package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/test/kit/skip"
	"quorate/test/stage"
)

type backupPoint struct {
	ID, Schedule, Consistency, Damage string
	Full, Encrypted                   bool
	Stored                            int64
	VerifiedMS                        int64 `json:"verified_ms"`
	Disks                             []struct{ Method string }
}

func backupPoints(s *stage.Stage, args ...string) (points []backupPoint) {
	s.Check(json.Unmarshal([]byte(s.Must(s.Lab.Nodes()[len(s.Lab.Nodes())-1], append([]string{"backup", "list", "-o", "json"}, args...)...)),
		&points))
	return points
}

// fails runs a command that must exit with the given status and message.
func fails(s *stage.Stage, status int, text string, args ...string) {
	if out, errs, code := s.Ctl("s1", args...); code != status || !strings.Contains(errs, text) {
		s.Fatalf("%v: exit status %d, want %d with %q: %s%s", args, code, status, text, out, errs)
	}
}

// sameDisk fails unless a VM's disk has the same contents as a file.
func sameDisk(s *stage.Stage, machine, file string) {
	if out, code := s.Sh("s1", "cmp /ClusterStorage/Volume1/"+machine+"/disk0.raw "+file); code != 0 {
		s.Fatalf("the disk of %s differs from %s: %s", machine, file, out)
	}
}

// TestBackupAndRestore follows the procedures in docs/howto/backups.md.
func TestBackupAndRestore(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	dir := t.TempDir() // a directory that all nodes share
	nas := filepath.Join(dir, "nas")
	s := stage.Raise(t, 2)
	s.Check(os.Mkdir(nas, 0o700))
	s.Create()
	s.Furnish()
	fails(s, 4, "backup target add", "backup", "run", stage.Machine)
	fails(s, 4, "not every node has the same /run/lock", "backup", "target", "add", "/run/lock")
	fails(s, 4, "other storage", "backup", "target", "add", "/ClusterStorage/Volume1")
	s.Tell("%s", s.Must("s1", "backup", "target", "add", nas))

	// The backup reaches the guest agent, which cannot freeze, even though the node is monitoring that agent.
	s.Must("s1", "group", "set", stage.Machine, "--watch", "agent", "--watch-action", "event")
	if out := s.Must("s2", "backup", "run", "SQL"); !strings.Contains(out, "has not been found") {
		t.Errorf("backup run without a guest agent printed %q, want \"has not been found\"", out)
	}
	s.Home("s2")
	s.Tell("%s", s.Must("s1", "backup", "schedule", "--every", "1 day", "--keep", "7d,4w", "--verify-every", "never"))
	s.Eventually("the schedule has made a point", func() error {
		if points := backupPoints(s); len(points) != 2 || points[1].Schedule != "default" {
			return fmt.Errorf("%+v", points)
		}
		return nil
	})
	s.Must("s1", "checkpoint", "create", stage.Machine)
	s.Counts()
	s.Must("s1", "backup", "run", "--all")
	s.Must("s1", "vm", "stop", stage.Machine)
	s.Must("s1", "backup", "run", stage.Machine)
	s.Tell("%s", s.Must("s1", "backup", "verify", stage.Machine, "--boot"))
	s.Tell("%s%s%s", s.Must("s1", "backup", "list"), s.Must("s1", "backup", "jobs"), s.Must("s1", "backup", "status"))
	p := backupPoints(s, stage.Machine)
	if len(p) != 4 || !p[0].Full || p[1].Full || p[1].Disks[0].Method != "bitmap" || p[3].Full || p[3].Consistency != "off" ||
		p[3].VerifiedMS == 0 || p[2].VerifiedMS != 0 {
		t.Fatalf("restore points = %+v, want four: a full one, a bitmap increment, an unverified one, and a verified increment of the "+
			"stopped VM", p)
	}

	// The last restore point was read through the checkpoint's overlay, and must equal the disk after the
	// merge.
	fails(s, 4, "--as NAME", "backup", "restore", stage.Machine)
	fails(s, 4, "has checkpoints", "backup", "restore", stage.Machine, "--replace", "--yes")
	s.Must("s1", "checkpoint", "delete", stage.Machine, "checkpoint-1")
	s.Must("s1", "backup", "remove", stage.Machine+"@"+p[2].ID)
	s.Eventually("the checkpoint is merged", func() error {
		if _, errs, _ := s.Ctl("s1", "backup", "restore", stage.Machine, "--replace"); !strings.Contains(errs, "nothing was replaced") {
			return errors.New(errs)
		}
		return nil
	})
	s.Tell("%s", s.Must("s2", "backup", "restore", stage.Machine, "--as", "copy"))
	const copied = "/ClusterStorage/Volume1/copy/disk0.raw"
	sameDisk(s, stage.Machine, copied)
	checkExportedPoint(s, dir, p[0].ID, copied)
	s.Must("s1", "backup", "restore", stage.Machine+"@"+p[0].ID, "--replace", "--yes")
	if _, code := s.Sh("s1", "cmp /ClusterStorage/Volume1/sql/disk0.raw "+copied); code != 1 {
		t.Fatal("the VM has not returned to its first restore point")
	}
	s.Must("s1", "backup", "restore", stage.Machine, "--replace", "--yes")
	encryptedAndHeld(s, dir, copied)
	s.Must("s1", "vm", "delete", "copy", "--yes")
	s.Must("s1", "vm", "start", stage.Machine)
	s.Healthy()
	damageIsFound(s, filepath.Join(nas, stage.Machine, p[0].ID))
}

// damageIsFound truncates an image of the first restore point.
func damageIsFound(s *stage.Stage, point string) {
	damaged, _ := filepath.Glob(filepath.Join(point, "*.qcow2"))
	s.Check(os.Truncate(damaged[0], 1<<20))
	fails(s, 1, "damaged", "backup", "verify", stage.Machine, "--target", "nas")
	if out := s.Must("s1", "status"); !strings.Contains(out, "its latest restore point is damaged") {
		s.Fatalf("the status does not report the damage:\n%s", out)
	}
	if out := s.Must("s1", "backup", "run", stage.Machine, "--target", "nas"); !strings.Contains(out, ": full, ") {
		s.Fatalf("backup run after the damage printed %q, want a full backup", out)
	}
}

// checkExportedPoint compares the latest restore point with a file, over NBD and as an exported file.
func checkExportedPoint(s *stage.Stage, dir, since, want string) {
	for command, check := range map[string]string{
		"export sql --listen /run/point.sock --changed-since " + since: `qemu-img compare -q -f raw -F raw "$at" ` + want + " && grep -q " +
			"qemu:dirty-bitmap:" + since + " $told",
		"restore sql --files": `cmp "$at" ` + want,
	} {
		out, code := s.Sh("s1", fmt.Sprintf(`told=%s/told; rm -f $told; clusterctl backup %s -o json >$told & pid=$!
			until [ -s $told ]; do kill -0 $pid || exit 9; sleep 0.1; done
			at=$(sed 's/.*"at":"\([^"]*\)".*/\1/' $told); %s; same=$?
			kill $pid; wait $pid && exit $same`, dir, command, check))
		if code != 0 {
			s.Fatalf("backup %s: exit status %d: %s", command, code, out)
		}
	}
}

// encryptedAndHeld backs up the VM to a second target, deletes it, and restores it from there.
func encryptedAndHeld(s *stage.Stage, dir, want string) {
	vault, keyFile := filepath.Join(dir, "vault"), filepath.Join(dir, "key")
	s.Check(os.Mkdir(vault, 0o700))
	var key struct {
		Public string `json:"public_key"`
	}
	s.Check(json.Unmarshal([]byte(s.Must("s1", "backup", "key", keyFile, "-o", "json")), &key))
	s.Must("s1", "backup", "target", "add", vault, "--encrypt-to", key.Public, "--hold", "30d")
	fails(s, 2, "--target", "backup", "run", stage.Machine)
	s.Must("s1", "backup", "run", stage.Machine, "--target", "Vault")
	fails(s, 4, "must be kept", "backup", "remove", stage.Machine+"@latest", "--target", "vault")
	s.Must("s1", "vm", "delete", stage.Machine, "--yes")
	fails(s, 4, "--key-file", "backup", "restore", stage.Machine)
	s.Must("s1", "backup", "restore", "Sql", "--key-file", keyFile)
	sameDisk(s, stage.Machine, want)
	s.Must("s1", "backup", "run", stage.Machine, "--target", "nas")
}
