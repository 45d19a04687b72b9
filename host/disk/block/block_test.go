package block

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"unsafe"

	"quorate/host/disk"
	"quorate/host/disk/scsi"
)

func TestHeaderLayout(t *testing.T) {
	if size := unsafe.Sizeof(sgHeader{}); size != 88 {
		t.Fatalf("size of sg_io_hdr = %d bytes, want 88 on a 64-bit system", size)
	}
}

func TestParseSense(t *testing.T) {
	fixed := make([]byte, 18)
	fixed[0] = 0x70
	fixed[2] = 6
	fixed[12] = 0x29
	fixed[13] = 0x01
	for name, b := range map[string][]byte{"fixed": fixed, "descriptor": {0x72, 6, 0x29, 0x01, 0, 0, 0, 0}} {
		if k, a, q := parseSense(b); k != 6 || a != 0x29 || q != 1 {
			t.Errorf("parseSense(%s) = %x %x %x, want 6 29 1", name, k, a, q)
		}
	}
	for n := range 18 {
		parseSense(fixed[:n])
	}
	parseSense([]byte{0xff})
}

func TestResult(t *testing.T) {
	h := sgHeader{hostStatus: 1}
	if _, err := h.result(nil, 0); !errors.Is(err, disk.ErrPathLost) {
		t.Errorf("result with a host error = %v, want ErrPathLost", err)
	}
	h = sgHeader{status: 2, senseLen: 200, residual: 5}
	if r, err := h.result(append([]byte{0x70}, make([]byte, 63)...), 10); err != nil || r.Moved != 5 {
		t.Errorf("result = %+v, %v; want 5 bytes moved", r, err)
	}
}

// completed is a transport whose first command ends with the given header, and whose later ones succeed.
type completed struct {
	onPath
	header sgHeader
	sense  []byte
}

func (c *completed) Do(_ context.Context, command scsi.Command) (scsi.Result, error) {
	h := c.header
	h.senseLen = uint8(len(c.sense))
	r, err := h.result(c.sense, len(command.Data))
	if err == nil {
		err = checkWritten(r, len(command.Data))
	}
	*c = completed{}
	return r, err
}

// TestEveryEndOfAWrite checks that only a complete write succeeds, and that a response of the target is not taken
// for a lost path.
func TestEveryEndOfAWrite(t *testing.T) {
	sense := func(code, key, asc, ascq byte) []byte { return []byte{code, key, asc, ascq, 0, 0, 0, 0} }
	mediumError := sense(0x72, 3, 0x0c, 0)
	for name, c := range map[string]struct {
		header sgHeader
		sense  []byte
		want   string
	}{
		"GOOD":                            {want: "written"},
		"GOOD with a recovered error":     {sgHeader{driverStatus: driverSense}, sense(0x72, 1, 0x0c, 1), "written"},
		"conflict":                        {sgHeader{status: statusConflict, residual: 512}, nil, "conflict"},
		"conflict with DID_ERROR":         {sgHeader{status: statusConflict, hostStatus: hostError}, nil, "conflict"},
		"conflict with DID_NEXUS_FAILURE": {sgHeader{status: statusConflict, hostStatus: hostNexusFailure}, nil, "conflict"},
		"no space with DID_ALLOC_FAILURE": {sgHeader{status: 2, hostStatus: hostAllocFailure}, sense(0x72, 7, 0x27, 7), "no space"},
		"DID_MEDIUM_ERROR with sense":     {sgHeader{status: 2, hostStatus: hostMediumError}, mediumError, "refused"},
		"GOOD with a medium error":        {sgHeader{driverStatus: driverSense}, mediumError, "refused"},
		"deferred error":                  {sgHeader{status: 2}, sense(0x73, 0xb, 0x44, 0), "refused"},
		"DID_ERROR":                       {sgHeader{hostStatus: hostError}, nil, "unknown"},
		"DID_TARGET_FAILURE":              {sgHeader{hostStatus: hostTargetFailure}, nil, "unknown"},
		"stale conflict after a timeout":  {sgHeader{status: statusConflict, hostStatus: hostTimeOut}, nil, "unknown"},
		"DRIVER_ERROR":                    {sgHeader{driverStatus: 4}, nil, "unknown"},
		"DRIVER_TIMEOUT":                  {sgHeader{driverStatus: 6}, nil, "unknown"},
		"underflow":                       {sgHeader{residual: 512}, nil, "unknown"},
		"overflow":                        {sgHeader{residual: -512}, nil, "unknown"},
		"CONDITION MET":                   {sgHeader{status: statusConditionMet}, nil, "unknown"},
		"ACA ACTIVE":                      {sgHeader{status: 0x30}, nil, "unknown"},
		"missing sense data":              {sgHeader{status: 2}, nil, "unknown"},
		"empty sense data":                {sgHeader{status: 2}, make([]byte, 18), "unknown"},
	} {
		_, err := scsi.Run(t.Context(), &completed{header: c.header, sense: c.sense}, "WRITE (16)",
			scsi.Command{CDB: []byte{opWrite}, Direction: scsi.Out, Data: make([]byte, 4096)})
		got := "refused"
		switch {
		case err == nil:
			got = "written"
		case disk.Uncertain(err):
			got = "unknown"
		case errors.Is(err, disk.ErrConflict):
			got = "conflict"
		case errors.Is(err, disk.ErrNoSpace):
			got = "no space"
		}
		if got != c.want {
			t.Errorf("%s: the write is %s (%v), want %s", name, got, err, c.want)
		}
	}
}

func TestNotADisk(t *testing.T) {
	ctx := context.Background()
	for _, path := range []string{"/dev/null", t.TempDir(), "/nonexistent"} {
		if l, err := Open(ctx, path, Options{}); err == nil {
			l.Close()
			t.Errorf("Open(%s) succeeded, want an error because it is not a SCSI disk", path)
		}
	}
	if _, err := Open(ctx, "/dev/null", Options{Timeout: 1}); err == nil {
		t.Error("Open with a timeout of 1 ns succeeded, want an error")
	}
}

// TestTransferFitsTheAdapter checks that no command has more segments than the adapter supports.
func TestTransferFitsTheAdapter(t *testing.T) {
	page := int64(os.Getpagesize())
	for segments, want := range map[string]int64{
		"": safeTransfer, "32\n": min(safeTransfer, 31*page), "17\n": min(safeTransfer, 16*page), "256\n": safeTransfer,
	} {
		sys := t.TempDir()
		if segments != "" {
			must(t, os.MkdirAll(filepath.Join(sys, "queue"), 0o700))
			must(t, os.WriteFile(filepath.Join(sys, "queue", "max_segments"), []byte(segments), 0o600))
		}
		if got := maxTransfer(-1, false, sys); got != want {
			t.Errorf("%q segments: %d bytes, want %d", segments, got, want)
		}
	}
}
