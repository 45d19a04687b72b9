package settings

import (
	"fmt"
	"io/fs"
	"regexp"
	"strconv"
	"strings"
)

const (
	blockBegin     = "# BEGIN Quorate: the cluster's settings overwrite this block. Original mode: "
	blockEnd       = "# END Quorate\n"
	disabledPrefix = "#quorate-disabled# "
	modeOfNoFile   = "none"
)

var blockPattern = regexp.MustCompile(`(?ms)^` + regexp.QuoteMeta(blockBegin) + `([0-7]{3}|` + modeOfNoFile + `)\n.*?^` + blockEnd)

// overlay is a reversible edit of a file that has no drop-in directory: it adds a marked block, and comments out the lines that
// the block replaces. The file itself holds its original, so one atomic write changes both, and an administrator's edits of
// other lines survive the removal. The zero value restores the original.
type overlay struct {
	lines    []string       // contents of the block
	replaces *regexp.Regexp // matches the lines to comment out
	section  string         // header of the INI section to edit, or empty for the whole file
	private  bool           // only root may read the result
}

func (o overlay) apply(current file) file {
	original := withoutOverlay(current)
	if len(o.lines) == 0 {
		return original
	}
	result := file{exists: true, mode: 0o644}
	originalMode := modeOfNoFile
	if original.exists {
		result.mode = original.mode
		originalMode = fmt.Sprintf("%03o", uint32(original.mode))
	}
	if o.private {
		result.mode = 0o600
	}
	var text strings.Builder
	offset := 0 // of the block
	inSection := o.section == ""
	for line := range strings.Lines(original.text) {
		isHeader := o.section != "" && strings.HasPrefix(strings.TrimSpace(line), "[")
		if isHeader {
			inSection = strings.HasPrefix(strings.TrimSpace(line), o.section)
		}
		if inSection && o.replaces.MatchString(line) {
			text.WriteString(disabledPrefix)
		}
		text.WriteString(line)
		if isHeader && inSection && offset == 0 && strings.HasSuffix(line, "\n") {
			offset = text.Len()
		}
	}
	body := strings.Join(o.lines, "\n") + "\n"
	if o.section != "" && offset == 0 {
		body = o.section + "\n" + body
	}
	result.text = text.String()[:offset] + blockBegin + originalMode + "\n" + body + blockEnd + text.String()[offset:]
	return result
}

// withoutOverlay returns a file as it was before overlay.apply.
func withoutOverlay(f file) file {
	match := blockPattern.FindStringSubmatch(f.text)
	var text strings.Builder
	for line := range strings.Lines(blockPattern.ReplaceAllString(f.text, "")) {
		text.WriteString(strings.TrimPrefix(line, disabledPrefix))
	}
	f.text = text.String()
	if match == nil {
		return f
	}
	if mode, err := strconv.ParseUint(match[1], 8, 9); err == nil {
		f.mode = fs.FileMode(mode)
	} else if f.text == "" {
		return file{}
	}
	return f
}
