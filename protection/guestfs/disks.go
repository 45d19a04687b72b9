package guestfs

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"syscall"
	"time"

	"quorate/host/system/child"
)

// Disk is a disk of a guest. Its drives have its name, and the number of their partition.
type Disk struct {
	Name             string
	Size, SectorSize int64
	Content          io.ReaderAt `json:"-"`
}

// Disks are all that a guest has. An error of their Content ends a request, so that no parser can overlook it.
type Disks []Disk

// stallLimit is how long the process may take for its next entry or data. A search has its own deadline, so a block counts too.
const stallLimit = time.Minute

// ErrStalled means that the file system loops, or that its disk does not respond.
var ErrStalled = errors.New("the next file was not read within a minute")

// processes limits the memory of all requests together.
var processes = make(chan struct{}, 8)

// downloads limits the processes whose receivers may be slow without end, so that some remain for listings.
var downloads = make(chan struct{}, cap(processes)-2)

// Stat describes one path.
func (d Disks) Stat(ctx context.Context, path string) (found Entry, err error) {
	_, err = d.ask(ctx, request{Operation: opStat, Path: path}, func(e Entry) error { found = e; return nil }, nil)
	return found, err
}

// List returns some entries of a folder, sorted by name with the folders first. The empty path has the drives.
func (d Disks) List(ctx context.Context, path string, from, limit int) (entries []Entry, hasMore bool, err error) {
	return d.collect(ctx, request{Operation: opList, Path: path, From: from, Limit: limit})
}

// Find returns the entries below a folder whose names contain a text, or match it if it has the wildcards * or ?. If its time is over, it
// returns those that it has found, with hasMore.
func (d Disks) Find(ctx context.Context, path, name string, limit int, within time.Duration) (entries []Entry, hasMore bool, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, within, ErrStalled)
	defer cancel()
	entries, hasMore, err = d.collect(ctx, request{Operation: opFind, Path: path, Name: name, Limit: limit})
	if errors.Is(err, ErrStalled) {
		return entries, true, nil
	}
	return entries, hasMore, err
}

func (d Disks) collect(ctx context.Context, r request) (entries []Entry, hasMore bool, err error) {
	hasMore, err = d.ask(ctx, r, func(e Entry) error {
		if entries = append(entries, e); len(entries) > r.Limit {
			return &ObstacleError{r.Path, damaged}
		}
		return nil
	}, nil)
	return entries, hasMore, err
}

// Read passes on a file, or a folder and all below it. open returns where the content of an entry goes. It may return nil for a folder,
// and for an entry with an obstacle.
func (d Disks) Read(ctx context.Context, path string, open func(Entry) (io.Writer, error)) error {
	select {
	case downloads <- struct{}{}:
		defer func() { <-downloads }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	var to io.Writer
	var current Entry
	var left int64
	_, err := d.ask(ctx, request{Operation: opRead, Path: path}, func(e Entry) (err error) {
		if left != 0 {
			return &ObstacleError{current.Path, damaged}
		}
		if current = e; !current.IsFolder && current.Obstacle == "" {
			left = current.Size
		}
		to, err = open(e)
		return err
	}, func(data []byte) error {
		if left -= int64(len(data)); left < 0 || to == nil {
			return &ObstacleError{current.Path, damaged}
		}
		_, err := to.Write(data)
		return err
	})
	if err == nil && left != 0 {
		return &ObstacleError{current.Path, damaged}
	}
	return err
}

// ask runs one request in a new process.
func (d Disks) ask(ctx context.Context, r request, entry func(Entry) error, data func([]byte) error) (hasMore bool, err error) {
	select {
	case processes <- struct{}{}:
		defer func() { <-processes }()
	case <-ctx.Done():
		return false, context.Cause(ctx)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	cmd := exec.CommandContext(ctx, "/proc/self/exe")
	cmd.Args, cmd.Env, cmd.Dir = []string{processName}, []string{"GOMAXPROCS=2"}, "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return false, err
	}
	if err := child.Start(cmd); err != nil {
		return false, err
	}
	defer func() { cancel(nil); _ = cmd.Wait() }() // it is killed
	stall := time.AfterFunc(stallLimit, func() { cancel(ErrStalled) })
	defer stall.Stop()

	r.Disks = d
	text, _ := json.Marshal(r) // it has only strings and numbers
	_ = writeFrame(in, frameRequest, text)
	for frames, buffer := bufio.NewReader(out), make([]byte, maxFrame); ; {
		kind, content, err := readFrame(frames, buffer)
		var block blockRequest
		var e Entry
		var end ending
		switch {
		case ctx.Err() != nil:
			return false, context.Cause(ctx)
		case err == nil && kind == frameBlock && json.Unmarshal(content, &block) == nil && d.has(block):
			if err = d.send(ctx, in, block); err == nil && r.Operation != opFind { // a search may read for long without a match
				continue
			}
		case err == nil && kind == frameEntry && json.Unmarshal(content, &e) == nil:
			stall.Stop() // the receiver may be slow
			err = entry(e)
		case err == nil && kind == frameData && data != nil:
			stall.Stop()
			err = data(content)
		case err == nil && kind == frameEnd && json.Unmarshal(content, &end) == nil:
			return end.HasMore, end.err()
		default: // it has crashed, as at its limit of memory
			return false, &ObstacleError{r.Path, damaged}
		}
		if err != nil {
			return false, err
		}
		stall.Reset(stallLimit)
	}
}

func (e ending) err() error {
	switch {
	case e.IsMissing:
		return ErrNotFound
	case e.Obstacle != nil:
		return e.Obstacle
	}
	return nil
}

func (d Disks) has(b blockRequest) bool {
	return b.Disk >= 0 && b.Disk < int64(len(d)) && b.Length > 0 && b.Length <= maxFrame && b.Offset >= 0 &&
		b.Offset <= d[b.Disk].Size-b.Length
}

// send does not wait for a disk that hangs.
func (d Disks) send(ctx context.Context, to io.Writer, b blockRequest) error {
	data, done := make([]byte, b.Length), make(chan error, 1)
	go func() {
		_, err := io.ReadFull(io.NewSectionReader(d[b.Disk].Content, b.Offset, b.Length), data)
		done <- err
	}()
	select {
	case err := <-done:
		if err == nil {
			_, _ = to.Write(data) // the next frame is missing if the process has ended
		}
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
