// Package osimage signs and verifies the update file of the appliance.
//
// The file is an ISO 9660 file system with a kernel, an initrd and a root file system. That format leaves its first 32 KiB to other uses
// (ECMA-119, 6.2.1, System Area). They hold three lines of text, followed by zeros:
//
//	quorate-image-1 ID SIZE XXH64
//	the Manifest in JSON
//	the Ed25519 signature of the first two lines, in Base64
//
// Both checksums cover all that follows the header. The first line is for the initrd, which checks the image at each boot.
package osimage

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/cespare/xxhash/v2"
)

const (
	// HeaderSize is the length of the header in bytes.
	HeaderSize = 32 << 10
	// MaxSize is the greatest length of a file in bytes, and the size of a slot on a boot disk.
	MaxSize = 2 << 30

	magic = "quorate-image-1 "
	// volumeDescriptor is how the file system begins: a primary volume descriptor (ECMA-119, 8.4) with the volume identifier at byte 40.
	volumeDescriptor = "\x01CD001"
	volumeNameOffset = 40
	volumeName       = "QUORATE_IMAGE"
)

// Why a file is refused.
var (
	ErrNotImage = errors.New("the file is not an update file of Quorate: choose the one whose name ends in .update")
	ErrUnsigned = errors.New("the update file is not signed: build it with `make iso`")
	ErrForeign  = errors.New("the update file is not signed with a key that this server trusts: get it from the builder of your images")
	ErrDamaged  = errors.New("the update file is damaged or incomplete: copy it again")
)

// Manifest describes an image.
type Manifest struct {
	// ID differs for each build, also of the same Version.
	ID      string
	Version string
	// BuiltMS is when Debian's packages were downloaded, in milliseconds since 1970.
	BuiltMS int64
	// Size includes the header.
	Size int64
	// Format is the highest database format that the image's programs read.
	Format uint32
	SHA256 string
}

// Sign completes the manifest, and writes the header of a file.
func Sign(f *os.File, m Manifest, key ed25519.PrivateKey) error {
	secure, fast := sha256.New(), xxhash.New()
	length, err := io.Copy(io.MultiWriter(secure, fast), io.NewSectionReader(f, HeaderSize, MaxSize))
	if err != nil {
		return err
	}
	m.Size = HeaderSize + length
	m.SHA256 = hex.EncodeToString(secure.Sum(nil))
	if m.Size > MaxSize {
		return fmt.Errorf("%s has more than the %d MiB that fit on a boot disk: remove packages or files", f.Name(), MaxSize>>20)
	}
	manifest, err := json.Marshal(m)
	if err != nil {
		return err
	}
	text := fmt.Appendf(nil, "%s%s %d %016x\n%s\n", magic, m.ID, m.Size, fast.Sum64(), manifest)
	text = fmt.Appendf(text, "%s\n", base64.StdEncoding.EncodeToString(ed25519.Sign(key, text)))
	block := make([]byte, HeaderSize)
	if copy(block, text) < len(text) {
		return fmt.Errorf("the manifest has %d bytes: choose a shorter version", len(manifest))
	}
	_, err = f.WriteAt(block, 0)
	return err
}

type header struct {
	Manifest
	signed, signature []byte
}

func readHeader(r io.Reader) (header, error) {
	block, err := io.ReadAll(io.LimitReader(r, HeaderSize))
	if err != nil {
		return header{}, err
	}
	if !bytes.HasPrefix(block, []byte(magic)) {
		return header{}, classifyWithoutHeader(r)
	}
	lines := bytes.SplitAfter(bytes.TrimRight(block, "\x00"), []byte("\n"))
	if len(block) < HeaderSize || len(lines) != 4 || len(lines[3]) > 0 {
		return header{}, ErrDamaged
	}
	h := header{signed: slices.Concat(lines[0], lines[1])}
	h.signature, err = base64.StdEncoding.Strict().AppendDecode(nil, lines[2])
	if err != nil || json.Unmarshal(lines[1], &h.Manifest) != nil || h.Size < HeaderSize || h.Size > MaxSize {
		return header{}, ErrDamaged
	}
	if len(h.signature) == 0 {
		return header{}, ErrUnsigned
	}
	return h, nil
}

func classifyWithoutHeader(body io.Reader) error {
	start, err := io.ReadAll(io.LimitReader(body, int64(volumeNameOffset+len(volumeName))))
	switch {
	case err != nil:
		return err
	case bytes.HasPrefix(start, []byte(volumeDescriptor)) && bytes.HasSuffix(start, []byte(volumeName)):
		return ErrUnsigned
	}
	return ErrNotImage
}

// Describe returns the manifest of an image that was verified earlier. It reads only the header.
func Describe(r io.Reader) (Manifest, error) {
	h, err := readHeader(r)
	return h.Manifest, err
}

// Verify reads a whole file. It stops after the header unless one of the keys has signed that.
func Verify(r io.Reader, keys []ed25519.PublicKey) (Manifest, error) {
	h, err := readHeader(r)
	if err != nil {
		return Manifest{}, err
	}
	if !slices.ContainsFunc(keys, func(key ed25519.PublicKey) bool { return ed25519.Verify(key, h.signed, h.signature) }) {
		return Manifest{}, ErrForeign
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, io.LimitReader(r, h.Size-HeaderSize+1)); err != nil {
		return Manifest{}, err
	}
	if hex.EncodeToString(sum.Sum(nil)) != h.SHA256 {
		return Manifest{}, ErrDamaged
	}
	return h.Manifest, nil
}

// CheckCopy reads an image that was verified earlier, and detects damage as the initrd does. It ignores what follows the image.
func CheckCopy(r io.Reader, want Manifest) error {
	h, err := readHeader(r)
	if err != nil {
		return err
	}
	sum := xxhash.New()
	if _, err := io.CopyBuffer(sum, io.LimitReader(r, h.Size-HeaderSize), make([]byte, 1<<20)); err != nil {
		return err
	}
	if h.Manifest != want || !bytes.HasPrefix(h.signed, fmt.Appendf(nil, "%s%s %d %016x\n", magic, h.ID, h.Size, sum.Sum64())) {
		return ErrDamaged
	}
	return nil
}
