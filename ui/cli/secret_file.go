package cli

import (
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"quorate/internal/secret"
)

// secretIn reads a secret from a file, or from standard input for -.
func secretIn(path string, in io.Reader) (string, error) {
	switch path {
	case "":
		return "", nil
	case "-":
		path = "standard input"
	default:
		f, err := os.Open(path)
		if err != nil {
			return "", fmt.Errorf("read the secret: %w", err)
		}
		defer f.Close()
		in = f
	}
	text, err := secret.Read(in)
	if err != nil {
		return "", fmt.Errorf("read the secret: %w", err)
	}
	return text, checkUTF8(path, text)
}

// secretInFile is like secretIn, but does not block on a pipe without a writer.
func secretInFile(path string) (string, error) {
	text, err := secret.ReadFile(path)
	if err != nil {
		return "", err
	}
	return text, checkUTF8(path, text)
}

// checkUTF8 refuses a text in a code page, which cannot be guessed, or in UTF-16 without a byte-order mark.
func checkUTF8(path, text string) error {
	if !utf8.ValidString(text) || strings.ContainsRune(text, 0) {
		return usage("%s is not UTF-8: save it as UTF-8", path)
	}
	return nil
}
