package schedule

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func zone(t testing.TB, name string) *time.Location {
	z, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return z
}

func TestValuesAsPeopleTypeThem(t *testing.T) {
	read := map[string]func(string) (string, error){
		"every":  func(s string) (string, error) { d, err := ParseEvery(s); return EveryText(d), err },
		"window": func(s string) (string, error) { w, err := ParseWindow(s); return w.String(), err },
		"keep":   func(s string) (string, error) { k, err := ParseKeep(s); return k.String(), err },
	}
	for _, c := range [][3]string{
		{"every", "1d", "1d"},
		{"every", " Daily", "1d"},
		{"every", "1,5 ч", "90min"},
		{"every", "2w", "14d"},
		{"every", "6H", "6h"},
		{"every", "30s", "!whole minutes"},
		{"every", "1", "!no unit"},
		{"every", "400d", "!366 days"},
		{"every", "", "!not a time"},
		{"window", "22:00-05:00", "22:00-05:00"},
		{"window", "\ufeff22.00 – 5.30", "22:00-05:30"},
		{"window", "22-5", "22:00-05:00"},
		{"window", "10 PM to 12am", "22:00-00:00"},
		{"window", "2200-0500", "22:00-05:00"},
		{"window", "с 22 до 24", "22:00-00:00"},
		{"window", "0:00-24:00", "always"},
		{"window", "5-5", "!ends when it begins"},
		{"window", "25-3", "!not a window"},
		{"window", "22:60-3", "!not a window"},
		{"window", "10-11pm", "!only one"},
		{"window", "22:00", "!not a window"},
		{"keep", "7d,4w,12m", "7d,4w,12m"},
		{"keep", "12 Months; 7\u00a0days, 1Y", "7d,12m,1y"},
		{"keep", "7д 4н", "7d,4w"},
		{"keep", "7d4w", "7d,4w"},
		{"keep", "10", "10"},
		{"keep", "last 3, 24h", "3,24h"},
		{"keep", "ALL", "all"},
		{"keep", "0d", "!from 1"},
		{"keep", "7d,3d", "!same unit"},
		{"keep", "30min", "!m for months"},
		{"keep", "1.5d", "!is not a retention policy"},
		{"keep", "7 4w", "!is not a retention policy"},
		{"keep", "", "!is not a retention policy"},
		{"keep", strings.Repeat("7", 1<<20), "!too long"},
	} {
		got, err := read[c[0]](c[1])
		if part, refused := strings.CutPrefix(c[2], "!"); refused && (err == nil || !strings.Contains(err.Error(), part)) ||
			!refused && (err != nil || got != c[2]) {
			t.Errorf("--%s %.40q: %q, %v; want %s", c[0], c[1], got, err, c[2])
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, s := range []string{"1d", "22:00-05:00", "10pm to 5am", "3,7d,4w,12m", "7 дней"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if d, err := ParseEvery(text); err == nil {
			if again, err := ParseEvery(EveryText(d)); err != nil || again != d {
				t.Errorf("ParseEvery(%q) = %v, and its text parses as %v, %v; want the same value", text, d, again, err)
			}
		}
		if w, err := ParseWindow(text); err == nil {
			if again, err := ParseWindow(w.String()); err != nil || again != w || w.check() != nil {
				t.Errorf("ParseWindow(%q) = %v, and its text parses as %v, %v; want the same valid window", text, w, again, err)
			}
		}
		if k, err := ParseKeep(text); err == nil {
			if again, err := ParseKeep(k.String()); err != nil || again != k {
				t.Errorf("ParseKeep(%q) = %v, and its text parses as %v, %v; want the same value", text, k, again, err)
			}
		}
	})
}

func TestNightlyBackupKeepsItsHourWhenClocksChange(t *testing.T) {
	berlin := zone(t, "Europe/Berlin")
	on := func(d, h int) time.Time { return time.Date(2026, 3, d, h, 0, 0, 0, berlin) }
	p := Plan{Every: day, Window: Window{22 * 60, 5 * 60}, Since: on(27, 12), Zone: berlin}
	for _, c := range []struct {
		now, done time.Time
		want      Verdict
		from      time.Time
	}{
		{on(27, 21), time.Time{}, Wait, time.Time{}},
		{on(27, 22), time.Time{}, Due, on(27, 22)},
		{on(28, 4), on(27, 22), Wait, time.Time{}},
		{on(29, 4), on(27, 22), Due, on(28, 22)}, // clocks were put forward at 2:00
		{on(29, 5), on(27, 22), Missed, on(28, 22)},
		{on(29, 23), on(27, 22), Missed, on(28, 22)},
		{on(29, 23), on(28, 22), Due, on(29, 22)},
	} {
		if got, s := p.Judge(c.now, c.done); got != c.want || !s.From.Equal(c.from) {
			t.Errorf("at %v: %v for %v, want %v for %v", c.now, got, s.From, c.want, c.from)
		}
	}
	if since, there := p.Recent(on(29, 21)); !there || !since.Equal(on(27, 22)) {
		t.Errorf("Recent = %v, %v; want %v, true", since, there, on(27, 22))
	}
	if _, there := p.Recent(on(28, 21)); there {
		t.Error("Recent expects a restore point before the first backup is overdue")
	}
}

func TestSlotsFollowEachOther(t *testing.T) {
	zones := []*time.Location{nil, zone(t, "Europe/Berlin"), zone(t, "America/Santiago"), zone(t, "Australia/Lord_Howe")}
	for seed := range uint64(400) {
		r := rand.New(rand.NewPCG(seed, 0))
		p := Plan{
			Every: []time.Duration{45 * time.Minute, 7 * time.Hour, day, 3 * day, 7 * day}[r.IntN(5)], Zone: zones[r.IntN(len(zones))],
			Since: time.Date(2026, 1, 1, 0, 0, r.IntN(365*86400), 0, time.UTC),
		}
		if r.IntN(3) > 0 {
			p.Window = Window{r.IntN(48) * 30, r.IntN(48) * 30}
		}
		s, there, next := p.Around(p.Since)
		if !there {
			s = next
		}
		if !s.Until.After(p.Since) || s.From.Sub(p.Since) > day+time.Hour {
			t.Fatalf("seed %d: first slot of %+v = %v, want it to end after Since and begin within 25 hours", seed, p, s)
		}
		var done time.Time
		for range 200 {
			within := s.From.Add(time.Duration(r.Int64N(int64(s.Until.Sub(s.From)))))
			if v, got := p.Judge(within, done); v != Due || !got.From.Equal(s.From) {
				t.Fatalf("seed %d: %+v at %v: %v for %v, want %v to be due", seed, p, within, v, got, s)
			}
			if v, _ := p.Judge(within, s.From); v != Wait {
				t.Fatalf("seed %d: Judge in the completed slot %v = %v, want Wait", seed, s, v)
			}
			if v, got := p.Judge(s.Until, done); v != Missed || !got.From.Equal(s.From) {
				t.Fatalf("seed %d: Judge at the end of the unused slot %v = %v for %v, want Missed for that slot", seed, s, v, got)
			}
			_, _, next := p.Around(within)
			if next.From.Before(s.Until) || next.From.Sub(s.From) > max(p.Every, day)+time.Hour ||
				p.Every >= day && next.From.Sub(s.From) < p.Every-2*time.Hour {
				t.Fatalf("seed %d: %+v: slot after %v = %v, want no overlap and about one interval between them", seed, p, s, next)
			}
			done, s = s.From, next
		}
	}
}

func TestAYearOfNightlyPoints(t *testing.T) {
	var points []time.Time
	for d := range 400 {
		points = append(points, time.Date(2026, 1, 1+d, 22, 0, 0, 0, time.UTC))
	}
	var got []string
	for i, stays := range (Keep{Days: 3, Weeks: 3, Months: 3}).Stays(points, nil) {
		if stays {
			got = append(got, points[i].Format("01-02"))
		}
	}
	if want := []string{"12-31", "01-24", "01-31", "02-02", "02-03", "02-04"}; !slices.Equal(got, want) {
		t.Errorf("%v stay, want %v", got, want)
	}
}

// Restore points are pruned after each backup. The result must equal that of pruning once at the end.
func TestRemovingEarlyLosesNothing(t *testing.T) {
	berlin := zone(t, "Europe/Berlin")
	prune := func(k Keep, points []time.Time) (out []time.Time) {
		for i, stays := range k.Stays(points, berlin) {
			if stays {
				out = append(out, points[i])
			}
		}
		return out
	}
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		k := Keep{r.IntN(3), r.IntN(3), r.IntN(8), r.IntN(5), r.IntN(4), r.IntN(2)}
		var all, left []time.Time
		now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
		for range 150 {
			now = now.Add(time.Duration(1+r.IntN([]int{40, 2000, 20000}[r.IntN(3)])) * time.Minute)
			all, left = append(all, now), prune(k, append(left, now))
		}
		if want := prune(k, all); !slices.Equal(left, want) || !slices.Contains(left, now) {
			t.Fatalf("seed %d, %v: %v are left, want %v", seed, k, left, want)
		}
		if most := k.Last + k.Hours + k.Days + k.Weeks + k.Months + k.Years; most > 0 && len(left) > most {
			t.Fatalf("seed %d, keep %v: %d restore points are left, want at most %d", seed, k, len(left), most)
		}
	}
}
