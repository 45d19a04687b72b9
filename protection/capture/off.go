package capture

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	"quorate/host/qemu/qmp"
	"quorate/host/system/child"
	"quorate/protection"

	"golang.org/x/sys/unix"
)

// Layer is an image that is open for reading.
type Layer struct {
	File *os.File
	// Format is raw or qcow2.
	Format string
}

// OffDisk is a disk of a stopped VM.
type OffDisk struct {
	// Name is the disk's path in the VM's settings.
	Name string
	// Layers are its images, the lowest first.
	Layers []Layer
}

// ErrInUse means that a VM that should be off has a disk open, or has written to it.
var ErrInUse = errors.New("the VM was started, or another program writes to its disk")

// Images are read under UIDs without accounts, above those of VMs and their TPMs (resources/vm). Each
// snapshot picks one at random, so collisions are rare.
const (
	firstReader = 2_100_200_000
	readerCount = 1 << 24
)

// writerLock is the byte that a QEMU locks while it may write to a file (RAW_LOCK_PERM_BASE and
// BLK_PERM_WRITE in block/file-posix.c of QEMU).
const writerLock = 101

// Off returns the snapshot source for a stopped VM. The caller closes the files afterwards. It takes no
// lock, so the VM can start meanwhile; reads then fail with ErrInUse.
//
// A guest that has compromised its QEMU may have written a malicious image. So the images are read by a
// separate QEMU that is isolated like a VM: as an unprivileged user, and without a network. program is the
// QEMU binary.
func Off(program string, disks []OffDisk, files map[string][]byte) protection.Source {
	return func(ctx context.Context, _ protection.Base) (protection.Snapshot, error) {
		s := &off{program: program, moment: protection.Moment{Time: time.Now(), Consistency: protection.Off, Files: files}}
		if err := s.open(ctx, disks); err != nil {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commandsTimeout)
			defer cancel()
			return nil, errors.Join(fmt.Errorf("cannot read the disks of the VM: %w", err), s.Close(ctx, false))
		}
		return s, nil
	}
}

// off is a snapshot of a stopped VM.
type off struct {
	program string
	moment  protection.Moment
	disks   []*disk
	// q stays connected, because QEMU closes the sets of descriptors without a monitor.
	q     *qmp.Monitor
	kill  context.CancelFunc
	ended chan struct{}
}

// Moment implements protection.Snapshot.
func (s *off) Moment() protection.Moment { return s.moment }

// Disks implements protection.Snapshot.
func (s *off) Disks() []protection.Disk { return asDisks(s.disks) }

func (s *off) open(ctx context.Context, disks []OffDisk) error {
	if err := s.start(ctx); err != nil {
		return err
	}
	for i, of := range disks {
		if len(of.Layers) == 0 {
			return fmt.Errorf("the disk %s has no image", of.Name)
		}
		d := &disk{name: of.Name}
		if len(of.Layers) == 1 && of.Layers[0].Format == "raw" {
			d.raw = of.Layers[0].File
		}
		var check func(error) error
		_, err := withVolumeTimeout(ctx, func() (_ *os.File, err error) {
			check, err = unmodifiedCheck(of.Layers[len(of.Layers)-1].File)
			return nil, err
		})
		for n, l := range of.Layers {
			if err == nil {
				below := d.node
				d.node = fmt.Sprintf("image-%d-%d", i, n)
				err = addLayer(ctx, s.q, d.node, below, l)
			}
		}
		if err != nil {
			return fmt.Errorf("%s: %w", of.Name, err)
		}
		d.check, s.disks = check, append(s.disks, d)
	}
	return export(ctx, s.q, s.disks)
}

// unmodifiedCheck returns a function that fails if the file has been modified since this call, or if a
// process may still write to it.
func unmodifiedCheck(f *os.File) (check func(error) error, err error) {
	before, err := f.Stat()
	if err != nil {
		return nil, err
	}
	check = func(result error) error {
		lock := unix.Flock_t{Type: unix.F_WRLCK, Start: writerLock, Len: 1}
		if err := unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &lock); err != nil {
			return fmt.Errorf("cannot find out whether the disk is in use: %w", err)
		}
		now, err := f.Stat()
		if err == nil && (lock.Type != unix.F_UNLCK || !now.ModTime().Equal(before.ModTime()) || now.Size() != before.Size()) {
			return ErrInUse
		}
		return errors.Join(result, err)
	}
	return check, check(nil)
}

func addLayer(ctx context.Context, q *qmp.Monitor, node, below string, l Layer) error {
	if l.Format != "qcow2" && (l.Format != "raw" || below != "") {
		return fmt.Errorf("an image has the format %q: it must be qcow2, or raw for the lowest one", l.Format)
	}
	flags, err := unix.FcntlInt(l.File.Fd(), unix.F_GETFL, 0)
	if err != nil {
		return err
	}
	set, err := q.AddDescriptor(ctx, l.File, node)
	if err != nil {
		return err
	}
	options := map[string]any{
		"driver": l.Format, "node-name": node, "read-only": true, "cache": map[string]bool{"direct": flags&unix.O_DIRECT != 0},
		"file": map[string]any{"driver": "file", "filename": fmt.Sprint("/dev/fdset/", set), "locking": "off"},
	}
	if below != "" {
		options["backing"] = below
	} else if l.Format == "qcow2" {
		options["backing"] = nil // whatever the image names
	}
	return q.BlockdevAdd(ctx, options)
}

// start runs a QEMU that is killed when this process exits.
func (s *off) start(ctx context.Context) error {
	monitor, err := qmp.NewPair()
	if err != nil {
		return err
	}
	defer monitor.Close()
	var lives context.Context
	lives, s.kill = context.WithCancel(context.Background())
	cmd := exec.CommandContext(lives, s.program, "-machine", "none", "-nodefaults", "-no-user-config", "-display", "none",
		"-name", "quorate-backup", "-sandbox", "on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny",
		"-chardev", "socket,id=qmp,fd=3", "-qmp", "chardev:qmp")
	user, said := firstReader+rand.Uint32N(readerCount), &firstWords{}
	cmd.Dir = "/"
	cmd.Env = []string{"LC_ALL=C"}
	cmd.ExtraFiles = []*os.File{monitor.Child}
	cmd.Stderr = said
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Credential: &syscall.Credential{Uid: user, Gid: user}, Cloneflags: unix.CLONE_NEWNET | unix.CLONE_NEWIPC, Pdeathsig: unix.SIGKILL,
	}
	started := make(chan error)
	s.ended = make(chan struct{})
	go func() {
		defer close(s.ended)
		runtime.LockOSThread() // the parent-death signal is sent when the starting thread exits (prctl(2))
		defer runtime.UnlockOSThread()
		err := child.Start(cmd)
		started <- err
		if err == nil {
			_ = cmd.Wait() // the process was killed, so an error is expected
		}
	}()
	if err := <-started; err != nil {
		return fmt.Errorf("start QEMU as user %d: %w", user, err)
	}
	if s.q, err = monitor.Attach(ctx, qmp.Options{Timeout: commandsTimeout}); err != nil {
		s.kill()
		<-s.ended // QEMU has no open file yet on which it could hang
		return fmt.Errorf("QEMU does not answer: %w: %s", err, bytes.TrimSpace(said.text))
	}
	return nil
}

// firstWords keeps the beginning of a program's output.
type firstWords struct{ text []byte }

// Write implements io.Writer.
func (w *firstWords) Write(b []byte) (int, error) {
	const most = 2 << 10
	w.text = append(w.text, b[:min(len(b), most-len(w.text))]...)
	return len(b), nil
}

// Close implements protection.Snapshot.
func (s *off) Close(ctx context.Context, _ bool) error {
	hangUp(s.disks)
	if s.q != nil {
		_ = s.q.Close()
	}
	if s.kill == nil {
		return nil
	}
	s.kill()
	select {
	case <-s.ended:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the QEMU that read the disks does not end: check that their volume answers: %w", context.Cause(ctx))
	}
}
