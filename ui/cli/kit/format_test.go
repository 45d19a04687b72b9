package kit

import (
	"strings"
	"testing"
)

func TestFormatSize(t *testing.T) {
	for n, want := range map[int64]string{
		0: "0 B", 1023: "1023 B", 1024: "1 KiB", 1536: "1.5 KiB", 500 << 20: "500 MiB", 1 << 50: "1024 TiB", 1e12: "931.3 GiB",
	} {
		if got := FormatSize(n); got != want {
			t.Errorf("%d shows as %q, want %q", n, got, want)
		}
	}
}

func TestShortenedReasonEndsInAnEllipsis(t *testing.T) {
	why := "no node can take it; not s1: 512 MiB are free, 4096 are needed; not s2: it is being drained"
	if got := ShortenReason(why); len([]rune(got)) > maxReason || !strings.HasSuffix(got, "…") {
		t.Errorf("shortenReason = %q, want at most %d characters that end in an ellipsis", got, maxReason)
	}
}
