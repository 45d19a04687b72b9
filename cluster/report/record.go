// Package report writes the record, the history of load and the results of rehearsals, in the same way for clusterctl, the web console
// and syslog.
//
// Users choose many of the texts in an entry. Neither format contains a character that controls a terminal, and no cell of the CSV is
// a formula for a spreadsheet.
package report

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode"

	"quorate/cluster/api/apipb"
)

// The formats of an export.
const (
	FormatCSV  = "csv"
	FormatJSON = "json" // one object on each line
)

// Formats lists the formats of an export.
var Formats = []string{FormatCSV, FormatJSON}

// RecordWriter writes an export.
type RecordWriter struct {
	out  io.Writer
	zone *time.Location
	csv  *csv.Writer // nil for JSON
}

// byteOrderMark makes Excel read a CSV file as UTF-8.
const byteOrderMark = "\uFEFF"

var columns = []string{"time", "type", "action", "user", "via", "address", "node", "objects", "outcome", "text", "arguments", "id"}

// NewRecordWriter begins an export in one of Formats.
func NewRecordWriter(out io.Writer, format string, zone *time.Location) (*RecordWriter, error) {
	w := &RecordWriter{out: out, zone: zone}
	if format != FormatCSV {
		return w, nil
	}
	w.csv = csv.NewWriter(out)
	w.csv.UseCRLF = true // RFC 4180, section 2
	if _, err := io.WriteString(out, byteOrderMark); err != nil {
		return nil, err
	}
	return w, w.csv.Write(columns)
}

// Write adds an entry.
func (w *RecordWriter) Write(e *apipb.RecordEntry) error {
	if w.csv == nil {
		_, err := w.out.Write(append(EntryJSON(e, w.zone), '\n'))
		return err
	}
	cells := []string{
		timeOf(e, w.zone), e.Type, e.Action, e.User, e.Via, e.Address, e.Node, strings.Join(ObjectNames(e), ", "), e.Outcome, e.Text, e.Arguments,
		idOf(e),
	}
	for i, text := range cells {
		cells[i] = Cell(text)
	}
	return w.csv.Write(cells)
}

// Flush ends the export.
func (w *RecordWriter) Flush() error {
	if w.csv == nil {
		return nil
	}
	w.csv.Flush()
	return w.csv.Error()
}

// ObjectNames returns the names of the objects of an entry.
func ObjectNames(e *apipb.RecordEntry) (names []string) {
	for _, o := range e.Objects {
		names = append(names, o.Name)
	}
	return names
}

func timeOf(e *apipb.RecordEntry, zone *time.Location) string {
	return time.UnixMilli(e.AtMs).In(zone).Format("2006-01-02T15:04:05.000Z07:00")
}

// idOf begins with a letter, so that a spreadsheet does not take it for a number or a date.
func idOf(e *apipb.RecordEntry) string { return fmt.Sprintf("r%x-%d", e.Origin, e.Sequence) }

// controls reports whether a character controls a terminal, or the direction of the text around it.
func controls(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxASCII && unicode.Is(unicode.Bidi_Control, r)
}

// EscapeControls writes the characters that control a terminal, or the direction of text, as in JSON.
func EscapeControls(text string) string {
	if !strings.ContainsFunc(text, controls) {
		return text
	}
	var out strings.Builder
	for _, r := range text {
		if controls(r) {
			fmt.Fprintf(&out, `\u%04x`, r)
		} else {
			out.WriteRune(r)
		}
	}
	return out.String()
}

// formulaStarts are the characters that begin a formula, with their full-width forms (OWASP, "CSV Injection").
const formulaStarts = "=+-@＝＋－＠"

// Cell puts an apostrophe before what would be a formula. It also does so after a semicolon, at which Excel splits lines in many
// countries, whatever the quotes around commas say.
func Cell(text string) string {
	var out strings.Builder
	atStart := true
	for _, r := range EscapeControls(text) {
		if atStart && strings.ContainsRune(formulaStarts, r) {
			out.WriteByte('\'')
		}
		out.WriteRune(r)
		atStart = r == ';' || atStart && (r == '"' || unicode.IsSpace(r))
	}
	return out.String()
}

type objectJSON struct {
	Kind string `json:"kind"`
	Name string `json:"name"`
}

type entryJSON struct {
	ID        string          `json:"id"`
	At        string          `json:"at"`
	AtMs      int64           `json:"at_ms"`
	Type      string          `json:"type"`
	Action    string          `json:"action"`
	User      string          `json:"user"`
	Via       string          `json:"via"`
	Address   string          `json:"address"`
	Node      string          `json:"node"`
	Objects   []objectJSON    `json:"objects"`
	Outcome   string          `json:"outcome"`
	Text      string          `json:"text"`
	Arguments json.RawMessage `json:"arguments"`
}

// EntryJSON returns an entry as an object on one line, without the end of the line.
func EntryJSON(e *apipb.RecordEntry, zone *time.Location) []byte {
	entry := entryJSON{
		ID: idOf(e), At: timeOf(e, zone), AtMs: e.AtMs, Type: e.Type, Action: e.Action, User: e.User, Via: e.Via, Address: e.Address,
		Node: e.Node, Objects: []objectJSON{}, Outcome: e.Outcome, Text: e.Text, Arguments: json.RawMessage(e.Arguments),
	}
	if !json.Valid(entry.Arguments) {
		entry.Arguments = json.RawMessage("{}")
	}
	for _, o := range e.Objects {
		entry.Objects = append(entry.Objects, objectJSON{o.Kind, o.Name})
	}
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(entry); err != nil {
		panic(err) // strings, numbers and valid JSON always marshal
	}
	return []byte(EscapeControls(strings.TrimSuffix(text.String(), "\n")))
}
