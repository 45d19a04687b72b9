package nut

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
)

// maxResponse limits a list, in bytes.
const maxResponse = 1 << 20

var errNotNUT = errors.New("the response is not in the protocol of NUT")

// refusal is the name in a response ERR.
type refusal string

func (r refusal) Error() string { return fmt.Sprintf("the error %.40q", string(r)) }

// list sends a command LIST (RFC 9271, section 4.2.7), and returns the words of each line between BEGIN and END.
func list(conn io.ReadWriter, subject string) (rows [][]string, err error) {
	if _, err := io.WriteString(conn, "LIST "+subject+"\n"); err != nil {
		return nil, err
	}
	lines := bufio.NewScanner(io.LimitReader(conn, maxResponse))
	for begun := false; lines.Scan(); begun = true {
		switch words := splitWords(lines.Text()); {
		case len(words) < 2:
			return nil, errNotNUT
		case words[0] == "ERR":
			return nil, refusal(words[1])
		case !begun && words[0] != "BEGIN":
			return nil, errNotNUT
		case words[0] == "END":
			return rows, nil
		case begun:
			rows = append(rows, words)
		}
	}
	return nil, cmp.Or(lines.Err(), io.ErrUnexpectedEOF)
}

// splitWords splits a line at the spaces outside double quotes. A backslash escapes the next byte. It drops a word whose quote is not
// closed, so that one broken value does not hide the status.
func splitWords(line string) (words []string) {
	var word []byte
	var inWord, quoted, escaped bool
	for _, c := range []byte(line + " ") {
		switch {
		case escaped:
			word = append(word, c)
			escaped = false
		case c == '\\':
			escaped = true
		case c == '"':
			quoted = !quoted
		case c == ' ' && !quoted:
			if inWord {
				words = append(words, string(word))
			}
			word = word[:0]
			inWord = false
			continue
		default:
			word = append(word, c)
		}
		inWord = true
	}
	return words
}
