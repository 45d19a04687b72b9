package record

import (
	"errors"
	"io"
	"os"
	"path/filepath"

	"quorate/host/files/durable"
)

// disk is what a store changes its directory with. Tests make it fail and hang.
type disk interface {
	// writeAt creates the file and its directory if they are missing, and returns when the data is durable.
	writeAt(path string, data []byte, offset int64) error
	replace(path string, data []byte) error
}

type systemDisk struct{}

func (systemDisk) writeAt(path string, data []byte, offset int64) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = io.NewOffsetWriter(f, offset).Write(data)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil || offset > 0 {
		return err
	}
	return durable.SyncDir(filepath.Dir(path))
}

func (systemDisk) replace(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return durable.Write(path, data, 0o600)
}
