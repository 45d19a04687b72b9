package rehearsal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	"quorate/host/files/durable"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/member"
)

// The limits of a node's reports. Sizes are in bytes.
const (
	keptFor     = 30 * 24 * time.Hour
	keptReports = 100
	keptBytes   = 256 << 20
	// maxScreenshots is for all screenshots of a report together.
	maxScreenshots = 64 << 20
	maxScreenshot  = 2 << 20
)

// store is the directory with a node's reports. Each has a directory that is named after its ID.
type store string

func storeOf(m *member.Member) store {
	return store(filepath.Join(m.Server.Opt.StateDir, "rehearsals", m.ID.ClusterID))
}

func (s store) dir(id uint64) string        { return filepath.Join(string(s), strconv.FormatUint(id, 10)) }
func (s store) reportFile(id uint64) string { return filepath.Join(s.dir(id), "report") }
func (s store) ageFile(id uint64) string    { return filepath.Join(s.dir(id), "age") }

func (s store) screenshotFile(id uint64, number int32) string {
	return filepath.Join(s.dir(id), fmt.Sprint(number, ".png"))
}

// ids returns the IDs of the reports, the oldest first.
func (s store) ids() (ids []uint64) {
	entries, _ := os.ReadDir(string(s)) // the first report creates the directory
	for _, e := range entries {
		if id, err := strconv.ParseUint(e.Name(), 10, 64); err == nil {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

func (s store) has(id uint64) bool {
	_, err := os.Stat(s.reportFile(id))
	return err == nil
}

// create replaces a report with the same ID, which a cluster that was restored from a backup may assign again.
func (s store) create(report *apipb.Rehearsal) error {
	if err := errors.Join(s.remove(report.Id), os.MkdirAll(s.dir(report.Id), 0o700)); err != nil {
		return err
	}
	return s.save(report)
}

func (s store) save(report *apipb.Rehearsal) error {
	data, err := proto.Marshal(report)
	if err != nil {
		return err
	}
	return durable.Write(s.reportFile(report.Id), data, 0o600)
}

func (s store) load(id uint64) (*apipb.Rehearsal, error) {
	data, err := os.ReadFile(s.reportFile(id))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, rpcerr.NotFound(catalog.NoSuchRehearsal.Err(id))
	} else if err != nil {
		return nil, err
	}
	report := &apipb.Rehearsal{}
	return report, proto.Unmarshal(data, report)
}

// saveScreenshot stores the picture of one of a report's VMs, of which there are count.
func (s store) saveScreenshot(id uint64, number int32, picture []byte, count int) error {
	picture, err := shrinkPNG(picture, min(maxScreenshot, maxScreenshots/count))
	if err != nil {
		return err
	}
	return durable.Write(s.screenshotFile(id, number), picture, 0o600)
}

func (s store) loadScreenshot(id uint64, number int32) ([]byte, error) {
	picture, err := os.ReadFile(s.screenshotFile(id, number))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, rpcerr.NotFound(catalog.NoRehearsalScreenshot.Err(id, number))
	}
	return picture, err
}

func (s store) remove(id uint64) error { return os.RemoveAll(s.dir(id)) }

// prune makes the reports older by the time that has passed. It removes those that are too old, and the oldest ones beyond the limits.
// It uses no dates, because a wall clock may be wrong by years.
func (s store) prune(passed time.Duration, isActive func(id uint64) bool) (err error) {
	count, total := 0, int64(0)
	for _, id := range slices.Backward(s.ids()) {
		count++
		total += s.size(id)
		age := s.age(id) + passed
		switch {
		case isActive(id):
		case count > keptReports || total > keptBytes || age > keptFor:
			err = errors.Join(err, s.remove(id))
		case passed > 0:
			err = errors.Join(err, durable.Write(s.ageFile(id), []byte(age.String()), 0o600))
		}
	}
	return err
}

// age returns for how long clusterd has run since the end of a rehearsal, or 0 if that is not known.
func (s store) age(id uint64) time.Duration {
	text, _ := os.ReadFile(s.ageFile(id)) // a new report has no such file
	age, _ := time.ParseDuration(string(text))
	return age
}

func (s store) size(id uint64) (bytes int64) {
	entries, _ := os.ReadDir(s.dir(id)) // it may have been removed meanwhile
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}
