package webcert

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"quorate/internal/input/edited"
)

// pemBoundary matches anywhere in a line, unlike encoding/pem, which silently skips a block that is indented or that follows a file
// without a final line break.
var pemBoundary = regexp.MustCompile(`-----(BEGIN|END) *([A-Z0-9 #.]{1,40})-----`)

type pemBlock struct {
	label, body string
	line        int
}

// pemText converts a file to UTF-8 with line feeds. It refuses a file that is partly in UTF-16, as after >> in Windows PowerShell,
// because the blocks of one part would be ignored.
func pemText(file []byte) (string, error) {
	if bytes.IndexByte(file, 0) >= 0 && pemBoundary.Match(file) {
		return "", errors.New("the file mixes several encodings: give its parts as separate files, or save them as UTF-8 before you join them")
	}
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(edited.Text(file))), nil
}

// pemBlocks ignores the text around the blocks (RFC 7468, 2), and blocks that are commented out with #.
func pemBlocks(text string) ([]pemBlock, error) {
	var blocks []pemBlock
	var open *pemBlock
	var bodyStart, lineStart, number int
	var isCommentedOut bool
	for line := range strings.Lines(text) {
		number++
		isComment := strings.HasPrefix(strings.TrimSpace(line), "#")
		for _, match := range pemBoundary.FindAllStringSubmatchIndex(line, -1) {
			isBegin := line[match[2]:match[3]] == "BEGIN"
			switch {
			case isBegin && open != nil:
				return nil, missingEndError(open)
			case isBegin && isComment:
				isCommentedOut = true
			case isBegin:
				open = &pemBlock{label: line[match[4]:match[5]], line: number}
				bodyStart = lineStart + match[1]
				isCommentedOut = false
			case open != nil:
				open.body = text[bodyStart : lineStart+match[0]]
				blocks = append(blocks, *open)
				open = nil
			case !isCommentedOut && !isComment:
				return nil, fmt.Errorf("the block that ends in line %d has no BEGIN line: copy it again, including all dashes", number)
			}
		}
		lineStart += len(line)
	}
	if open != nil {
		return nil, missingEndError(open)
	}
	return blocks, nil
}

func missingEndError(block *pemBlock) error {
	return fmt.Errorf("the block in line %d has no END line: copy it again, including all dashes", block.line)
}

// decodeBase64 ignores white space (RFC 7468, 2).
func decodeBase64(text string) ([]byte, error) {
	compact := strings.Join(strings.Fields(text), "")
	return base64.StdEncoding.DecodeString(compact)
}
