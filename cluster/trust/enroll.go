package trust

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"quorate/internal/bounded"
	"quorate/internal/input/edited"
)

// linePrefix begins every enrolment line and contains its version.
const linePrefix = "quorate1"

// SecretSize is the size of a one-time secret and of an enrolment key, in bytes.
const SecretSize = 32

// Line is the enrolment line of a node that is not in a cluster.
type Line struct {
	Name        string
	Address     string // host:port of its clusterd
	Fingerprint string // of the node's self-signed certificate
	Secret      []byte // SecretSize bytes, valid for joining once
}

// String is the line to copy.
func (l Line) String() string {
	return strings.Join([]string{linePrefix, l.Name, l.Address, l.Fingerprint, base64.RawURLEncoding.EncodeToString(l.Secret)}, ",")
}

// IsLine tells an enrolment line from a bare name or address.
func IsLine(s string) bool { return strings.Contains(s, ",") }

// ParseLine reads an enrolment line.
func ParseLine(s string) (Line, error) {
	parts := strings.Split(strings.TrimSpace(s), ",")
	if len(parts) != 5 || parts[0] != linePrefix {
		return Line{}, fmt.Errorf("%.40q is not an enrolment line: copy the whole line that `clusterctl node enroll` printed on the new node. "+
			"Name several nodes one by one, as in --node s1 --node s2", s)
	}
	l := Line{Name: parts[1], Address: parts[2], Fingerprint: parts[3]}
	var err error
	if l.Secret, err = base64.RawURLEncoding.DecodeString(parts[4]); err != nil || len(l.Secret) != SecretSize {
		return Line{}, fmt.Errorf("the secret in the enrolment line of %s is damaged: copy the whole line again", l.Name)
	}
	if l.Name == "" || l.Address == "" || len(l.Fingerprint) != 64 {
		return Line{}, fmt.Errorf("the enrolment line %.40q lacks a name, an address or a fingerprint: copy the whole line again", s)
	}
	return l, nil
}

// NewSecret generates a one-time secret, a gossip key or a nonce.
func NewSecret() ([]byte, error) {
	b := make([]byte, SecretSize)
	_, err := rand.Read(b)
	return b, err
}

// LoadEnrollKey reads a shared enrolment key: base64 of at least SecretSize bytes. It returns nil
// without an error if the file does not exist.
func LoadEnrollKey(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	if info.Mode().Perm()&0o077 != 0 {
		return nil, fmt.Errorf("%s is readable by others (mode %04o): run chmod 600, and create a new key if others had access",
			path, info.Mode().Perm())
	}
	text, err := bounded.ReadFile(path, bounded.Settings)
	if err != nil {
		return nil, err
	}
	key, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(edited.Text(text))))
	if err != nil {
		return nil, fmt.Errorf("%s is not base64: make one with `head -c 32 /dev/urandom | base64`", path)
	}
	if len(key) < SecretSize {
		return nil, fmt.Errorf("%s has %d bytes, but needs at least %d: make one with `head -c 32 /dev/urandom | base64`",
			path, len(key), SecretSize)
	}
	return key, nil
}

// Side identifies the party that creates a proof. One side's proof is not valid for the other.
type Side string

// The two sides of an enrolment.
const (
	Creator Side = "creator"
	NewNode Side = "new node"
)

// Proof proves that its maker knows secret, on the connection whose server showed fingerprint, for
// this pair of nonces. A man in the middle has another fingerprint, and so no valid proof.
func Proof(secret []byte, side Side, fingerprint string, creatorNonce, nodeNonce []byte) []byte {
	mac := hmac.New(sha256.New, secret)
	fmt.Fprintf(mac, "quorate enrolment 1\x00%s\x00%s\x00", side, fingerprint)
	for _, n := range [][]byte{creatorNonce, nodeNonce} {
		fmt.Fprintf(mac, "%d:", len(n))
		mac.Write(n)
	}
	return mac.Sum(nil)
}

// ProofValid compares in constant time.
func ProofValid(got, want []byte) bool { return subtle.ConstantTimeCompare(got, want) == 1 }
