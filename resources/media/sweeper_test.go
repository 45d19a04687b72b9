package media

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestUploadIsKeptForADayAfterItsLastChangeWhateverItsDate(t *testing.T) {
	for _, years := range []int{-6, 6} {
		s, p, _ := halfUploaded(t)
		setDate := func(file string, date time.Time) {
			if err := os.Chtimes(filepath.Join(s.Folder, file), date, date); err != nil {
				t.Fatal(err)
			}
		}
		var sweeper Sweeper
		began := time.Now()
		sweep := func(after time.Duration, want int) {
			t.Helper()
			err := sweeper.Clean(s, began.Add(after))
			if files := entries(t, s); err != nil || len(files) != want {
				t.Errorf("with dates %d years off, Clean after %s = %v and leaves %q, want %d files", years, after, err, files, want)
			}
		}
		date := began.AddDate(years, 0, 0)
		setDate(partialPrefix+p.ID, date)
		setDate(partialPrefix+p.ID+recordSuffix, date)
		sweep(0, 2)
		sweep(keepPartial-time.Minute, 2)
		setDate(partialPrefix+p.ID+recordSuffix, date.Add(time.Second))
		sweep(keepPartial, 2)
		sweep(2*keepPartial-time.Minute, 2)
		sweep(2*keepPartial, 0)
	}
}
