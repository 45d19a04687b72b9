package dialog

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"github.com/gdamore/tcell/v2"
	"github.com/rivo/tview"
)

const (
	textWidth = 74
	// minMenuLines remain for a menu or a form below a text that is too long.
	minMenuLines = 6
)

var (
	plain    = tcell.StyleDefault
	bold     = plain.Bold(true)
	reversed = plain.Reverse(true)
	// hanging matches what the continuation of a line is indented by: a bullet, a label before two spaces, or spaces.
	hanging = regexp.MustCompile(`^( {0,4}[-!] | {0,4}\S.{0,14}? {2,14}| {0,20})`)
)

// printable keeps a text from controlling the terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, text)
}

// wrap breaks lines at spaces.
func wrap(text string) (lines []string) {
	for paragraph := range strings.Lines(text) {
		rest := []rune(strings.TrimRight(printable(paragraph), " "))
		indent := len([]rune(hanging.FindString(string(rest))))
		for len(rest) > textWidth {
			end := textWidth
			for end > indent && rest[end] != ' ' {
				end--
			}
			if end == indent {
				end = textWidth
			}
			lines = append(lines, string(rest[:end]))
			rest = []rune(strings.Repeat(" ", indent) + strings.TrimLeft(string(rest[end:]), " "))
		}
		lines = append(lines, string(rest))
	}
	return lines
}

// canvas is the part of the screen that is still free.
type canvas struct {
	tcell.Screen
	left, top, bottom int
}

func (c *canvas) print(style tcell.Style, lines ...string) {
	for _, line := range lines {
		c.PutStrStyled(c.left, c.top, line, style)
		c.top++
	}
}

func (t *Terminal) draw(p *Page) {
	width, height := t.screen.Size()
	c := &canvas{Screen: t.screen, left: max(0, (width-textWidth)/2), top: 2, bottom: height - 1}
	c.Clear()
	c.HideCursor()
	bar, alarm := reversed, bold
	if c.Colors() > 0 {
		bar = bold.Foreground(tcell.ColorSilver).Background(tcell.ColorNavy)
		alarm = bold.Foreground(tcell.ColorOlive)
	}
	for y, text := range map[int]string{0: printable(t.Heading), height - 1: p.help() + "   Ctrl-L: redraw"} {
		c.PutStrStyled(0, y, fmt.Sprintf("%*s%-*s", c.left, "", width-c.left, text), bar)
	}
	c.print(bold, printable(p.Title), "")
	var fault []string
	if p.fault != "" {
		fault = wrap("! " + p.fault)
	}
	c.bottom -= len(fault)
	c.drawText(p)
	if p.Items != nil {
		c.drawMenu(p)
	}
	c.drawForm(p)
	c.print(alarm, fault...)
	if p.Title != t.title { // this also removes the kernel's messages
		c.Sync()
	} else {
		c.Show()
	}
	t.title = p.Title
}

func (p *Page) help() string {
	if p.Fields != nil {
		return cmp.Or(p.Help, "Enter: next   Up/Down: move   Ctrl-U: clear   Esc: back")
	}
	return cmp.Or(p.Help, "Up/Down: move   Enter: choose   Esc: back")
}

func (c *canvas) drawText(p *Page) {
	lines := wrap(p.Text)
	free := max(2, c.bottom-c.top-1-min(len(p.Items)+len(p.Details)+len(p.Fields), minMenuLines))
	if len(lines) > free {
		shown := free - 1
		p.scroll = min(max(p.scroll, 0), len(lines)-shown)
		c.print(plain, lines[p.scroll:p.scroll+shown]...)
		c.print(bold, fmt.Sprintf("(lines %d to %d of %d; PgUp/PgDn: scroll)", p.scroll+1, p.scroll+shown, len(lines)))
	} else {
		c.print(plain, lines...)
	}
	if lines != nil {
		c.top++
	}
}

func (c *canvas) drawMenu(p *Page) {
	if p.list == nil {
		p.list = tview.NewList().SetUseStyleTags(false, false).SetHighlightFullLine(true)
		p.list.SetMainTextStyle(plain).SetSecondaryTextStyle(plain).SetSelectedStyle(reversed)
		p.list.SetBackgroundColor(tcell.ColorDefault)
	}
	p.Selected = max(0, min(p.Selected, len(p.Items)-1))
	p.list.Clear().ShowSecondaryText(p.Details != nil)
	for i, item := range p.Items {
		marker, detail := "  ", ""
		if i == p.Selected {
			marker = "> "
		}
		if p.Details != nil {
			detail = "  " + printable(p.Details[i])
		}
		p.list.AddItem(marker+printable(item), detail, 0, nil)
	}
	height, position := len(p.Items)+len(p.Details), ""
	if free := c.bottom - c.top; height > free {
		height = (free - 1) / 2 * 2
		position = fmt.Sprintf("  (%d of %d; Up/Down: more)", p.Selected+1, len(p.Items))
	}
	p.list.SetRect(c.left, c.top, textWidth, height)
	p.list.SetCurrentItem(p.Selected).Draw(c.Screen)
	c.top += height
	if c.top < c.bottom {
		c.print(plain, position)
	}
}

func (c *canvas) drawForm(p *Page) {
	labelWidth, hintWidth := 0, 0
	for _, f := range p.Fields {
		labelWidth = max(labelWidth, len(f.Label))
		hintWidth = max(hintWidth, len(f.Hint))
	}
	for i, f := range p.Fields {
		marker, style := "  ", plain
		if i == p.Selected {
			marker, style = "> ", reversed
		}
		label := fmt.Sprintf("%s%-*s  [", marker, labelWidth, f.Label)
		width := textWidth - len(label) - len("] ") - hintWidth
		c.PutStrStyled(c.left, c.top, label+strings.Repeat(" ", width)+"] "+f.Hint, plain)
		input := f.widget()
		input.SetFieldStyle(style).SetPlaceholderStyle(style)
		input.SetRect(c.left+len(label), c.top, width, 1)
		if i == p.Selected {
			input.Focus(func(tview.Primitive) {})
		} else {
			input.Blur()
		}
		input.Draw(c.Screen)
		if input.GetText() != *f.Value { // tview places the cursor correctly only in a field that has been drawn
			input.SetText(*f.Value).Draw(c.Screen)
		}
		c.top = min(c.top+2, c.bottom)
	}
}

// widget returns a new one if the program has changed the value, so that Ctrl-Z cannot bring back a cleared password.
func (f *Field) widget() *tview.InputField {
	if f.input == nil || f.input.GetText() != *f.Value {
		f.input = tview.NewInputField().SetAcceptanceFunc(tview.InputFieldMaxLength(maxInput))
		f.input.SetBackgroundColor(tcell.ColorDefault)
		if f.Secret {
			f.input.SetMaskCharacter('*')
		}
	}
	return f.input
}
