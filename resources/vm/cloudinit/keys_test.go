package cloudinit

import (
	"bytes"
	"compress/gzip"
	"crypto/ed25519"
	"encoding/base64"
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"
	"golang.org/x/text/encoding/unicode"
)

func TestKeysAreReadAsTheyAreSaved(t *testing.T) {
	key, err := ssh.NewPublicKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public())
	if err != nil {
		t.Fatal(err)
	}
	body := base64.StdEncoding.EncodeToString(key.Marshal())
	line := "ssh-ed25519 " + body + " anna's key"
	putty := beginKey + "\r\nSubject: anna\r\nComment: \"anna'\\\r\ns key\"\r\n" + body[:64] + "\r\n" + body[64:] + "\r\n" + endKey + "\r\n"
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(line + "\r\n" + putty)
	if err != nil {
		t.Fatal(err)
	}
	for file, n := range map[string]int{line: 1, putty: 1, putty + putty + line: 3, wide: 2} {
		if got, err := ParseKeys([]byte(file)); err != nil || !slices.Equal(got, slices.Repeat([]string{line}, n)) {
			t.Errorf("ParseKeys(%q) = %q, %v; want %d times %q", file, got, err, n, line)
		}
	}
	for file, want := range map[string]string{
		"PuTTY-User-Key-File-3: ssh-ed25519": "private", "---- BEGIN SSH2 ENCRYPTED PRIVATE KEY ----": "private",
		beginKey + "\n" + body: "incomplete", beginKey + "\n" + body[4:] + "\n" + endKey: "damaged",
		"-----BEGIN PUBLIC KEY-----": "ssh-keygen -i",
	} {
		if _, err := ParseKeys([]byte(file)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("ParseKeys(%q) = %v, want %q", file, err, want)
		}
	}
}

func TestUserDataMayBeginWithBlankLines(t *testing.T) {
	for _, want := range []string{"#cloud-config\npackages: [htop]\n", "#Cloud-Config for web\n{}\n", "#!/bin/sh\ntrue\n"} {
		if got, err := (Config{UserData: []byte("\r\n \n" + want)}).userData(); err != nil || string(got) != want {
			t.Errorf("userData = %q, %v; want %q", got, err, want)
		}
	}
}

// FuzzParseKeys checks that every key that is returned is one valid line.
func FuzzParseKeys(f *testing.F) {
	f.Add([]byte(beginKey + "\nComment: a\\\nb\nAAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\n" + endKey))
	f.Fuzz(func(t *testing.T, file []byte) {
		keys, _ := ParseKeys(file)
		for _, key := range keys {
			if _, _, _, _, err := ssh.ParseAuthorizedKey([]byte(key)); err != nil || strings.ContainsAny(key, "\r\n") {
				t.Errorf("ParseKeys(%q) gave the key %q (%v), want one valid line", file, key, err)
			}
		}
	})
}

func TestUserDataMayBeInGzip(t *testing.T) {
	for padding, isTaken := range map[int]bool{1: true, MaxUserData: false} {
		text := cloudConfig + strings.Repeat("\n", padding)
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		if _, err := w.Write([]byte(text)); err != nil || w.Close() != nil {
			t.Fatal("cannot compress")
		}
		got, err := Config{UserData: packed.Bytes()}.userData()
		if (err == nil) != isTaken || isTaken && string(got) != text {
			t.Errorf("userData of %d bytes = %.20q, %v", len(text), got, err)
		}
	}
}
