package fill

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"quorate/internal/catalog"
	"quorate/protection"
	"quorate/protection/store"
	"quorate/resources/vm/hostfile"
)

const (
	// Stall is how long a source may take to respond until it counts as unreachable, which pauses the VM.
	Stall = 15 * time.Second
	// slowSteps is how many times longer it may take to open a source, or to map a part of a disk.
	slowSteps = 8
	// mapSize is how many bytes of a disk are mapped at once.
	mapSize = 16 << 30
	// guestReadsAtOnce is how many reads QEMU sends to an NBD server at once (MAX_NBD_REQUESTS in block/nbd.c).
	guestReadsAtOnce = 16
	// callsAtOnce is how many calls a source gets at once: those of the guest, and one of the copy.
	callsAtOnce = guestReadsAtOnce + 1
)

var errStalled = catalog.SourceHasNotResponded.Err()

// images are the open disks of a source. Several goroutines may use them at once. A call may hang, whatever its context.
type images interface {
	read(ctx context.Context, name string, offset, length int64) ([]byte, error)
	// extents returns the parts of a range that may have data, in ascending order.
	extents(ctx context.Context, name string, offset, length int64) ([]protection.Extent, error)
	close()
}

// restorePoint implements images.
type restorePoint struct{ *store.Opened }

func (p restorePoint) image(name string) (protection.Image, error) {
	i := slices.IndexFunc(p.Images, func(image protection.Image) bool { return image.Disk == name })
	if i < 0 {
		return protection.Image{}, catalog.PointLacksDisk.Err(store.ErrDamaged, name)
	}
	return p.Images[i], nil
}

func (p restorePoint) read(_ context.Context, name string, offset, length int64) ([]byte, error) {
	image, err := p.image(name)
	if err != nil {
		return nil, err
	}
	data := make([]byte, length)
	_, err = io.ReadFull(io.NewSectionReader(image.Content, offset, length), data)
	return data, err
}

func (p restorePoint) extents(_ context.Context, name string, offset, length int64) (list []protection.Extent, _ error) {
	image, err := p.image(name)
	first, _ := slices.BinarySearchFunc(image.Data, offset, func(e protection.Extent, at int64) int { return int(e.End() - 1 - at) })
	for _, e := range image.Data[first:] {
		from, to := max(e.Offset, offset), min(e.End(), offset+length)
		if from >= to {
			break
		}
		list = append(list, protection.Extent{Offset: from, Length: to - from})
	}
	return list, err
}

func (p restorePoint) close() { _ = p.Close() } // nothing was written

// source opens its images when they are needed, and again after each error. Its calls never hang.
type source struct {
	open  func(context.Context) (images, error)
	stall time.Duration

	cache blockCache

	mu      sync.Mutex
	opened  *openImages
	opening *openAttempt // nil unless one is in progress
}

// openAttempt is an attempt to open the images. Callers that wait for it share its error, instead of timing out one after the other.
type openAttempt struct {
	done chan struct{}
	err  error // nil also if the attempt was cancelled, since that concerns only its own caller
}

// openImages are images with the calls that use them.
type openImages struct {
	images
	users sync.WaitGroup
	// slots has an element for each call in progress. The wait for a slot is not part of a call's time limit, so that a slow
	// source is not considered unreachable.
	slots chan struct{}
	// stalled is the error of a call that has timed out. The calls that were waiting for a slot then fail too, instead of timing
	// out one after the other.
	stalled atomic.Pointer[error]
}

// within runs do, and waits for it until ctx is done or the limit has passed. A result that arrives later is passed to late.
func within[T any](ctx context.Context, limit time.Duration, do func(context.Context) (T, error), late func(T)) (T, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, catalog.CauseForTime.Err(errStalled, limit))
	defer cancel()
	return hostfile.Await(ctx, func() (T, error) { return do(ctx) }, late)
}

// acquire returns the open images, and adds the caller to their users.
func (s *source) acquire(ctx context.Context) (*openImages, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.opening != nil {
		if err := s.awaitOpening(); err != nil {
			return nil, err
		}
	}
	if s.opened == nil {
		if err := s.attemptOpen(ctx); err != nil {
			return nil, err
		}
	}
	s.opened.users.Add(1)
	return s.opened, nil
}

// awaitOpening returns the error of the attempt in progress. The caller holds mu, which is released meanwhile.
func (s *source) awaitOpening() error {
	attempt := s.opening
	s.mu.Unlock()
	defer s.mu.Lock()
	<-attempt.done
	return attempt.err
}

// attemptOpen opens the images. The caller holds mu, which is released meanwhile.
func (s *source) attemptOpen(ctx context.Context) error {
	attempt := &openAttempt{done: make(chan struct{})}
	defer close(attempt.done)
	s.opening = attempt
	s.mu.Unlock()
	opened, err := within(ctx, slowSteps*s.stall, s.open, images.close)
	s.mu.Lock()
	s.opening = nil
	if err == nil {
		s.opened = &openImages{images: opened, slots: make(chan struct{}, callsAtOnce)}
	} else if ctx.Err() == nil {
		attempt.err = err
	}
	return err
}

func call[T any](ctx context.Context, s *source, limit time.Duration, do func(context.Context, images) (T, error)) (zero T, _ error) {
	opened, err := s.acquire(ctx)
	if err != nil {
		return zero, err
	}
	defer opened.users.Done()
	select {
	case opened.slots <- struct{}{}:
		defer func() { <-opened.slots }()
	case <-ctx.Done():
		return zero, context.Cause(ctx)
	}
	if stalled := opened.stalled.Load(); stalled != nil {
		return zero, *stalled
	}
	value, err := within(ctx, limit, func(ctx context.Context) (T, error) { return do(ctx, opened) }, nil)
	if errors.Is(err, errStalled) {
		opened.stalled.Store(&err)
	}
	if err != nil {
		s.drop(opened)
		return zero, err
	}
	return value, nil
}

// read returns a part of a disk in a new buffer, because a read that hangs may fill it much later.
func (s *source) read(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	return call(ctx, s, s.stall, func(ctx context.Context, from images) ([]byte, error) { return from.read(ctx, name, offset, length) })
}

func (s *source) mapRange(ctx context.Context, name string, offset, length int64) ([]protection.Extent, error) {
	return call(ctx, s, slowSteps*s.stall, func(ctx context.Context, from images) ([]protection.Extent, error) {
		return from.extents(ctx, name, offset, length)
	})
}

// extents returns where a disk may have data.
func (s *source) extents(ctx context.Context, name string, size int64) (all []protection.Extent, _ error) {
	for offset := int64(0); offset < size; offset += mapSize {
		list, err := s.mapRange(ctx, name, offset, min(mapSize, size-offset))
		if err != nil {
			return nil, err
		}
		for _, e := range list {
			all = protection.AppendExtent(all, e)
		}
	}
	return all, nil
}

// confirm makes the source check that its disks have not changed, which it does for each map.
func (s *source) confirm(ctx context.Context, disks []disk) error {
	for _, d := range disks {
		if d.name == "" {
			continue
		}
		if _, err := s.mapRange(ctx, d.name, 0, 0); err != nil {
			return err
		}
	}
	return nil
}

// drop closes the images, unless they have been opened again since. nil closes any.
func (s *source) drop(opened *openImages) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for opened == nil && s.opening != nil {
		_ = s.awaitOpening() // nothing is open after an error
	}
	if s.opened != nil && (opened == nil || opened == s.opened) {
		go s.opened.closeWhenUnused() // closing a file of a share that hangs may hang too
		s.opened = nil
		s.cache.clear() // the error may mean that the source was changed
	}
}

// closeWhenUnused lets the calls in progress finish, so that one damaged block does not fail the reads of others.
func (o *openImages) closeWhenUnused() {
	o.users.Wait()
	o.close()
}

// Disks returns the disks of a restore point for a VM that must not hang with the target: a read fails after Stall. open is called
// at once, and again after an error. done closes the restore point.
func Disks(ctx context.Context, disks []protection.PointDisk, open func(context.Context) (*store.Opened, error)) (
	all []protection.Image, done func(), err error,
) {
	s := &source{stall: Stall, open: func(ctx context.Context) (images, error) {
		opened, err := open(ctx)
		return restorePoint{opened}, err
	}}
	for _, d := range disks {
		all = append(all, protection.Image{
			Name: d.File, Disk: d.Name, Size: d.Size, Data: []protection.Extent{{Length: d.Size}},
			Content: readerFunc(func(b []byte, offset int64) (int, error) { return s.readCached(ctx, d.Name, d.Size, b, offset) }),
		})
	}
	opened, err := s.acquire(ctx)
	if err == nil {
		opened.users.Done()
	}
	return all, func() { s.drop(nil) }, err
}
