package quantity

import (
	"fmt"
	"strconv"
	"testing"

	"pgregory.net/rapid"
)

func TestPaddedNumbersKeepTheirValue(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.Int64().Draw(t, "number")
		text := fmt.Sprintf("%0*d", rapid.IntRange(0, 25).Draw(t, "width"), n)
		if got, err := strconv.ParseInt(Unpad(text), 0, 64); err != nil || got != n {
			t.Fatalf("%s is read as %d, %v", text, got, err)
		}
	})
}

// FuzzUnpad checks that Unpad changes only what Go would read as octal without a prefix, or refuse.
func FuzzUnpad(f *testing.F) {
	for _, seed := range []string{"042", "-007", "0_42", "00", "0", "09", "0x2a", "0o52", "0b11", "1_000", "0.5", "010s", ""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, gotErr := strconv.ParseInt(Unpad(text), 0, 64)
		if want, err := strconv.ParseInt(text, 10, 64); err == nil && (gotErr != nil || got != want) {
			t.Errorf("%q is read as %d, %v; want %d", text, got, gotErr, want)
		}
		for _, r := range text {
			if (r < '0' || r > '9') && r != '_' && r != '+' && r != '-' && Unpad(text) != text {
				t.Fatalf("Unpad(%q) = %q, want it unchanged", text, Unpad(text))
			}
		}
	})
}
