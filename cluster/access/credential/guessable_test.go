package credential

import (
	"bytes"
	"compress/gzip"
	"io"
	"strings"
	"testing"
)

func TestListHasEnoughPasswordsOfTheLeastLength(t *testing.T) {
	list, err := gzip.NewReader(bytes.NewReader(commonPasswords))
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(list)
	if err != nil {
		t.Fatal(err)
	}
	count := 0
	for line := range strings.SplitSeq(string(text), "\n") {
		if len(line) >= MinPasswordLength && line == fold(line) {
			count++
		}
	}
	if count < 3000 {
		t.Errorf("the list has %d passwords that are long enough, want at least 3000", count)
	}
}

func TestGuessablePasswords(t *testing.T) {
	for password, refused := range map[string]bool{
		"1234567890": true, "ＱＷＥＲＴＹＵＩＯＰ": true, "WS08R2-cl01#2026": true, "Анна-Пароль1": true, "administrator1": true,
		"the cluster is quorate": false, "7305918264407": false, "admin 730591826440": false,
	} {
		if err := CheckNewPassword("анна", password, "ws08r2-cl01"); (err != nil) != refused {
			t.Errorf("CheckNewPassword(%q) = %v, want a refusal = %v", password, err, refused)
		}
	}
}
