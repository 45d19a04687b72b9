// Package charset decodes text whose encoding is given by name, as in the files of VMware and in XML.
package charset

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/text/encoding/htmlindex"
)

// codePage finds the number in names such as windows-949-2000, ibm-943_P15A-2003 and cp1252. VMware writes the names of ICU's converters.
var codePage = regexp.MustCompile(`^(?:windows|ibm|cp|ms)-?([0-9]+)`)

// codePages has the names that the WHATWG Encoding Standard uses for code pages that it does not know by number.
var codePages = map[string]string{
	"932": "shift_jis", "943": "shift_jis", "936": "gbk", "1386": "gbk", "949": "euc-kr", "1363": "euc-kr", "950": "big5", "1373": "big5",
	"5346": "windows-1250", "5347": "windows-1251", "5348": "windows-1252", "866": "ibm866", "54936": "gb18030", "65001": "utf-8",
}

// Decode converts text to UTF-8. An unknown encoding is an error only if the text is not plain ASCII.
func Decode(name string, text []byte) ([]byte, error) {
	if !slices.ContainsFunc(text, func(b byte) bool { return b >= 0x80 }) {
		return text, nil
	}
	label := strings.ToLower(strings.TrimSpace(name))
	if page := codePage.FindStringSubmatch(label); page != nil {
		if label = codePages[page[1]]; label == "" {
			label = "windows-" + page[1]
		}
	}
	from, err := htmlindex.Get(label)
	if err != nil {
		return nil, fmt.Errorf("the encoding %.40q is not known: convert the file to UTF-8, and name that encoding in it", name)
	}
	return from.NewDecoder().Bytes(text)
}
