package treecopy

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"quorate/host/files/beneath"
)

// Equal reports whether To has the same entries as From, with the same contents. It reads both in full.
func (t *Tree) Equal(ctx context.Context) (bool, error) {
	originals, err := t.list(t.From)
	if err != nil {
		return false, err
	}
	copies, err := t.list(t.To)
	if err != nil || len(copies) != len(originals) {
		return false, err
	}
	for rel, info := range originals {
		if copies[rel] == nil || copies[rel].Mode().Type() != info.Mode().Type() {
			return false, nil
		}
		from, to := filepath.Join(t.From, rel), filepath.Join(t.To, rel)
		equal := true
		if info.Mode().IsRegular() {
			equal, err = EqualFiles(ctx, from, to)
		} else if info.Mode().Type() == fs.ModeSymlink {
			equal, err = equalLinks(from, to)
		}
		if err != nil || !equal {
			return false, err
		}
	}
	return true, nil
}

func equalLinks(a, b string) (bool, error) {
	first, err := os.Readlink(a)
	if err != nil {
		return false, err
	}
	second, err := os.Readlink(b)
	return first == second, err
}

// EqualFiles reports whether two regular files have the same contents.
func EqualFiles(ctx context.Context, a, b string) (bool, error) {
	first, err := beneath.File(a, os.O_RDONLY, 0)
	if err != nil {
		return false, err
	}
	defer first.Close()
	second, err := beneath.File(b, os.O_RDONLY, 0)
	if err != nil {
		return false, err
	}
	defer second.Close()
	const chunk = 1 << 20
	x, y := make([]byte, chunk), make([]byte, chunk)
	for offset := int64(0); ctx.Err() == nil; offset += chunk {
		n, err := first.ReadAt(x, offset)
		if err != nil && !errors.Is(err, io.EOF) {
			return false, err
		}
		m, err := second.ReadAt(y, offset)
		if err != nil && !errors.Is(err, io.EOF) {
			return false, err
		}
		equal := bytes.Equal(x[:n], y[:m])
		if !equal || n < chunk {
			return equal, nil
		}
	}
	return false, context.Cause(ctx)
}
