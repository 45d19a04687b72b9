package schedule

import (
	"fmt"
	"regexp"
	"time"

	"quorate/internal/catalog"
)

var timeOfDayForm = regexp.MustCompile(`^(?:at |в )?` + clockForm + `$`)

// ParseTimeOfDay reads a time as in 07:00, 7 or 7am, and returns it in minutes since midnight.
func ParseTimeOfDay(text string) (int, error) {
	clean, err := plain(text)
	if err != nil {
		return 0, err
	}
	if m := timeOfDayForm.FindStringSubmatch(clean); m != nil {
		if minute, valid := minuteOf(m[1], m[2], m[3]); valid {
			return minute % minutesOfDay, nil
		}
	}
	return 0, catalog.TimeOfDayInvalid.Err(text)
}

// TimeOfDayText formats minutes since midnight.
func TimeOfDayText(minute int) string { return fmt.Sprintf("%02d:%02d", minute/60, minute%60) }

// LastAt returns the last time, up to now, at which the clocks of a zone showed a minute of the day.
func LastAt(minute int, zone *time.Location, now time.Time) time.Time {
	today := dayOf(now, zone)
	if t := at(today, minute, zone); !t.After(now) {
		return t
	}
	return at(today-1, minute, zone)
}
