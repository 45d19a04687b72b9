package store

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// markerFile distinguishes a target from the directory on which its share should be mounted.
const markerFile = "quorate-backups.json"

type marker struct {
	Format int    `json:"format"`
	ID     string `json:"id,omitempty"`
}

// Init makes an existing directory a backup target, unless it already is a target.
func (s *Store) Init(ctx context.Context) error {
	_, _, err := s.Identify(ctx)
	return err
}

// Identify is like Init, and returns the target's ID for Options.ID. created reports that the directory was
// not a target before. The ID is empty for a read-only or full target that predates IDs.
func (s *Store) Identify(ctx context.Context) (id string, created bool, err error) {
	type result struct {
		id      string
		created bool
	}
	r, err := runJob(ctx, s, Pace{}, func(j *job) (result, error) {
		root, err := os.OpenRoot(s.o.Dir)
		if err != nil {
			return result{}, fmt.Errorf("the directory of a backup target must exist: %w", err)
		}
		defer root.Close()
		d := dir{root}
		m, err := d.readMarker()
		missing := errors.Is(err, fs.ErrNotExist)
		if m.ID != "" || err != nil && !missing {
			return result{id: m.ID}, err
		}
		m = marker{format, rand.Text()}
		if err = d.replaceJSON(j, markerFile, m); err != nil && !missing {
			return result{}, context.Cause(j.ctx)
		}
		return result{m.ID, missing}, err
	}, nil)
	return r.id, r.created, err
}

// Unmark undoes an Identify that has created the marker.
func (s *Store) Unmark(ctx context.Context) error {
	_, err := runInTarget(ctx, s, Pace{}, func(_ *job, d dir) (none, error) {
		return none{}, errors.Join(d.Remove(markerFile), d.sync("."))
	})
	return err
}

// open opens the target. Symbolic links cannot escape from it.
func (s *Store) open() (dir, error) {
	root, err := os.OpenRoot(s.o.Dir)
	if err == nil {
		var m marker
		if m, err = (dir{root}).readMarker(); err == nil && s.o.ID != "" && m.ID != s.o.ID {
			err = fmt.Errorf("%w: %s in %s lacks the target's ID %s; check that the right share is mounted", ErrNoStore, markerFile, s.o.Dir, s.o.ID)
		}
		if err == nil {
			return dir{root}, nil
		}
		_ = root.Close()
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: %s has no file %s; check that its share is mounted", ErrNoStore, s.o.Dir, markerFile)
	}
	return dir{}, err
}

func (d dir) readMarker() (m marker, err error) {
	text, err := d.read(markerFile, maxIndex)
	if err != nil {
		return m, err
	}
	if err := json.Unmarshal(text, &m); err != nil || m.Format != format {
		return marker{}, fmt.Errorf("%s/%s does not name format %d: it is damaged, or a later version of Quorate wrote it",
			d.Name(), markerFile, format)
	}
	return m, nil
}
