package resources

import (
	"strings"
	"testing"
	"unicode"
)

// TestNamesDifferInMoreThanCase checks that SameLabel ignores case and does not depend on the Unicode
// version, which may add capitals for existing letters.
func TestNamesDifferInMoreThanCase(t *testing.T) {
	for _, pair := range [][2]string{{"web", "WEB"}, {"бухгалтерия 1", "Бухгалтерия 1"}, {"größe", "GRÖßE"}, {"数据库", "数据库"}, {"ΣΑΣ", "σας"}} {
		if !SameLabel(pair[0], pair[1]) {
			t.Errorf("SameLabel(%s, %s) = false, want true", pair[0], pair[1])
		}
	}
	for _, pair := range [][2]string{{"web", "web1"}, {"web", "wab"}, {"", "a"}, {"數", "数"}} {
		if SameLabel(pair[0], pair[1]) {
			t.Errorf("SameLabel(%s, %s) = true, want false", pair[0], pair[1])
		}
	}
	for r := range rune(unicode.MaxRune) {
		counts := within(casedBlocks, r)
		if counts && !unicode.In(r, unicode.L, unicode.M, unicode.N, unicode.P, unicode.S, unicode.Z, unicode.C) {
			t.Fatalf("%U is in casedBlocks but unassigned, so a later Unicode version may give it a case", r)
		}
		if other := unicode.SimpleFold(r); unicode.Version == "15.0.0" &&
			SameLabel(string(r), string(other)) != strings.EqualFold(string(r), string(other)) {
			t.Fatalf("SameLabel(%c, %c) disagrees with strings.EqualFold", r, other)
		}
	}
}
