package block

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"sync"

	"golang.org/x/sys/unix"

	"quorate/host/disk"
	"quorate/host/disk/scsi"
)

// keyWatch detects on one path that the target has restarted or lost this node's key, without relying on unit
// attentions. scsi_dh_alua, which Linux attaches to every unit with ALUA, repeats a command after 29/00 and
// 29/04 without reporting them, also for SG_IO (alua_check_sense in drivers/scsi/device_handler/scsi_dh_alua.c).
// And any unit attention may go to another user of the path, such as multipathd's checker.
//
// The kernel still counts each such response. So whenever that count has changed, the keys are read before a
// write, a flush or the gate's periodic check is sent or acknowledged. If the key is gone or PRGENERATION is
// lower, which a power-on causes even with APTPL (SPC-4, READ KEYS), the path begins a new session, as Quorate's
// own iSCSI does after a restart. The count alone proves nothing: TASK SET FULL raises it too.
type keyWatch struct {
	failures counter
	reading  chan struct{} // held while the keys are read

	mu sync.Mutex
	// The fields below are guarded by mu.
	key        disk.Key // the key that was registered through this path, or 0
	generation uint32   // the highest PRGENERATION seen
	explained  uint64   // the count of failures before the keys were last read
	// begun counts the reads of the keys, and completed is the number of the latest that has succeeded.
	begun, completed uint64
}

func newKeyWatch(failures counter) *keyWatch {
	w := &keyWatch{failures: failures, reading: make(chan struct{}, 1)}
	w.explained, _ = failures.read()
	return w
}

// needsKey reports whether a command relies on the registration or on the target's cache: WRITE (16), UNMAP and
// SYNCHRONIZE CACHE.
func needsKey(cdb []byte) bool {
	return kindOf(cdb) == write || cdb[0] == 0x91 || cdb[0] == 0x35
}

// readsKeys reports whether a command is PERSISTENT RESERVE IN, READ KEYS.
func readsKeys(cdb []byte) bool { return cdb[0] == 0x5e && cdb[1] == 0 }

// observe learns the key and the generation from the user's successful PERSISTENT RESERVE commands.
func (w *keyWatch) observe(cdb, data []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case kindOf(cdb) == registration && len(data) >= 16:
		w.key = disk.Key(binary.BigEndian.Uint64(data[8:]))
	case cdb[0] == 0x5f && disk.Action(cdb[1]) == disk.Clear:
		w.key = 0
	case readsKeys(cdb) && len(data) >= 4:
		w.generation = max(w.generation, binary.BigEndian.Uint32(data))
	}
}

// watched wraps the sending of a command, so that it returns a unit attention if the session ends before or
// during it. In the latter case the command may have been executed, but is no longer in progress. With readFirst
// the keys are read before it, even if no command has failed.
func (d *device) watched(o *opened, session uint64, readFirst bool, send func() (scsi.Result, error)) func() (scsi.Result, error) {
	return func() (scsi.Result, error) {
		// The errors of verifyKey are not wrapped, because they are not the outcome of the user's command.
		err := d.verifyKey(o, readFirst)
		d.mu.Lock()
		if o.lost && err == nil { // the caller may have abandoned the command while the keys were read
			err = errors.New("the path was abandoned")
		}
		d.mu.Unlock()
		if err != nil {
			return scsi.Result{}, fmt.Errorf("%s: %w (%s)", o.path, disk.ErrNotReady, err.Error())
		}
		if err := d.takeAttention(o, session); err != nil {
			return scsi.Result{}, err
		}
		r, err := send()
		if err != nil || r.Status != statusGood && r.Status != statusConflict {
			return r, err
		}
		if err := d.verifyKey(o, false); err != nil {
			return r, fmt.Errorf("%s: %w (%s)", o.path, disk.ErrPathLost, err.Error())
		}
		return r, d.takeAttention(o, session)
	}
}

// takeAttention returns a unit attention if the path has one for its user, or no longer has the given session.
func (d *device) takeAttention(o *opened, session uint64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !o.fresh && o.session == session {
		return nil
	}
	o.fresh = false
	return &disk.AttentionError{ASC: 0x29}
}

// verifyKey reads the keys if this node has registered, and either a command on the path has failed or always is
// set.
func (d *device) verifyKey(o *opened, always bool) error {
	w := o.keys
	failures, known := w.failures.read()
	w.mu.Lock()
	due, begun := w.key != 0 && (always || !known || failures != w.explained), w.begun
	w.mu.Unlock()
	if !due {
		return nil
	}
	return d.readKeys(o, begun)
}

// readKeys reads the keys, and begins a new session if the target has restarted or the key is gone. Concurrent
// commands share a read: any will do whose number is greater than after.
func (d *device) readKeys(o *opened, after uint64) error {
	w := o.keys
	w.reading <- struct{}{}
	defer func() { <-w.reading }()
	w.mu.Lock()
	if w.completed > after {
		w.mu.Unlock()
		return nil
	}
	w.begun++
	key, generation := w.key, w.generation
	w.mu.Unlock()
	failures, _ := w.failures.read()
	var r disk.Reservations
	attention, err := pastAttentions(func() (err error) {
		r, err = scsi.Reservations(context.Background(), inUse{onPath{d.kernel, o.fd}, d, o})
		return err
	})
	if err != nil {
		return err
	}
	gone := key != 0 && !r.Has(key)
	d.mu.Lock()
	o.fresh = o.fresh || attention
	switch {
	case !gone && r.Generation >= generation:
	case d.now == o:
		d.beginSessionLocked(o)
	default:
		o.session = 0 // only the commands in progress are left on the path
	}
	d.mu.Unlock()
	w.mu.Lock()
	defer w.mu.Unlock()
	if gone && w.key == key {
		w.key = 0 // from now on the user sees the target's own responses
	}
	w.generation = r.Generation
	w.explained = failures
	w.completed = w.begun
	return nil
}

// counter is a number that the kernel maintains.
type counter interface {
	// read returns false if the number is not available.
	read() (n uint64, ok bool)
	close()
}

// sysfsCounter is the descriptor of a file in sysfs, or -1.
type sysfsCounter int

// failures opens ioerr_cnt, which the kernel raises before it decides whether to repeat a command (scsi_complete
// in drivers/scsi/scsi_lib.c).
func (linux) failures(fd int) counter {
	var st unix.Stat_t
	if unix.Fstat(fd, &st) != nil {
		return sysfsCounter(-1)
	}
	file, err := unix.Open(filepath.Join(sysfsOf(&st), "device/ioerr_cnt"), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return sysfsCounter(-1)
	}
	return sysfsCounter(file)
}

func (c sysfsCounter) read() (uint64, bool) {
	var text [32]byte
	n, err := unix.Pread(int(c), text[:], 0)
	if err != nil {
		return 0, false
	}
	count, err := strconv.ParseUint(string(bytes.TrimSpace(text[:n])), 0, 64)
	return count, err == nil
}

func (c sysfsCounter) close() {
	if c >= 0 {
		_ = unix.Close(int(c))
	}
}
