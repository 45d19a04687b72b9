package witness

import (
	"context"
	"io"

	"quorate/host/disk"
)

// Files is the file system of a share, as one node has it mounted. A simulator replaces it. Each
// call can be abandoned with its context, and may still take effect later.
type Files interface {
	// Mkdir creates a new directory. It returns ErrUnguarded unless the parent is suitable for a witness.
	Mkdir(ctx context.Context, dir string) error
	// Create creates a file with data. When it returns, the file, its directory and their names are durable.
	Create(ctx context.Context, path string, data []byte) error
	// OpenHead opens a file whose lock protects the writes made through it.
	OpenHead(ctx context.Context, path string) (Head, error)
	// OpenLog opens a file as a disk. With a size in bytes it is created again, and replaces one of
	// that name.
	OpenLog(ctx context.Context, path string, size int64) (LogFile, error)
	// Logs returns the paths of the logs in a directory.
	Logs(ctx context.Context, folder string) ([]string, error)
	// Remove removes a file or an empty directory.
	Remove(ctx context.Context, path string) error
}

// LogFile is a disk that can be closed.
type LogFile interface {
	disk.Device
	io.Closer
}

// Head is the open head of a share in one session.
type Head interface {
	// Read fills b from the beginning of the file, without caches.
	Read(ctx context.Context, b []byte) error
	// Write writes at off; the data is durable when it returns. It fails if this session had the
	// lock and has lost it.
	Write(ctx context.Context, b []byte, off int64) error
	// Lock takes the lock, which belongs only to this session; disk.ErrConflict means that another
	// session has it.
	Lock(ctx context.Context) error
	Unlock(ctx context.Context) error
	// Close releases the lock. It does not wait for an unresponsive server: the lock is released when the
	// server returns, or the server breaks it. The lock must outlast an abandoned Write, which could otherwise
	// replace the heartbeat of the next host.
	Close() error
}
