package kit

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"quorate/internal/message"
)

// CommaList joins names with commas.
func CommaList(names []string) string { return strings.Join(names, ", ") }

// YesNo formats a boolean for a table.
func YesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// FormatCount formats a number with an English noun, as in "1 warning" or "2 warnings".
func FormatCount(n int32, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// FormatSize formats bytes in binary units.
func FormatSize(n int64) string { return message.SizeText(n) }

// FormatMiB formats MiB; 0 is unknown and stays empty.
func FormatMiB(mib uint64) string {
	if mib == 0 {
		return ""
	}
	return FormatSize(int64(mib) << 20)
}

// Millis converts milliseconds to a duration.
func Millis(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }

// RoundedMillis converts milliseconds to a duration, rounded to whole seconds.
func RoundedMillis(ms int64) time.Duration {
	return (time.Duration(ms) * time.Millisecond).Round(time.Second)
}

// FormatDuration formats a duration without trailing zero units.
func FormatDuration(d time.Duration) string {
	s := d.String()
	if d >= time.Minute {
		s = strings.TrimSuffix(s, "0s")
	}
	if d >= time.Hour {
		s = strings.TrimSuffix(s, "h0m") + map[bool]string{true: "h"}[strings.HasSuffix(s, "h0m")]
	}
	return s
}

// FormatMillis formats milliseconds as FormatDuration does.
func FormatMillis(ms int64) string { return FormatDuration(time.Duration(ms) * time.Millisecond) }

// FormatMinute formats a Unix time in milliseconds for a table, to the minute. It returns "" for 0.
func (a *App) FormatMinute(ms int64) string {
	if ms == 0 {
		return ""
	}
	return time.UnixMilli(ms).In(a.Zone).Format("2006-01-02 15:04")
}

// FormatTimestamp formats a Unix time in milliseconds. It returns "" for 0.
func (a *App) FormatTimestamp(ms int64) string {
	if ms == 0 {
		return ""
	}
	return time.UnixMilli(ms).In(a.Zone).Format("2006-01-02 15:04:05.000")
}

// FormatVLAN formats a VLAN tag. It returns "" for 0, which means untagged.
func FormatVLAN(tag uint32) string { return strings.TrimPrefix(strconv.Itoa(int(tag)), "0") }

// ReasonSuffix returns a colon and the sanitized reason, for the end of a message. It returns "" for an empty reason.
func ReasonSuffix(why string) string {
	if why == "" {
		return ""
	}
	return ": " + Sanitize(why)
}

// StateWithReason appends the reason to a state, unless the state is the normal one.
func StateWithReason(state, reason, good string) string {
	if reason == "" || state == good {
		return state
	}
	return state + " (" + reason + ")"
}

// maxReason limits a reason within a table, in characters: a longer one would push the next
// columns off the screen.
const maxReason = 60

// ShortenReason truncates a long reason. The show commands and -o json print the full text.
func ShortenReason(reason string) string {
	r := []rune(reason)
	if len(r) <= maxReason {
		return reason
	}
	return strings.TrimRight(string(r[:maxReason-1]), " ,;:") + "…"
}
