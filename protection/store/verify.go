package store

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"path"
	"time"

	"quorate/protection"
)

// Verify reads all data of a restore point, and returns ErrDamaged if it differs from what was written. For
// an encrypted restore point without Identities it checks the encrypted files of the chain. The result is
// recorded for List. New restore points are never based on a damaged one.
func (s *Store) Verify(ctx context.Context, r Reading) error {
	if err := protection.CheckID(r.ID); err != nil {
		return err
	}
	_, err := runInVMDir(ctx, s, r.Machine, r.Pace, func(j *job, d dir) (none, error) {
		point, err := d.point(r.ID)
		if err != nil {
			return none{}, err
		}
		err = verifyPoint(j, d, point, r)
		if _, now := d.point(r.ID); errors.Is(now, ErrNotFound) { // a merge may have changed its files
			return none{}, now
		}
		v := verdict{Point: point.Time, Verified: time.Now().UTC()}
		if errors.Is(err, ErrDamaged) {
			v.Damage = err.Error()
		} else if err != nil {
			return none{}, err
		}
		_ = d.replaceJSON(j, verdictFile(r.ID), v) // a target that is read-only or full can be verified too
		return none{}, err
	})
	return err
}

// verdict is the result of the last Verify of a restore point.
type verdict struct {
	// Point is the restore point's Time, because a later restore point may reuse its ID.
	Point    time.Time `json:"point"`
	Verified time.Time `json:"verified"`
	Damage   string    `json:"damage,omitempty"`
}

func verdictFile(id string) string { return ".verified-" + id + ".json" }

// verdict returns the last result of Verify, which is empty if it is missing or unreadable.
func (d dir) verdict(p protection.Point) (v verdict) {
	text, err := d.read(verdictFile(p.ID), maxIndex)
	if err != nil || json.Unmarshal(text, &v) != nil || !v.Point.Equal(p.Time) {
		return verdict{}
	}
	return v
}

func verifyPoint(j *job, d dir, point protection.Point, r Reading) error {
	if point.Key != "" && r.Identities == "" {
		return verifyEncrypted(&chains{job: j, dir: d}, point)
	}
	p, err := openPoint(j, d, r, allDisks)
	if err != nil {
		return err
	}
	defer p.Close()
	return p.verify()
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
	if err := c.lockForReading(p.ID); err != nil {
		return err
	}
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

// NoteDamage records in the target that a read of a restore point has failed with err, if that is ErrDamaged.
func (s *Store) NoteDamage(ctx context.Context, r Reading, err error) {
	_, _ = runInVMDir(ctx, s, r.Machine, Pace{}, func(j *job, d dir) (none, error) { // the reader reports err anyway
		d.noteDamage(j, r.ID, err)
		return none{}, nil
	})
}

// noteDamage records damage that a read has found, as a verification would.
func (d dir) noteDamage(j *job, id string, err error) {
	if !errors.Is(err, ErrDamaged) {
		return
	}
	if point, unread := d.point(id); unread == nil {
		_ = d.replaceJSON(j, verdictFile(id), verdict{Point: point.Time, Verified: time.Now().UTC(), Damage: err.Error()}) // it may be read-only
	}
}
