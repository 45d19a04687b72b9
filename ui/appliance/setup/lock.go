package setup

import (
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Lock waits until no other process holds a lock file.
func (s Server) Lock(path string) (unlock func(), err error) {
	return s.lockCall(path, unix.F_OFD_SETLKW, &unix.Flock_t{Type: unix.F_WRLCK})
}

// TryLock is Lock, but fails with unix.EAGAIN instead of waiting.
func (s Server) TryLock(path string) (unlock func(), err error) {
	return s.lockCall(path, unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})
}

// IsLocked tests a lock without taking it, which flock(2) cannot do (fcntl(2), "Open file description locks").
func (s Server) IsLocked(path string) bool {
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	if release, err := s.lockCall(path, unix.F_OFD_GETLK, &lock); err == nil {
		release()
	}
	return lock.Type != unix.F_UNLCK
}

func (s Server) lockCall(path string, command int, lock *unix.Flock_t) (release func(), err error) {
	if err := os.MkdirAll(filepath.Dir(s.Root+path), 0o700); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(s.Root+path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.FcntlFlock(f.Fd(), command, lock); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return func() { f.Close() }, nil
}
