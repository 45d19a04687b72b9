package vm

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestSweepRemovesOnlyOldEmptyDirectoriesWithoutALock(t *testing.T) {
	for name, c := range map[string]struct {
		file string
		age  time.Duration
		kept bool
	}{
		"crash before the lock had its name": {makingLock + "123", time.Hour, false},
		"just begun":                         {makingLock + "123", 0, true},
		"file system without locks":          {"disk0.raw", time.Hour, true},
	} {
		root := t.TempDir()
		dir, modified := filepath.Join(root, ".web"+makingMark+"1"), time.Now().Add(-c.age)
		err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, c.file), nil, 0o600), os.Chtimes(dir, modified, modified))
		if err != nil {
			t.Fatal(err)
		}
		if remains, err := SweepIncomplete(root); remains != c.kept || err != nil {
			t.Errorf("%s: SweepIncomplete = %v, %v, want %v, nil", name, remains, err, c.kept)
		}
	}
}

func TestInterruptedWriteIsNotAForeignFile(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{".web.yaml.new-123", ".backup-scratch-0"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if foreign, err := (Place{Folder: dir}).Foreign(); len(foreign) > 0 || err != nil {
		t.Errorf("Foreign = %v, %v, want none", foreign, err)
	}
}
