package kit

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"quorate/internal/message"
	"quorate/resources/vm"

	"quorate/ui/console/i18n"
)

// DurationValue writes a duration as a user would type it, without rounding, as in 1h30m.
func DurationValue(ms int64) string {
	if ms == 0 {
		return "0"
	}
	var text strings.Builder
	for _, unit := range []struct {
		ms   int64
		name string
	}{{86_400_000, "d"}, {3_600_000, "h"}, {60_000, "m"}, {1000, "s"}, {1, "ms"}} {
		if n := ms / unit.ms; n > 0 {
			fmt.Fprint(&text, n, unit.name)
		}
		ms %= unit.ms
	}
	return text.String()
}

// RateValue writes a number of bytes per second as a user would type it, without rounding.
func RateValue(rate uint64) string {
	for _, unit := range []struct {
		bytes uint64
		name  string
	}{{1 << 30, "GiB"}, {1e9, "GB"}, {1 << 20, "MiB"}, {1e6, "MB"}, {1 << 10, "KiB"}, {1e3, "kB"}, {1, "B"}} {
		if rate > 0 && rate%unit.bytes == 0 {
			return fmt.Sprint(rate/unit.bytes, unit.name, "/s")
		}
	}
	return "0"
}

// DurationOrEmpty is durationValue for a field in which 0 means the default.
func DurationOrEmpty(ms int64) string {
	if ms <= 0 {
		return ""
	}
	return DurationValue(ms)
}

// Unbroken keeps a figure and its unit on one line.
func Unbroken(text string) string { return strings.ReplaceAll(text, " ", "\u00a0") }

// LimitText describes a limit in bytes per second, of which 0 means none.
func (p Page) LimitText(rate uint64) string {
	if rate == 0 {
		return p.T("no limit")
	}
	return p.T("%s/s", Unbroken(message.SizeText(int64(rate))))
}

// SpanText describes a duration by its two largest units, as in "1 h 30 min".
func (p Page) SpanText(ms int64) string {
	switch d := time.Duration(ms) * time.Millisecond; {
	case d < time.Second:
		return p.T("%d ms", ms)
	case d < 10*time.Second && ms%1000 >= 100:
		return p.T("%s s", fmt.Sprintf("%d.%d", ms/1000, ms%1000/100))
	}
	var parts []string
	for _, unit := range []struct {
		ms   int64
		name i18n.Phrase
	}{{86_400_000, i18n.Say("%s d")}, {3_600_000, i18n.Say("%s h")}, {60_000, i18n.Say("%s min")}, {1000, i18n.Say("%s s")}} {
		n := ms / unit.ms
		ms %= unit.ms
		if n > 0 {
			parts = append(parts, Unbroken(p.T(unit.name.Text, fmt.Sprint(n))))
		}
		if len(parts) == 2 || len(parts) == 1 && n == 0 {
			break
		}
	}
	return strings.Join(parts, " ")
}

// Percent writes a percentage, rounded.
func Percent(x float64) string { return fmt.Sprintf("%.0f\u00a0%%", x) }

// ExactSize formats a size for a command, in the largest unit that is exact.
func ExactSize(bytes int64) string {
	for _, unit := range []struct {
		name  string
		bytes int64
	}{{"GiB", 1 << 30}, {"MiB", 1 << 20}} {
		if bytes%unit.bytes == 0 {
			return fmt.Sprint(bytes/unit.bytes, unit.name)
		}
	}
	return fmt.Sprint(bytes, "B")
}

// DecimalSize returns the size of a disk that was made from whole GB or TB, as in "5 TB", and otherwise "".
func DecimalSize(bytes int64) string {
	const gigabyte = 1_000_000_000
	gigabytes := bytes / gigabyte
	switch {
	case gigabytes == 0 || bytes%(1<<30) == 0 || vm.DiskSize(gigabytes*gigabyte) != vm.DiskSize(bytes):
		return ""
	case gigabytes%1000 == 0:
		return fmt.Sprint(gigabytes/1000, " TB")
	}
	return fmt.Sprint(gigabytes, " GB")
}

// DiskSizeText describes the size of a disk in the kind of unit in which it was typed.
func DiskSizeText(bytes int64) string { return cmp.Or(DecimalSize(bytes), message.SizeText(bytes)) }
