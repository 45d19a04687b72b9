package cloudinit

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/diskfs/go-diskfs/backend/file"
	"github.com/diskfs/go-diskfs/filesystem/iso9660"
	"go.yaml.in/yaml/v4"

	"quorate/host/files/tempdir"
	"quorate/internal/catalog"
)

// label is the volume label by which cloud-init finds the ISO image.
const label = "CIDATA"

// sectorSize is the sector size of a CD, in bytes.
const sectorSize = 2048

// Write creates and syncs the ISO image for a VM at path. id is the instance ID, and mac the address of the
// first NIC.
func (c Config) Write(path, id, mac string) (err error) {
	files, err := c.files(id, mac)
	if err != nil {
		return err
	}
	return write(path, files)
}

// Read returns the user data and the keys from an image that Write created. The other settings are specific
// to one VM and are omitted.
func Read(path string) (Config, error) {
	f, err := os.Open(path)
	if err != nil {
		return Config{}, err
	}
	defer f.Close()
	fs, err := iso9660.Read(file.New(f, true), 0, 0, sectorSize)
	if err != nil {
		return Config{}, fmt.Errorf("%s is not a cloud-init ISO image: %w", path, err)
	}
	user, err := fs.ReadFile("user-data")
	if err != nil {
		return Config{}, catalog.WithCause.Err(path, err)
	}
	text, err := fs.ReadFile("meta-data")
	if err != nil {
		return Config{}, catalog.WithCause.Err(path, err)
	}
	var known meta
	if err := yaml.Unmarshal(text, &known); err != nil {
		return Config{}, catalog.WithCause.Err(path, err)
	}
	return Config{UserData: user, Keys: []byte(strings.Join(known.Keys, "\n"))}, nil
}

func write(path string, files map[string][]byte) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("write the cloud-init ISO image: %w", err)
		}
	}()
	work, err := os.MkdirTemp(tempdir.Usable(), "cloud-init-") // only root can read it
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(work, name), text, 0o600); err != nil {
			return err
		}
	}
	out, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o640)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	fs, err := iso9660.Create(file.New(out, false), 0, 0, sectorSize, work)
	if err != nil {
		return err
	}
	// Linux reads the Rock Ridge names, and Windows the Joliet names. The plain ISO 9660 names are uppercase.
	// The label is padded with spaces (ECMA-119, 8.4.7).
	if err := fs.Finalize(iso9660.FinalizeOptions{VolumeIdentifier: fmt.Sprintf("%-32s", label), RockRidge: true, Joliet: true}); err != nil {
		return err
	}
	info, err := out.Stat()
	if err != nil {
		return err
	}
	// A CD drive cannot read a partial sector, so round the size up.
	if err := out.Truncate((info.Size() + sectorSize - 1) / sectorSize * sectorSize); err != nil {
		return err
	}
	return out.Sync()
}
