package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"quorate/internal/input/edited"
	"quorate/protection"
	"quorate/protection/store/qcow2"

	"filippo.io/age"
)

// Files of an encrypted restore point. An image is stored in two parts, because its header is known last.
const (
	ageSuffix  = ".age"
	headSuffix = ".1" + ageSuffix
	bodySuffix = ".2" + ageSuffix
	// sumsKeyFile has the key of the blocks' checksums.
	sumsKeyFile = "sums.key"
)

// encryption holds the recipients of new restore points. The zero value means no encryption.
type encryption struct {
	recipients []age.Recipient
	// sumsKey is derived from the public keys, which the nodes know and the target does not.
	sumsKey []byte
}

// id returns the value for Point.Key.
func (e encryption) id() string {
	if e.sumsKey == nil {
		return ""
	}
	s := sha256.Sum256(e.sumsKey)
	return hex.EncodeToString(s[:8])
}

// CheckRecipients returns an error unless all are public keys of age that can be used together.
func CheckRecipients(recipients []string) error {
	_, err := newEncryption(recipients)
	return err
}

func newEncryption(recipients []string) (e encryption, err error) {
	if len(recipients) == 0 {
		return e, nil
	}
	var keys []string
	for i, text := range recipients {
		text = strings.ToLower(strings.TrimSpace(string(edited.Text([]byte(text)))))
		if strings.Contains(text, "age-secret-key-") {
			return e, fmt.Errorf("key %d is a private key, which no node should have: give the public key, which `age-keygen -y FILE` prints", i+1)
		}
		parsed, err := age.ParseRecipients(strings.NewReader(text))
		if err != nil || len(parsed) != 1 {
			return e, fmt.Errorf("%.80q is not a public key of age, which begins with age1: `age-keygen -o FILE` makes one", text)
		}
		e.recipients, keys = append(e.recipients, parsed[0]), append(keys, fmt.Sprint(parsed[0]))
	}
	if _, err := age.Encrypt(io.Discard, e.recipients...); err != nil {
		return e, fmt.Errorf("these keys cannot be used together: %w", err)
	}
	slices.Sort(keys)
	key := sha256.Sum256([]byte("quorate block checksums\n" + strings.Join(slices.Compact(keys), "\n")))
	e.sumsKey = key[:]
	return e, nil
}

// identitiesFor parses the private keys for a restore point. It returns nil if the restore point is not
// encrypted.
func identitiesFor(p protection.Point, text string) ([]age.Identity, error) {
	if p.Key == "" {
		return nil, nil
	}
	if strings.TrimSpace(text) == "" {
		return nil, fmt.Errorf("%w: %s of %s", ErrNeedsKey, p.ID, p.Machine)
	}
	lines := strings.Split(string(edited.Text([]byte(text))), "\n")
	for i := range lines {
		lines[i] = strings.TrimSpace(lines[i])
	}
	identities, err := age.ParseIdentities(strings.NewReader(strings.Join(lines, "\n")))
	if err != nil { // the error's text could reveal part of the key
		return nil, fmt.Errorf("%w: the key must be a file of age-keygen, with a line that begins with AGE-SECRET-KEY-", ErrNeedsKey)
	}
	return identities, nil
}

// maxSmallFiles limits the archive of a restore point's small files, in bytes.
const maxSmallFiles = 128 << 20

// smallFile reads, verifies and, if necessary, decrypts an immutable file of a restore point.
func (c *chains) smallFile(p protection.Point, file string) ([]byte, error) {
	if p.Key != "" {
		file += ageSuffix
	}
	name := path.Join(p.ID, file)
	text, err := c.dir.read(name, 2*maxSmallFiles)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, damaged(name, err)
	} else if err != nil {
		return nil, err
	}
	if s := sha256.Sum256(text); hex.EncodeToString(s[:]) != p.Checksums[file] {
		return nil, damaged(name, errSums)
	}
	if p.Key == "" {
		return text, nil
	}
	plain, err := age.Decrypt(bytes.NewReader(text), c.identities...)
	if err != nil { // the file is unchanged since it was written
		return nil, fmt.Errorf("%w: the given key is not one of those of %s", ErrNeedsKey, p.ID)
	}
	return io.ReadAll(plain)
}

// decrypted reads an encrypted file. A decryption error means damage, unless the target's I/O failed.
type decrypted struct {
	name  string
	plain io.ReaderAt
}

func (d decrypted) explain(err error) error {
	var failed *fs.PathError
	if err == nil || err == io.EOF || errors.As(err, &failed) { //nolint:errorlint // io.ReaderAt returns it unwrapped
		return err
	}
	return damaged(d.name, err)
}

// ReadAt implements io.ReaderAt.
func (d decrypted) ReadAt(b []byte, at int64) (int, error) {
	n, err := d.plain.ReadAt(b, at)
	return n, d.explain(err)
}

// parts is an image of two files. No read crosses from the first cluster into the second.
type parts [2]decrypted

// ReadAt implements io.ReaderAt.
func (p parts) ReadAt(b []byte, at int64) (int, error) {
	if at < qcow2.Cluster {
		return p[0].ReadAt(b, at)
	}
	return p[1].ReadAt(b, at-qcow2.Cluster)
}

func (c *chains) decryptImage(name string) (p parts, err error) {
	for i, suffix := range []string{headSuffix, bodySuffix} {
		p[i].name = name + suffix
		f, size, err := c.file(p[i].name)
		if err != nil {
			return p, err
		}
		if p[i].plain, _, err = age.DecryptReaderAt(f, size, c.identities...); err != nil {
			return p, p[i].explain(err)
		}
	}
	return p, nil
}
