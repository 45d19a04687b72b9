package schedule

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"quorate/internal/catalog"
)

const minutesOfDay = 24 * 60

// Window is the part of each day in which backups may start, in minutes since midnight. If Until is before
// From, it is on the next day. If both are equal, as in the zero value, there is no limit.
type Window struct{ From, Until int }

// Always reports whether the window is the whole day.
func (w Window) Always() bool { return w.From == w.Until }

// String formats the window in the syntax of ParseWindow.
func (w Window) String() string {
	if w.Always() {
		return "always"
	}
	return fmt.Sprintf("%02d:%02d-%02d:%02d", w.From/60, w.From%60, w.Until/60, w.Until%60)
}

func (w Window) check() error {
	if min(w.From, w.Until) < 0 || max(w.From, w.Until) >= minutesOfDay {
		return catalog.WindowOutsideDay.Err(w.From, w.Until)
	}
	return nil
}

// on returns when the window of a day opens and closes. A window that a change of the clocks skips has its
// usual length, so that no day is without one.
func (w Window) on(d int, z *time.Location) (from, until time.Time) {
	length := (w.Until - w.From + minutesOfDay) % minutesOfDay
	from, until = at(d, w.From, z), at(d, w.From+length, z)
	if !until.After(from) {
		until = from.Add(time.Duration(length) * time.Minute)
	}
	if next := at(d+1, w.From, z); until.After(next) {
		until = next
	}
	return from, until
}

const clockForm = `([0-9]{1,2})(?:[:.h]?([0-9]{2}))? ?(am|pm|h)?`

var windowForm = regexp.MustCompile(`^(?:from |с )?` + clockForm + ` ?(?:-|\.\.\.?|to|until|до) ?` + clockForm + `$`)

// ParseWindow reads a window, as in 22:00-05:00, 22-5, 10pm to 5am or always.
func ParseWindow(text string) (Window, error) {
	clean, err := plain(text)
	if err != nil {
		return Window{}, err
	}
	if clean == "" || clean == "always" || clean == "none" {
		return Window{}, nil
	}
	no := catalog.WindowInvalid.Err(text)
	m := windowForm.FindStringSubmatch(clean)
	if m == nil {
		return Window{}, no
	}
	if twelve := func(half string) bool { return half == "am" || half == "pm" }; twelve(m[3]) != twelve(m[6]) {
		return Window{}, catalog.WindowHalfAmPm.Err(text)
	}
	from, fromOK := minuteOf(m[1], m[2], m[3])
	until, untilOK := minuteOf(m[4], m[5], m[6])
	switch {
	case !fromOK || !untilOK:
		return Window{}, no
	case from == 0 && until == minutesOfDay:
		return Window{}, nil
	case from%minutesOfDay == until%minutesOfDay:
		return Window{}, catalog.WindowEmpty.Err(text)
	}
	return Window{from % minutesOfDay, until % minutesOfDay}, nil
}

// minuteOf returns the minute of the day. 24:00 is the end of the day.
func minuteOf(hour, minute, half string) (int, bool) {
	h, _ := strconv.Atoi(hour)   // digits, by clockForm
	m, _ := strconv.Atoi(minute) // or empty
	if half == "am" || half == "pm" {
		if h < 1 || h > 12 {
			return 0, false
		}
		h %= 12
		if half == "pm" {
			h += 12
		}
	}
	return h*60 + m, m < 60 && h*60+m <= minutesOfDay
}

// maxLength is how long a typed value may be, in bytes.
const maxLength = 128

// plain normalizes a text to lower case with single ASCII spaces and hyphens, because pasted text may contain
// dashes, non-breaking spaces and invisible marks.
func plain(text string) (string, error) {
	if len(text) > maxLength {
		return "", catalog.ValueTooLong.Err(len(text), maxLength)
	}
	text = strings.Map(func(r rune) rune {
		switch {
		case unicode.Is(unicode.Cf, r):
			return -1
		case unicode.Is(unicode.Pd, r), r == '−':
			return '-'
		}
		return unicode.ToLower(r)
	}, norm.NFKC.String(text))
	return strings.Join(strings.Fields(text), " "), nil
}
