// Package secret keeps passwords, passphrases, tokens and keys out of places where others can read them.
//
// It reads them from files, so that they do not appear in process listings. The secret is the first non-empty
// line. The file may have been saved by any editor.
//
// It finds them in protobuf messages by the option `secrecy` of their fields, and removes them from messages, texts
// and logs.
package secret

import (
	"io"
	"os"
	"strings"

	"quorate/internal/bounded"
	"quorate/internal/input/edited"
)

// ReadFile returns the secret in a file, or "" if the file is empty. It does not block on a pipe without a
// writer.
func ReadFile(path string) (string, error) {
	text, err := bounded.ReadFile(path, bounded.Settings)
	return first(text), err
}

// Read is like ReadFile for an open reader such as standard input. It blocks until the writer is done.
func Read(r io.Reader) (string, error) {
	if f, is := r.(*os.File); is {
		text, err := bounded.Read(f, bounded.Settings)
		return first(text), err
	}
	text, err := io.ReadAll(io.LimitReader(r, bounded.Settings))
	return first(text), err
}

func first(text []byte) string {
	for line := range strings.Lines(string(edited.Text(text))) {
		if line = strings.TrimRight(line, "\r\n"); line != "" {
			return line
		}
	}
	return ""
}
