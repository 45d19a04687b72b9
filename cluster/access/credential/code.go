package credential

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base32"
	"net/url"
	"strings"
	"time"
	"unicode"

	"github.com/pquerna/otp/hotp"
	"golang.org/x/text/unicode/norm"
)

const (
	// stepSeconds is the lifetime of a TOTP code. Authenticator apps assume 30 seconds, 6 digits and SHA-1.
	stepSeconds = 30
	keySize     = 20
	// recoveryCodes is the number of recovery codes that a user gets.
	recoveryCodes = 10
)

// NewKey returns a random TOTP key, in base32.
func NewKey() string {
	key := make([]byte, keySize)
	rand.Read(key)
	return base32.StdEncoding.EncodeToString(key)
}

// ValidKey reports whether a text has the form of a result of NewKey.
func ValidKey(text string) bool {
	key, err := base32.StdEncoding.DecodeString(text)
	return err == nil && len(key) == keySize && len(text) == base32.StdEncoding.EncodedLen(keySize)
}

// KeyURL returns the URL with which an authenticator app imports a key.
func KeyURL(key, cluster, user string) string {
	escape := func(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }
	return "otpauth://totp/" + escape(cluster) + ":" + escape(user) + "?secret=" + key + "&issuer=" + escape(cluster)
}

// withoutSeparators removes the spaces and dashes with which apps and people group the characters of a code.
func withoutSeparators(code string) string {
	return strings.Map(func(r rune) rune {
		if unicode.In(r, unicode.White_Space, unicode.Pd, unicode.Cf) {
			return -1
		}
		return unicode.ToUpper(r)
	}, norm.NFKC.String(code))
}

// StepOfCode returns the time step of a TOTP code, or 0 if the code is wrong. It accepts the adjacent steps
// too, because clocks differ and typing takes time.
func StepOfCode(key, code string, now time.Time) (step uint64) {
	code, current := withoutSeparators(code), uint64(now.Unix()/stepSeconds)
	for _, candidate := range []uint64{current - 1, current, current + 1} {
		want, err := hotp.GenerateCode(key, candidate)
		if err == nil && subtle.ConstantTimeCompare([]byte(want), []byte(code)) == 1 {
			step = candidate
		}
	}
	return step
}

// NewRecoveryCodes returns codes of 120 random bits each, and their hashes. From 112 bits on, a hash needs no salt (OWASP
// ASVS 5.0, 6.5.2).
func NewRecoveryCodes() (codes []string, hashes [][]byte) {
	for range recoveryCodes {
		text := rand.Text()
		code := strings.Join([]string{text[:4], text[4:8], text[8:12], text[12:16], text[16:20], text[20:24]}, "-")
		codes, hashes = append(codes, code), append(hashes, HashRecoveryCode(code))
	}
	return codes, hashes
}

// lookAlikes replaces the digits that base32 does not have by the letters that they resemble.
var lookAlikes = strings.NewReplacer("0", "O", "1", "I", "8", "B")

// HashRecoveryCode returns the hash of a recovery code as a user has typed it. The code is random, so a fast
// hash is enough.
func HashRecoveryCode(code string) []byte {
	sum := sha256.Sum256([]byte(lookAlikes.Replace(withoutSeparators(code))))
	return sum[:]
}
