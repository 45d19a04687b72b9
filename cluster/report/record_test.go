package report

import (
	"encoding/csv"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"quorate/cluster/api/apipb"
)

func TestNoCellIsAFormula(t *testing.T) {
	for text, want := range map[string]string{
		"web-1 a=b":          "web-1 a=b",
		`=cmd|' /C calc'!A0`: `'=cmd|' /C calc'!A0`,
		"+1":                 "'+1",
		"-1":                 "'-1",
		"  @SUM(1)":          "  '@SUM(1)",
		"＝1":                 "'＝1",
		`a;"=1+1`:            `a;"'=1+1`,
		"\t=1\r\n=2\x1b[2J":  `\u0009=1\u000d\u000a=2\u001b[2J`,
	} {
		var out strings.Builder
		w, err := NewRecordWriter(&out, FormatCSV, time.UTC)
		if err != nil || w.Write(&apipb.RecordEntry{User: text, Text: text}) != nil || w.Flush() != nil {
			t.Fatal("cannot write", err)
		}
		rows, err := csv.NewReader(strings.NewReader(strings.TrimPrefix(out.String(), byteOrderMark))).ReadAll()
		if err != nil || len(rows) != 2 || rows[1][3] != want || rows[1][9] != want {
			t.Errorf("%q is exported as %q, %v, want %q", text, rows, err, want)
		}
	}
}

func TestJSONKeepsEachTextAndHasNoControls(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.String().Draw(t, "text") + "\x7f\u009b\u202e"
		line := EntryJSON(&apipb.RecordEntry{Text: text, Arguments: rapid.String().Draw(t, "arguments")}, time.UTC)
		var read entryJSON
		if err := json.Unmarshal(line, &read); err != nil || read.Text != text || strings.ContainsFunc(string(line), controls) {
			t.Fatalf("%q is exported as %q, %v", text, line, err)
		}
	})
}
