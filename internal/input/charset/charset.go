// Package charset decodes text whose encoding is given by name, as in the files of VMware and in XML.
package charset

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// codePage finds the number in names such as windows-949-2000, ibm-943_P15A-2003 and cp1252. VMware writes the names of ICU's converters.
var codePage = regexp.MustCompile(`^(?:windows|ibm|cp|ms)-?([0-9]+)`)

// codePages has the names that the WHATWG Encoding Standard uses for code pages that it does not know by number.
var codePages = map[string]string{
	"932": "shift_jis", "943": "shift_jis", "936": "gbk", "1386": "gbk", "949": "euc-kr", "1363": "euc-kr", "950": "big5", "1373": "big5",
	"5346": "windows-1250", "5347": "windows-1251", "5348": "windows-1252", "866": "ibm866", "54936": "gb18030", "65001": "utf-8",
}

// Decode converts a file to UTF-8 from the encoding that it declares, which is the first group of the declaration's match. A
// byte-order mark takes precedence, because an editor that converts a file leaves the declaration as it was.
func Decode(file []byte, declaration *regexp.Regexp) ([]byte, error) {
	from := encoding.Nop
	if match := declaration.FindSubmatch(file); match != nil {
		var err error
		if from, err = byName(string(match[1])); err != nil {
			return nil, err
		}
	}
	text, _, err := transform.Bytes(unicode.BOMOverride(from.NewDecoder()), file)
	return text, err
}

func byName(name string) (encoding.Encoding, error) {
	label := strings.ToLower(strings.TrimSpace(name))
	if strings.HasPrefix(label, "utf") { // a declaration of UTF-16 that could be read as ASCII is in a file that was saved as UTF-8
		return encoding.Nop, nil
	}
	if page := codePage.FindStringSubmatch(label); page != nil {
		label = cmp.Or(codePages[page[1]], "windows-"+page[1])
	}
	found, err := htmlindex.Get(label)
	if err != nil {
		return nil, fmt.Errorf("the encoding %.40q is not known: convert the file to UTF-8, and name that encoding in it", name)
	}
	return found, nil
}
