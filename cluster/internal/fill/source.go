package fill

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"quorate/protection"
	"quorate/protection/store"
)

// Stall is how long a restore point may take to respond until it counts as unreachable, which pauses the VM.
const Stall = 15 * time.Second

// source is a restore point that is opened when it is needed, and again after each error.
type source struct {
	open  func() (*store.Opened, error)
	stall time.Duration

	mu     sync.Mutex
	opened *store.Opened
}

func (s *source) image(name string) (protection.Image, *store.Opened, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.opened == nil {
		opened, err := s.open()
		if err != nil {
			return protection.Image{}, nil, err
		}
		s.opened = opened
	}
	i := slices.IndexFunc(s.opened.Images, func(image protection.Image) bool { return image.Disk == name })
	if i < 0 {
		return protection.Image{}, nil, fmt.Errorf("%w: the restore point has no disk %q", store.ErrDamaged, name)
	}
	return s.opened.Images[i], s.opened, nil
}

// read returns a part of a disk in a new buffer, because a read that hangs may fill it much later.
func (s *source) read(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	image, opened, err := s.image(name)
	if err != nil {
		return nil, err
	}
	data, result := make([]byte, length), make(chan error, 1)
	go func() {
		_, err := io.ReadFull(io.NewSectionReader(image.Content, offset, length), data)
		result <- err
	}()
	select {
	case err = <-result:
	case <-ctx.Done():
		err = ctx.Err()
	case <-time.After(s.stall):
		err = fmt.Errorf("the restore point has not responded for %v", s.stall)
	}
	if err != nil {
		s.drop(opened)
		return nil, err
	}
	return data, nil
}

// drop closes the restore point, unless it has been opened again since. nil closes any.
func (s *source) drop(opened *store.Opened) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.opened != nil && (opened == nil || opened == s.opened) {
		go func(o *store.Opened) { _ = o.Close() }(s.opened) // closing a file of a share that hangs may hang too
		s.opened = nil
	}
}
