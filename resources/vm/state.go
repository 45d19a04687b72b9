package vm

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// stateMagic is the beginning of a state, with its version.
const stateMagic = "quorate saved state 1\n"

// stateSuffix is the suffix of a state's file.
const stateSuffix = ".state"

// ErrState means that a file is not the expected saved state.
var ErrState = errors.New("vm: the saved state cannot be used")

// StateInfo identifies a saved state.
type StateInfo struct {
	Size int64 // bytes
	// CRC32C is the checksum of the whole file (Castagnoli's polynomial, RFC 3720, B.4).
	CRC32C uint32
}

// stateHeader is the metadata that a saved state contains besides QEMU's data.
type stateHeader struct {
	// Settings are those with which the VM was running: it continues with them, and later
	// changes apply from its next start.
	Settings Settings `yaml:"settings"`
	Accel    Accel    `yaml:"accel"`
	QEMU     string   `yaml:"qemu"`
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// StatePath is the file of save number id of the VM in folder.
func StatePath(folder string, id uint64) string {
	return filepath.Join(folder, "saved-"+strconv.FormatUint(id, 10)+stateSuffix)
}

// ClearStates removes the obsolete saved states that crashes have left: those numbered up to last, except
// keep.
func ClearStates(folder string, keep, last uint64) error {
	files, err := filepath.Glob(filepath.Join(folder, "saved-*"+stateSuffix))
	if err != nil {
		return fmt.Errorf("vm: %w", err)
	}
	var errs []error
	for _, f := range files {
		number := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(f), "saved-"), stateSuffix)
		if id, err := strconv.ParseUint(number, 10, 64); err != nil || id == keep || id > last {
			continue
		}
		if err := os.Remove(f); err != nil && !errors.Is(err, os.ErrNotExist) {
			errs = append(errs, fmt.Errorf("vm: %w", err))
		}
	}
	return errors.Join(errs...)
}

// UseUp durably removes a state, so that it cannot be used again. If two processes try it, only one gets nil.
func UseUp(path string) error {
	if err := os.Remove(path); err != nil {
		return fmt.Errorf("vm: mark a saved state as used: %w", err)
	}
	return syncPath(filepath.Dir(path))
}

// sum is the size and checksum of the data added so far.
type sum struct {
	n   int64
	crc uint32
}

func (s *sum) add(b []byte) { s.n, s.crc = s.n+int64(len(b)), crc32.Update(s.crc, castagnoli, b) }
