package schedule

import "testing"

func TestTimesOfDayAsPeopleTypeThem(t *testing.T) {
	for text, want := range map[string]string{
		"07:00": "07:00", "7": "07:00", " 7 AM ": "07:00", "7.30pm": "19:30", "12am": "00:00", "24:00": "00:00",
		"0730": "07:30", "в 7:05": "07:05",
		"25:00": "", "7:60": "", "": "", "7-8": "", "13pm": "",
	} {
		if minute, err := ParseTimeOfDay(text); (err != nil) != (want == "") || err == nil && TimeOfDayText(minute) != want {
			t.Errorf("ParseTimeOfDay(%q) = %s, %v, want %q", text, TimeOfDayText(minute), err, want)
		}
	}
}

func FuzzTimeOfDay(f *testing.F) {
	for minute := 0; minute < minutesOfDay; minute += 97 {
		f.Add(TimeOfDayText(minute))
	}
	f.Fuzz(func(t *testing.T, text string) {
		minute, err := ParseTimeOfDay(text)
		if again, _ := ParseTimeOfDay(TimeOfDayText(minute)); err == nil && (minute < 0 || minute >= minutesOfDay || again != minute) {
			t.Errorf("ParseTimeOfDay(%q) = %d, and its text gives %d", text, minute, again)
		}
	})
}
