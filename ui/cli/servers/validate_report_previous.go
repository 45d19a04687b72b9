package servers

import (
	"errors"
	"html"
	"io"
	"io/fs"
	"os"
	"regexp"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"quorate/cluster/api/apipb"
	"quorate/host/files/durable"
)

// maxReport limits how much of an earlier report is read: 64 nodes with hundreds of LUNs need less.
const maxReport = 32 << 20

// reportData matches the place where report.html keeps the data of a report.
var reportData = regexp.MustCompile(`<meta name="quorate-validation" content="([^"]*)">`)

// readPreviousReport reads the report embedded in the file at path, or returns nil if there is none.
func readPreviousReport(path string) *apipb.Report {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	page, err := io.ReadAll(io.LimitReader(f, maxReport))
	if err != nil {
		return nil
	}
	m := reportData.FindSubmatch(page)
	r := &apipb.Report{}
	if m == nil || (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(html.UnescapeString(string(m[1]))), r) != nil {
		return nil
	}
	return r
}

// difference is a check whose result differs from the previous report. A result is empty if the check was not
// run.
type difference struct{ Name, Subject, Before, Now, Text string }

// compared holds the changes since the previous report.
type compared struct {
	Began   string
	Changes []difference
}

// compare lists the changes since the previous report. A check that appears in only one report is listed if
// it warned or failed.
func compare(before, r *apipb.Report, zone *time.Location) *compared {
	if before == nil {
		return nil
	}
	type key struct{ category, name, subject string }
	was := map[key]*apipb.Check{}
	for _, k := range before.Checks {
		was[key{k.Category, k.Name, k.Subject}] = k
	}
	out := &compared{Began: reportTime(before.BeganMs, zone)}
	found := func(result string) bool { return result == "warning" || result == "failed" }
	for _, k := range r.Checks {
		at := key{k.Category, k.Name, k.Subject}
		old, known := was[at]
		delete(was, at)
		if old.GetResult() != k.Result && (known || found(k.Result)) {
			out.Changes = append(out.Changes, difference{k.Name, k.Subject, old.GetResult(), k.Result, k.Text})
		}
	}
	for _, k := range before.Checks {
		if _, gone := was[key{k.Category, k.Name, k.Subject}]; gone && found(k.Result) {
			out.Changes = append(out.Changes, difference{k.Name, k.Subject, k.Result, "", k.Text})
		}
	}
	return out
}

func reportTime(ms int64, zone *time.Location) string {
	return time.UnixMilli(ms).In(zone).Format("2006-01-02 15:04:05 MST")
}

// replaceReport writes a report. The previous report stays intact if the disk is full.
func replaceReport(path string, page []byte) error {
	if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() {
		if err = durable.WriteLike(path, page, info); !errors.Is(err, fs.ErrPermission) {
			return err
		} // the file may be writable although its directory is not
	}
	return os.WriteFile(path, page, 0o666) // the umask decides who may read it
}
