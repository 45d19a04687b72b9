package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/crypto/bcrypt"

	"quorate/host/files/durable"
)

const (
	minPassword = 8
	maxPassword = 72 // bytes; bcrypt's limit
)

var (
	// strongHash has the formats of yescrypt, bcrypt, sha512crypt and sha256crypt (crypt(5), "Available hashing methods").
	strongHash = regexp.MustCompile(strings.ReplaceAll(
		`^\$(y\$B+\$B{0,86}\$B{43}|2[aby]\$\d\d\$B{53}|6\$(rounds=\d+\$)?B{1,16}\$B{86}|5\$(rounds=\d+\$)?B{1,16}\$B{43})$`,
		"B", `[./0-9A-Za-z]`))
	// rootEntry matches the name, the hash and the date of the last change (shadow(5)).
	rootEntry = regexp.MustCompile(`(?m)^root:[^:\n]*:[^:\n]*:`)
)

// ErrWrongPassword means that a password is not root's.
var ErrWrongPassword = errors.New("the password is wrong")

// CheckPassword validates a new password. Its errors never quote it.
func CheckPassword(password string) error {
	switch {
	case utf8.RuneCountInString(password) < minPassword:
		return fmt.Errorf("the password is too short: use at least %d characters", minPassword)
	case len(password) > maxPassword:
		return fmt.Errorf("the password is too long: use at most %d bytes", maxPassword)
	case strings.ContainsFunc(password, func(r rune) bool { return !unicode.IsPrint(r) }):
		return errors.New("the password has an invisible character, such as a tab: remove it")
	}
	return nil
}

// CheckHash validates a hash for /etc/shadow.
func CheckHash(hash string) error {
	if !strongHash.MatchString(hash) {
		return errors.New("this is not a complete yescrypt, bcrypt or SHA-2 hash: make one with `openssl passwd -6`")
	}
	return nil
}

// Hash returns a password's hash for /etc/shadow.
func Hash(password string) (string, error) {
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.DefaultCost)
	return string(hash), err
}

// SetPassword gives root a hash. It turns off password aging, because the clock of a new server may be wrong.
func (s Server) SetPassword(hash string) error {
	if err := CheckHash(hash); err != nil {
		return err
	}
	info, err := os.Stat(s.Root + "/etc/shadow")
	if err != nil {
		return err
	}
	shadow := s.Read("/etc/shadow") + "\n"
	if !rootEntry.MatchString(shadow) {
		return errors.New("/etc/shadow has no entry for root")
	}
	return durable.WriteLike(s.Root+"/etc/shadow", []byte(rootEntry.ReplaceAllLiteralString(shadow, "root:"+hash+"::")), info)
}

// VerifyPassword asks PAM's helper, which knows every hash that passwd may have written. The helper reads a string with a final
// NUL, and exits with a PAM code (Linux-PAM, modules/pam_unix/unix_chkpwd.c).
func (s Server) VerifyPassword(ctx context.Context, password string) error {
	const pamAuthErr = 7
	err := s.runWithInput(ctx, password+"\x00", "unix_chkpwd", "root", "nonull")
	if exit, is := errors.AsType[*exec.ExitError](err); is && exit.ExitCode() == pamAuthErr {
		return ErrWrongPassword
	}
	return err
}
