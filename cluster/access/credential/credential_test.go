package credential

import (
	"bytes"
	"encoding/base32"
	"strings"
	"testing"
	"time"
)

func TestPasswordHashes(t *testing.T) {
	hash := HashPassword("caf\u00e9 au lait")
	if !strings.HasPrefix(hash, "$argon2id$v=19$m=32768,t=3,p=1$") || hash == HashPassword("caf\u00e9 au lait") {
		t.Errorf("hash = %s, want Argon2id with a random salt", hash)
	}
	for password, want := range map[string]bool{"cafe\u0301 au lait": true, "Caf\u00e9 au lait": false, "": false} {
		if PasswordMatches(hash, password) != want {
			t.Errorf("PasswordMatches(%q) = %v", password, !want)
		}
	}
	if PasswordMatches("", "") {
		t.Error("an empty password matches an empty hash")
	}
}

func TestRulesForNewPasswords(t *testing.T) {
	for password, valid := range map[string]bool{
		"десять букв": true, "ёёёёёёёёё": false, "ADMINISTRATOR": false, "a line\nbreak": false, "not \xff UTF-8": false,
		strings.Repeat("x", MaxPasswordBytes): true, strings.Repeat("x", MaxPasswordBytes+1): false,
	} {
		if err := CheckNewPassword("administrator", password); (err == nil) != valid {
			t.Errorf("CheckNewPassword(%.20q) = %v, want valid = %v", password, err, valid)
		}
	}
}

func FuzzParseHash(f *testing.F) {
	for _, parameters := range []string{"m=8,t=1,p=1", "m=4294967295,t=1,p=1", "m=8,t=0,p=1", "m=8,t=99,p=1"} {
		f.Add("$argon2id$v=19$" + parameters + "$c2FsdHNhbHQ$" + strings.Repeat("A", 43))
	}
	f.Fuzz(func(t *testing.T, text string) {
		if h, valid := parseHash(text); valid && (h.memory > maxMemoryKiB || h.passes < 1 || h.passes > maxPasses || len(h.sum) != hashSize) {
			t.Errorf("parseHash(%q) = %+v, which exceeds the limits", text, h)
		}
	})
}

func TestCodesAsPeopleTypeThem(t *testing.T) {
	key := base32.StdEncoding.EncodeToString([]byte("12345678901234567890"))
	const code, step = "081804", 1111111109 / stepSeconds // a test vector of RFC 6238, without its first two digits
	for _, c := range []struct {
		code  string
		later int64 // in steps
		want  uint64
	}{{code, 0, step}, {" 081\u00a0804", 1, step}, {"０８１-８０４", -1, step}, {code, 2, 0}, {code, -2, 0}, {"81804", 0, 0}, {"", 0, 0}} {
		if got := StepOfCode(key, c.code, time.Unix((step+c.later)*stepSeconds, 0)); got != c.want {
			t.Errorf("the step of %q, %d steps later = %d, want %d", c.code, c.later, got, c.want)
		}
	}
	if !bytes.Equal(HashRecoveryCode("abc0 18cd–efgh ijkl "), HashRecoveryCode("ABCO-IBCD-EFGH-IJKL")) {
		t.Error("a recovery code with other separators and look-alike characters has another hash")
	}
}
