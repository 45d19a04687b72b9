package resources

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"quorate/internal/catalog"
)

// Limits of a name: 64 characters, even if each takes two bytes, as Cyrillic and Greek ones do.
// Names of files contain it together with other names, within 255 bytes.
const (
	maxLabel      = 64
	maxLabelBytes = 128
)

// inNames are the ASCII characters, besides letters and digits, that a name may have after its
// first character. The others have a meaning in lists (',', '|'), paths ('/') or names of cgroups
// (':'), or for shells and terminals.
const inNames = " -_.()+"

// CheckLabel checks the name of a VM, a group, a volume, a network or the like. People choose
// these names, so they may be in any script, with spaces.
//
// Replicas of different versions must get the same result, so it does not ask which characters a
// version of Unicode has. That is checked where a name is entered.
func CheckLabel(name string) error {
	switch n := utf8.RuneCountInString(name); {
	case !utf8.ValidString(name):
		return catalog.NotUTF8.Err()
	case name == "":
		return catalog.LabelEmpty.Err()
	case n > maxLabel || len(name) > maxLabelBytes:
		return catalog.LabelTooLong.Err(n, len(name), maxLabel, maxLabelBytes)
	case strings.HasSuffix(name, " ") || strings.Contains(name, "  "):
		return catalog.LabelSpaces.Err()
	}
	for i, r := range name {
		letter := r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9'
		switch {
		case letter || r == '_' || r >= utf8.RuneSelf && !hidden(r):
		case i == 0:
			return catalog.LabelFirstCharacter.Err(fmt.Sprintf("%q", r))
		case r >= utf8.RuneSelf || !strings.ContainsRune(inNames, r):
			return catalog.LabelCharacter.Err(fmt.Sprintf("%q", r))
		}
	}
	return nil
}

// hidden reports whether a character beyond ASCII is invisible, or changes how its neighbours are
// shown: controls, spaces and formats, by their Unicode blocks.
func hidden(r rune) bool { return within(hiddenBlocks, r) }

var hiddenBlocks = [][2]rune{
	{0x0080, 0x00A0}, // controls of Latin-1, and its no-break space
	{0x00AD, 0x00AD}, // soft hyphen
	{0x061C, 0x061C}, // Arabic letter mark
	{0x115F, 0x1160}, // fillers of Hangul
	{0x1680, 0x1680}, // Ogham space
	{0x180B, 0x180F}, // Mongolian selectors
	{0x2000, 0x200F}, // spaces, joiners and marks of direction
	{0x2028, 0x202F}, // separators, and embeddings of directions
	{0x205F, 0x206F}, // spaces, and isolates of directions
	{0x3000, 0x3000}, // ideographic space
	{0x3164, 0x3164}, // filler of Hangul
	{0xD800, 0xF8FF}, // surrogates and private use
	{0xFE00, 0xFE0F}, // variation selectors
	{0xFEFF, 0xFEFF}, // byte-order mark
	{0xFFA0, 0xFFA0}, // filler of Hangul
	{0xFFF0, 0xFFFF}, // specials
	{0xE0000, 0x10FFFF},
}

func within(blocks [][2]rune, r rune) bool {
	return slices.ContainsFunc(blocks, func(block [2]rune) bool { return r >= block[0] && r <= block[1] })
}

// SameLabel reports whether two names differ only in the case of their letters.
//
// Replicas of different versions must get the same result here as well. Unicode never changes the
// case of existing characters, but adds new ones. So only characters of version 15 count.
func SameLabel(a, b string) bool {
	return slices.EqualFunc([]rune(a), []rune(b), func(x, y rune) bool {
		return x == y || within(casedBlocks, x) && within(casedBlocks, y) && strings.EqualFold(string(x), string(y))
	})
}

// casedBlocks contain all characters of Unicode 15 with a case, and none that was unassigned then.
var casedBlocks = [][2]rune{
	{0x0041, 0x0377},
	{0x037B, 0x037F},
	{0x0386, 0x038A},
	{0x038C, 0x038C},
	{0x038E, 0x03A1},
	{0x03A3, 0x052F},
	{0x0531, 0x0556},
	{0x0561, 0x0586},
	{0x10A0, 0x10C5},
	{0x10C7, 0x10C7},
	{0x10CD, 0x10CD},
	{0x10D0, 0x10FF},
	{0x13A0, 0x13F5},
	{0x13F8, 0x13FD},
	{0x1C80, 0x1C88},
	{0x1C90, 0x1CBA},
	{0x1CBD, 0x1CBF},
	{0x1D79, 0x1F15},
	{0x1F18, 0x1F1D},
	{0x1F20, 0x1F45},
	{0x1F48, 0x1F4D},
	{0x1F51, 0x1F57},
	{0x1F59, 0x1F59},
	{0x1F5B, 0x1F5B},
	{0x1F5D, 0x1F5D},
	{0x1F5F, 0x1F7D},
	{0x1F80, 0x1FB3},
	{0x1FB8, 0x1FC3},
	{0x1FC8, 0x1FD1},
	{0x1FD8, 0x1FDB},
	{0x1FE0, 0x1FEC},
	{0x1FF3, 0x1FF3},
	{0x1FF8, 0x1FFC},
	{0x2126, 0x2184},
	{0x24B6, 0x24E9},
	{0x2C00, 0x2CF3},
	{0x2D00, 0x2D25},
	{0x2D27, 0x2D27},
	{0x2D2D, 0x2D2D},
	{0xA640, 0xA69B},
	{0xA722, 0xA7CA},
	{0xA7D0, 0xA7D1},
	{0xA7D6, 0xA7D9},
	{0xA7F5, 0xA7F6},
	{0xAB53, 0xAB53},
	{0xAB70, 0xABBF},
	{0xFF21, 0xFF5A},
	{0x10400, 0x1044F},
	{0x104B0, 0x104D3},
	{0x104D8, 0x104FB},
	{0x10570, 0x1057A},
	{0x1057C, 0x1058A},
	{0x1058C, 0x10592},
	{0x10594, 0x10595},
	{0x10597, 0x105A1},
	{0x105A3, 0x105B1},
	{0x105B3, 0x105B9},
	{0x105BB, 0x105BC},
	{0x10C80, 0x10CB2},
	{0x10CC0, 0x10CF2},
	{0x118A0, 0x118DF},
	{0x16E40, 0x16E7F},
	{0x1E900, 0x1E943},
}
