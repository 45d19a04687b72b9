package kit

import (
	"fmt"
	"io"

	"github.com/jedib0t/go-pretty/v6/table"
)

// Row makes a row of a table. Empty cells become a dash.
func Row(cells ...any) table.Row {
	r := make(table.Row, len(cells))
	for i, c := range cells {
		r[i] = Sanitize(fmt.Sprint(c))
		if r[i] == "" {
			r[i] = "-"
		}
	}
	return r
}

// Grid is a table that is not printed yet.
type Grid struct {
	Head table.Row
	Rows []table.Row
}

// PrintGrid prints a table to standard output, or "none" if it has no rows.
func (a *App) PrintGrid(g Grid) {
	if len(g.Rows) == 0 {
		a.Printf("none\n")
		return
	}
	PrintTable(a.Out, g.Head, g.Rows)
}

// PrintSection prints a table below an empty line and a title.
func (a *App) PrintSection(title string, g Grid) {
	a.Printf("\n%s\n", title)
	a.PrintGrid(g)
}

// PrintTable prints a table with a heading.
func PrintTable(w io.Writer, head table.Row, rows []table.Row) {
	t := newTable()
	t.AppendHeader(head)
	t.AppendRows(rows)
	_ = PrintText(w, t.Render()+"\n")
}

// PrintPairs prints the properties of one thing, one per line.
func PrintPairs(w io.Writer, rows ...table.Row) {
	t := newTable()
	t.AppendRows(rows)
	_ = PrintText(w, t.Render()+"\n")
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
