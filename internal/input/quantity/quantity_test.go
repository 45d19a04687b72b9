package quantity

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

const (
	kib = 1 << 10
	mib = 1 << 20
	gib = 1 << 30
	tib = 1 << 40
)

func TestSizesAsPeopleTypeThem(t *testing.T) {
	for text, want := range map[string]struct{ disk, memory int64 }{
		"40GB": {40e9, 40 * gib}, "40 GB": {40e9, 40 * gib}, "40gb": {40e9, 40 * gib}, " 40 Gb ": {40e9, 40 * gib},
		"40G": {40 * gib, 40 * gib}, "40g": {40 * gib, 40 * gib}, "40Gi": {40 * gib, 40 * gib}, "40GiB": {40 * gib, 40 * gib},
		"40gib":  {40 * gib, 40 * gib},
		"40960M": {40 * gib, 40 * gib}, "2TB": {2e12, 2 * tib}, "512K": {512 * kib, 512 * kib}, "500 kB": {5e5, 500 * kib}, "7 B": {7, 7},
		"7 bytes": {7, 7},
		"1.5GiB":  {gib + gib/2, gib + gib/2}, "1,5 GiB": {gib + gib/2, gib + gib/2}, ".5GiB": {gib / 2, gib / 2}, "0.125GiB": {gib / 8, gib / 8},
		"0,125 GiB": {gib / 8, gib / 8},
		"40ГБ":      {40e9, 40 * gib}, "40 ГиБ": {40 * gib, 40 * gib}, "40 гб": {40e9, 40 * gib}, "512МБ": {512e6, 512 * mib},
		"512 МиБ": {512 * mib, 512 * mib},
		"40Г":     {40 * gib, 40 * gib}, "512М": {512 * mib, 512 * mib}, "512К": {512 * kib, 512 * kib}, "1Т": {tib, tib},
		"40 Гбайт": {40e9, 40 * gib}, "40 ГБайт": {40e9, 40 * gib},
		"40ГB": {40e9, 40 * gib}, "40 ГіБ": {40 * gib, 40 * gib}, // letters of both alphabets
		"40\u00a0GB": {40e9, 40 * gib}, "40\u2009GiB": {40 * gib, 40 * gib}, "40\u202fGiB": {40 * gib, 40 * gib},
		"\ufeff40\tGiB\u200b": {40 * gib, 40 * gib}, "４０ＧｉＢ": {40 * gib, 40 * gib},
		"40 Go": {40e9, 40 * gib}, "40 Gio": {40 * gib, 40 * gib}, // French units
		"1 500 MB": {1500e6, 1500 * mib}, "1\u202f500 MB": {1500e6, 1500 * mib}, "1'500 MB": {1500e6, 1500 * mib},
		"1’500 MB":     {1500e6, 1500 * mib},
		"1,500,000 KB": {15e8, 1500000 * kib}, "1.500.000 KB": {15e8, 1500000 * kib}, "1.500 GB": {15e8, 1536 * mib},
		"1,500.5 MB": {15005e5, 1500*mib + mib/2}, "1.500,5 MB": {15005e5, 1500*mib + mib/2},
		"1500.250 MB": {150025e4, 1500*mib + mib/4},
		"0":           {0, 0}, "1048576": {mib, mib}, "42949672960": {40 * gib, 40 * gib}, "1e9": {1e9, 1e9}, "+1GiB": {gib, gib},
		"9007199254740993": {9007199254740993, 9007199254740993},
	} {
		if got, err := Size(text, Disk); err != nil || got != want.disk {
			t.Errorf("Size(%q, Disk) = %d, %v, want %d", text, got, err, want.disk)
		}
		if got, err := Size(text, Memory); err != nil || got != want.memory {
			t.Errorf("Size(%q, Memory) = %d, %v, want %d", text, got, err, want.memory)
		}
	}
}

// wantRejected checks that an error names the value and the correct notation.
func wantRejected(t *testing.T, text string, got any, err error, remedy string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), remedy) {
		t.Errorf("%q is read as %v, error %v, want one with %q", text, got, err, remedy)
	}
	if err != nil && (len(err.Error()) > 300 || strings.ContainsAny(err.Error(), "\n\x1b")) {
		t.Errorf("error for %.20q = %q, want one line of at most 300 bytes without escape characters", text, err)
	}
}

func TestSizesThatAreRefused(t *testing.T) {
	for text, remedy := range map[string]string{
		"1,500 MB": "1.5MB or 1500MB", "1,000GiB": "1GiB or 1000GiB",
		"40": "40MiB or 40GiB", "2048": "2048MiB", "1.5": "1.5GiB",
		"": "20GiB", "GB": "20GiB", "-1GiB": "20GiB", "40 apples": "20GiB", "40GBGB": "20GiB", "40iB": "20GiB", "1.2.3GiB": "20GiB",
		"1,00,000 MB": "20GiB", "1 50 MB": "20GiB",
		"NaN": "20GiB", "Inf": "20GiB", "0x10GiB": "20GiB", ",5GiB": "20GiB", "\x1b[31m5GiB": "20GiB", "9000000TiB": "not a possible size",
		"1e99TiB":                  "not a possible size",
		strings.Repeat("9", 1<<20): "too long",
	} {
		got, err := Size(text, Disk)
		wantRejected(t, text, got, err, remedy)
	}
}

func TestRatesAsPeopleTypeThem(t *testing.T) {
	for text, want := range map[string]int64{
		"100MiB": 100 * mib, "100MB": 1e8, "100Mb": 1e8, "100 MB/s": 1e8, "100MiB/s": 100 * mib, "100 MiB / s": 100 * mib, "100MBps": 1e8,
		"100 M/s": 100 * mib, "100 МБ/с": 1e8, "0": 0,
		"1Gbit": 125e6, "1 Gbit/s": 125e6, "1Gbps": 125e6, "100 Mb/s": 125e5, "100 Мбит/с": 125e5, "100 Мб/с": 125e5, "8Mibit/s": mib,
		"10000000": 1e7,
	} {
		if got, err := Rate(text); err != nil || got != want {
			t.Errorf("Rate(%q) = %d, %v, want %d", text, got, err, want)
		}
	}
	for text, remedy := range map[string]string{
		"100mb/s": "Mbit/s or MB/s", "1 gbps": "Gbit/s or GB/s", "100": "100MiB", "fast": "100MiB/s", "1,500 MB/s": "1.5MB or 1500MB",
	} {
		got, err := Rate(text)
		wantRejected(t, text, got, err, remedy)
	}
}

func TestTimesAsPeopleTypeThem(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"1d": day, "2 days": 2 * day, "1w": 7 * day, "1 week": 7 * day, "1d12h": 36 * time.Hour, "30min": 30 * time.Minute,
		"1h30m": 90 * time.Minute, "1h 30min": 90 * time.Minute,
		"1 H 30 M": 90 * time.Minute, "90 s": 90 * time.Second, "90sec": 90 * time.Second, "2 h": 2 * time.Hour, "2\u00a0hours": 2 * time.Hour,
		"1.5h": 90 * time.Minute, "1,5 h": 90 * time.Minute,
		"500ms": 500 * time.Millisecond, "1.500s": 1500 * time.Millisecond, "1 500 ms": 1500 * time.Millisecond, "5µs": 5 * time.Microsecond,
		"5us": 5 * time.Microsecond, ".5s": 500 * time.Millisecond,
		"0": 0, "0s": 0, "30 мин": 30 * time.Minute, "2 ч": 2 * time.Hour, "5 сек": 5 * time.Second, "1 день": day,
	} {
		if got, err := Time(text); err != nil || got != want {
			t.Errorf("Time(%q) = %v, %v, want %v", text, got, err, want)
		}
	}
	for text, remedy := range map[string]string{
		"30": "30s, 30m or 30h", "1,500 ms": "1.5ms or 1500ms", "": "1h30m", "-5m": "1h30m", "5 months": "1h30m", "1:30": "1h30m", "h": "1h30m",
		"1h30": "1h30m", "1h,30m": "1h30m",
		"1e3s": "1h30m", "1h ago": "1h30m", "300000w": "longer", "9999999999999h": "longer", "200y": "1h30m", "15000w15000w": "longer",
		strings.Repeat("1h", 1<<20): "too long",
	} {
		got, err := Time(text)
		wantRejected(t, text, got, err, remedy)
	}
}

func TestEveryPrintedTimeIsReadBack(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := time.Duration(rapid.Int64Min(0).Draw(t, "time"))
		if got, err := Time(want.String()); err != nil || got != want {
			t.Fatalf("Time(%q) = %v, %v", want, got, err)
		}
	})
}

// TestEverySizeIsReadInAnySpelling checks that all spellings of a unit give the same size.
func TestEverySizeIsReadInAnySpelling(t *testing.T) {
	units := map[string]int64{
		"KiB": kib, "MiB": mib, "GiB": gib, "КиБ": kib, "МиБ": mib, "ГиБ": gib, "K": kib, "M": mib, "G": gib, "К": kib, "М": mib, "Г": gib,
	}
	rapid.Check(t, func(t *rapid.T) {
		unit := rapid.SampledFrom(slices.Sorted(maps.Keys(units))).Draw(t, "unit")
		n := rapid.Int64Range(0, 1<<33-1).Draw(t, "number")
		typed := fmt.Sprint(n) + rapid.SampledFrom([]string{"", " ", "\u00a0", "\u2009", "\t"}).Draw(t, "space") +
			rapid.SampledFrom([]func(string) string{strings.ToUpper, strings.ToLower}).Draw(t, "case")(unit)
		for _, kind := range []Kind{Disk, Memory} {
			if got, err := Size(typed, kind); err != nil || got != n*units[unit] {
				t.Fatalf("%q is %d, %v, want %d", typed, got, err, n*units[unit])
			}
		}
	})
}

func TestPercentages(t *testing.T) {
	for text, want := range map[string]uint32{"80": 80, "80%": 80, "4 %": 4, "80\u00a0%": 80, "８０％": 80, "0": 0, "400%": 400} {
		if got, err := Percent(text); err != nil || got != want {
			t.Errorf("Percent(%q) = %d, %v, want %d", text, got, err, want)
		}
	}
	for text, remedy := range map[string]string{
		"": "80%", "%": "80%", "-1": "80%", "0.8": "80%", "1,000%": "80%", "80%%": "80%", "99999999999%": "too large",
	} {
		got, err := Percent(text)
		wantRejected(t, text, got, err, remedy)
	}
}

func FuzzQuantities(f *testing.F) {
	for _, text := range []string{"40GB", "1,5 GiB", "1 500 МБ", "1h30m", "100 Mbit/s", "4 %", "1e99", "\xff5m"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, kind := range []Kind{Disk, Memory} {
			if n, err := Size(text, kind); n < 0 || err != nil && n != 0 {
				t.Errorf("Size(%q) = %d, %v, want a non-negative size, and 0 on error", text, n, err)
			}
		}
		if n, err := Rate(text); n < 0 || err != nil && n != 0 {
			t.Errorf("Rate(%q) = %d, %v, want a non-negative rate, and 0 on error", text, n, err)
		}
		d, err := Time(text)
		if d < 0 || err != nil && d != 0 {
			t.Errorf("Time(%q) = %d, %v, want a non-negative duration, and 0 on error", text, d, err)
		}
		if old, oldErr := time.ParseDuration(text); oldErr == nil && old > 0 && len(text) <= maxLength && (err != nil || old != d) {
			t.Errorf("Time(%q) = %v, %v, want %v as from time.ParseDuration", text, d, err, old)
		}
		if _, err := Percent(text); err != nil && len(err.Error()) > 1000 {
			t.Errorf("Percent error = %v, want at most 1000 bytes", err)
		}
	})
}
