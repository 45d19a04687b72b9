package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"unicode"

	"github.com/jedib0t/go-pretty/v6/table"

	"quorate/internal/input/choice"
)

// outputFormat is the value of --output.
type outputFormat string

const (
	formatTable outputFormat = "table"
	formatJSON  outputFormat = "json"
)

// String implements pflag.Value.
func (f *outputFormat) String() string { return string(*f) }

// Set implements pflag.Value.
func (f *outputFormat) Set(s string) error {
	word, err := choice.Of(s, []string{string(formatTable), string(formatJSON)})
	if err != nil {
		return fmt.Errorf("%w: it must be table or json", err)
	}
	*f = outputFormat(word)
	return nil
}

// Type implements pflag.Value.
func (f *outputFormat) Type() string { return "format" }

// asJSON reports whether the output format is JSON.
func (a *app) asJSON() bool { return a.output == formatJSON }

// printJSON prints the result of a command as indented JSON.
func (a *app) printJSON(v any) error {
	e := a.encoder()
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// lineJSON prints one object on a line of its own.
func (a *app) lineJSON(v any) error { return a.encoder().Encode(v) }

func (a *app) encoder() *json.Encoder {
	e := json.NewEncoder(a.out)
	e.SetEscapeHTML(false)
	return e
}

func (a *app) printf(format string, args ...any) { _ = printText(a.out, fmt.Sprintf(format, args...)) }

// row makes a row of a table. Empty cells become a dash.
func row(cells ...any) table.Row {
	r := make(table.Row, len(cells))
	for i, c := range cells {
		r[i] = clean(fmt.Sprint(c))
		if r[i] == "" {
			r[i] = "-"
		}
	}
	return r
}

// clean replaces control characters, so that untrusted text cannot control the terminal.
func clean(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, s)
}

// printTable prints a table with a heading.
func printTable(w io.Writer, head table.Row, rows []table.Row) {
	t := newTable()
	t.AppendHeader(head)
	t.AppendRows(rows)
	_ = printText(w, t.Render()+"\n")
}

// printPairs prints the properties of one thing, one per line.
func printPairs(w io.Writer, rows ...table.Row) {
	t := newTable()
	t.AppendRows(rows)
	_ = printText(w, t.Render()+"\n")
}

func newTable() table.Writer {
	t := table.NewWriter()
	style := table.StyleDefault
	style.Options = table.OptionsNoBordersAndSeparators
	style.Box.PaddingLeft, style.Box.PaddingRight = "", "  "
	t.SetStyle(style)
	t.SuppressTrailingSpaces()
	return t
}

func list(names []string) string { return strings.Join(names, ", ") }

func each[From, To any](from []From, f func(From) To) []To {
	to := make([]To, 0, len(from))
	for _, x := range from {
		to = append(to, f(x))
	}
	return to
}

// orEmpty returns an empty slice for nil, so that JSON has [] and not null.
func orEmpty[T any](s []T) []T {
	if s == nil {
		return []T{}
	}
	return s
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}
