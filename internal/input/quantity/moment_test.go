package quantity

import (
	"strings"
	"testing"
	"time"
)

func TestMomentsAsPeopleTypeThem(t *testing.T) {
	now := time.Date(2026, 12, 24, 17, 47, 41, 0, time.FixedZone("MSK", 3*3600))
	for text, want := range map[string]string{
		"2h": "2026-12-24 15:47:41", "2 days": "2026-12-22 17:47:41", "30 мин": "2026-12-24 17:17:41", "0": "2026-12-24 17:47:41",
		"2h ago": "2026-12-24 15:47:41", "30 мин назад": "2026-12-24 17:17:41", "Yesterday": "2026-12-23 00:00:00",
		"17:30": "2026-12-24 17:30:00", "17:30:05": "2026-12-24 17:30:05", " 23:00 ": "2026-12-23 23:00:00",
		"2026-12-24": "2026-12-24 00:00:00", "2026-12-24 07:05": "2026-12-24 07:05:00", "2026-12-24t07:05": "2026-12-24 07:05:00",
		"2026-12-24T07:05:00Z": "2026-12-24 10:05:00", "24.12.2026": "2026-12-24 00:00:00", "24.12.2026 07:05": "2026-12-24 07:05:00",
	} {
		at, err := Moment(text, now)
		if got := at.In(now.Location()).Format(time.DateTime); err != nil || got != want {
			t.Errorf("%q is %s, %v, want %s", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		"2026-12-25": "in the future", "25:00": "write it as in 17:30", "2026-13-01": "write it as in 17:30",
		"2": "write 2s, 2m or 2h, or 17:30", "": "is not a time", "soon": `"soon" is not a time`,
	} {
		if at, err := Moment(text, now); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q is %v, %v, want an error with %q", text, at, err, want)
		}
	}
}
