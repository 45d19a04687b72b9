// Package credential hashes and checks the passwords, one-time codes and recovery codes of local users.
//
// Package signin calls it. It stores nothing, and does not limit how often or how many checks run.
package credential

import (
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/crypto/argon2"
	"golang.org/x/text/unicode/norm"

	"quorate/internal/catalog"
)

// Limits of a password.
const (
	MinPasswordLength = 10   // in characters
	MaxPasswordBytes  = 1024 // also of a directory's password
)

// Parameters of Argon2id. One thread leaves the other CPUs to raft and the leases.
const (
	memoryKiB = 32 << 10
	passes    = 3
	saltSize  = 16
	hashSize  = 32
	// A stored hash may have other parameters, up to these. It can come from an edited backup of the settings.
	maxMemoryKiB = 256 << 10
	maxPasses    = 10
)

const parametersFormat = "m=%d,t=%d,p=1"

// CheckNewPassword returns an error if a user may not choose a password. The error does not contain it. otherNames are
// names that a stranger would try besides the user's.
func CheckNewPassword(user, password string, otherNames ...string) error {
	length := utf8.RuneCountInString(norm.NFKC.String(password))
	switch {
	case len(password) > MaxPasswordBytes:
		return catalog.PasswordTooLong.Err(len(password), MaxPasswordBytes)
	case !utf8.ValidString(password) || strings.ContainsFunc(password, unicode.IsControl):
		return catalog.PasswordUntypable.Err()
	case length < MinPasswordLength:
		return catalog.PasswordTooShort.Err(length, MinPasswordLength)
	case strings.EqualFold(strings.TrimSpace(password), user):
		return catalog.PasswordIsName.Err()
	case isCommon(password):
		return catalog.PasswordCommon.Err()
	case consistsOfContext(password, append([]string{user}, otherNames...)):
		return catalog.PasswordGuessable.Err()
	}
	return nil
}

// derive normalizes the password, because keyboards differ in how they encode accented letters.
func derive(password string, salt []byte, memory, passes uint32) []byte {
	return argon2.IDKey([]byte(norm.NFKC.String(password)), salt, passes, memory, 1, hashSize)
}

// HashPassword returns a salted hash, with its parameters.
func HashPassword(password string) string {
	salt := make([]byte, saltSize)
	rand.Read(salt)
	encode := base64.RawStdEncoding.EncodeToString
	return fmt.Sprintf("$argon2id$v=%d$"+parametersFormat+"$%s$%s", argon2.Version, memoryKiB, passes, encode(salt),
		encode(derive(password, salt, memoryKiB, passes)))
}

// storedHash is a parsed result of HashPassword.
type storedHash struct {
	memory, passes uint32
	salt, sum      []byte
}

func parseHash(text string) (h storedHash, valid bool) {
	rest, valid := strings.CutPrefix(text, fmt.Sprintf("$argon2id$v=%d$", argon2.Version))
	parts := strings.Split(rest, "$")
	if !valid || len(parts) != 3 {
		return h, false
	}
	_, err := fmt.Sscanf(parts[0], parametersFormat, &h.memory, &h.passes)
	var saltErr, sumErr error
	h.salt, saltErr = base64.RawStdEncoding.DecodeString(parts[1])
	h.sum, sumErr = base64.RawStdEncoding.DecodeString(parts[2])
	return h, errors.Join(err, saltErr, sumErr) == nil && h.memory <= maxMemoryKiB && h.passes >= 1 && h.passes <= maxPasses &&
		len(h.sum) == hashSize
}

// PasswordMatches reports whether a password has a hash. It takes as long for an empty or damaged hash, so
// that its duration does not reveal whether a user exists.
func PasswordMatches(hash, password string) bool {
	h, valid := parseHash(hash)
	if !valid {
		h = storedHash{memory: memoryKiB, passes: passes, salt: make([]byte, saltSize)}
	}
	return subtle.ConstantTimeCompare(derive(password, h.salt, h.memory, h.passes), h.sum) == 1
}
