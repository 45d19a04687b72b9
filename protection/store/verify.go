package store

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"path"

	"quorate/protection"
)

// Verify reads all that a point needs from the target, and returns ErrDamaged if it is not what was
// written. For an encrypted point without Identities it checks the encrypted files of its chain.
func (s *Store) Verify(ctx context.Context, r Reading) error {
	if err := protection.CheckID(r.ID); err != nil {
		return err
	}
	_, err := withinMachine(ctx, s, r.Machine, r.Pace, func(j *job, d dir) (none, error) {
		point, err := d.point(r.ID)
		if err != nil {
			return none{}, err
		}
		if point.Key != "" && r.Identities == "" {
			return none{}, verifyEncrypted(&chains{job: j, dir: d}, point)
		}
		p, err := openPoint(j, d, r, allDisks)
		if err != nil {
			return none{}, err
		}
		defer p.Close()
		if err = p.verify(); errors.Is(err, ErrDamaged) {
			if _, now := d.point(r.ID); errors.Is(now, ErrNotFound) { // a merge has changed its files meanwhile
				return none{}, now
			}
		}
		return none{}, err
	})
	return err
}

func (p *reader) verify() error {
	if _, err := p.files(); err != nil {
		return err
	}
	if err := p.countData(); err != nil {
		return err
	}
	for _, d := range p.disks {
		if err := d.each(p.job, func(int64, []byte) error { return nil }); err != nil {
			return err
		}
	}
	return nil
}

func verifyEncrypted(c *chains, p protection.Point) error {
	defer c.Close()
	type fixed struct {
		file io.Reader
		name string
		sum  string
	}
	var all []fixed
	add := func(of protection.Point, files ...string) error {
		for _, file := range files {
			name := path.Join(of.ID, file)
			f, size, err := c.file(name)
			if err != nil {
				return err
			}
			c.job.count(protection.Progress{Total: size})
			all = append(all, fixed{f, name, of.Checksums[file]})
		}
		return nil
	}
	if err := add(p, smallFiles+ageSuffix, sumsKeyFile+ageSuffix); err != nil {
		return err
	}
	for _, disk := range p.Disks {
		links, err := c.links(p, disk)
		if err == nil {
			_, err = c.sums(links)
		}
		for _, l := range links {
			if err == nil {
				err = add(l.point, disk.File+imageSuffix+headSuffix, disk.File+imageSuffix+bodySuffix)
			}
		}
		if err != nil {
			return err
		}
	}
	for _, f := range all {
		if sum, err := checksum(c.job, f.file); err != nil {
			return err
		} else if sum != f.sum {
			return damaged(f.name, errSums)
		}
	}
	return nil
}

// checksum is the SHA-256 of a file, in hexadecimal.
func checksum(j *job, f io.Reader) (string, error) {
	h, buffer := sha256.New(), make([]byte, readSize)
	for {
		n, err := io.CopyBuffer(h, io.LimitReader(f, readSize), buffer)
		if err == nil {
			err = j.throttle(n)
		}
		if err == nil {
			err = j.step()
		}
		if err != nil || n == 0 {
			return hex.EncodeToString(h.Sum(nil)), err
		}
		j.count(protection.Progress{Done: n})
	}
}
