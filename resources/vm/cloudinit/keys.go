package cloudinit

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"quorate/internal/catalog"
	"quorate/internal/input/edited"
)

// The lines around a public key in the form of RFC 4716, which PuTTYgen saves.
const (
	beginKey = "---- BEGIN SSH2 PUBLIC KEY ----"
	endKey   = "---- END SSH2 PUBLIC KEY ----"
)

// keys returns the public keys in OpenSSH's form.
func (c Config) keys() ([]string, error) {
	if len(c.Keys) > MaxKeys {
		return nil, catalog.SSHKeysTooLarge.Err(len(c.Keys), MaxKeys)
	}
	if len(c.Keys) == 0 {
		return nil, nil
	}
	return ParseKeys(c.Keys)
}

// ParseKeys returns the public SSH keys in a file, each as a line of authorized_keys. The file may be in UTF-16, as PowerShell writes
// it, and may have keys in the form of RFC 4716.
func ParseKeys(file []byte) (keys []string, err error) {
	text := string(edited.Text(file))
	if strings.Contains(text, "PRIVATE KEY--") || strings.Contains(text, "PRIVATE KEY --") || strings.Contains(text, "PuTTY-User-Key-File") {
		return nil, catalog.SSHKeyPrivate.Err()
	}
	lines := strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' })
	for i, line := range lines {
		lines[i] = strings.TrimSpace(line)
	}
	for ; len(lines) > 0; lines = lines[1:] {
		line := lines[0]
		switch {
		case line == "" || line[0] == '#':
			continue
		case line == beginKey:
			end := slices.Index(lines, endKey)
			if end < 0 {
				return nil, catalog.SSHKeyIncomplete.Err(endKey)
			}
			if line, err = fromRFC4716(lines[1:end]); err != nil {
				return nil, catalog.SSHKeyDamaged.Err(err)
			}
			lines = lines[end:]
		case strings.HasPrefix(line, "-----BEGIN") && strings.Contains(line, "PUBLIC KEY"):
			return nil, catalog.SSHKeyPem.Err()
		}
		if _, _, _, _, err := ssh.ParseAuthorizedKey([]byte(line)); err != nil {
			return nil, catalog.SSHKeyInvalid.Err(fmt.Sprintf("%.40q", line))
		}
		keys = append(keys, line)
	}
	if len(keys) == 0 {
		return nil, catalog.SSHKeyFileEmpty.Err()
	}
	return keys, nil
}

// fromRFC4716 converts the lines between the markers: headers, which a backslash continues, and then the key in base64 (3.3 and 3.4).
func fromRFC4716(lines []string) (string, error) {
	var comment, body string
	for line := range strings.SplitSeq(strings.ReplaceAll(strings.Join(lines, "\n"), "\\\n", ""), "\n") {
		if tag, value, isHeader := strings.Cut(line, ":"); !isHeader {
			body += line
		} else if strings.EqualFold(tag, "Comment") {
			comment = strings.Trim(value, ` "`)
		}
	}
	blob, err := base64.StdEncoding.DecodeString(body)
	if err != nil {
		return "", err
	}
	key, err := ssh.ParsePublicKey(blob)
	if err != nil {
		return "", err
	}
	return strings.TrimSpace(key.Type() + " " + body + " " + comment), nil
}
