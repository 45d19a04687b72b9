package dialog

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/gdamore/tcell/v2"
	"github.com/rivo/tview"
)

const (
	maxInput   = 1024
	pageScroll = 10
)

// Page is a text, followed by a menu or a form.
type Page struct {
	Title, Text string
	// Items is a menu. A letter or digit moves to the next item that begins with it. Details is nil, or has a second line for each item.
	Items, Details []string
	Selected       int
	// Fields is a form. Enter moves to the next field, and submits in the last one.
	Fields []*Field
	// Help replaces the default list of keys.
	Help string
	// Keys has actions by lower-case character, and Check validates the page. Their errors are shown below it.
	Keys  map[rune]func() error
	Check func() error
	// Refresh may update Text, Items and Help. It is called twice a second.
	Refresh func()

	fault  string
	scroll int
	list   *tview.List
}

// Field is one line of a form.
type Field struct {
	Label, Hint string
	Value       *string
	Secret      bool

	input *tview.InputField
}

// FieldError is an error of Check that moves the cursor to the field with that label, in any letter case.
type FieldError struct {
	Label string
	Err   error
}

func (e *FieldError) Error() string { return e.Label + ": " + e.Err.Error() }

func (p *Page) refresh() (hasChanged bool) {
	if p.Refresh == nil {
		return false
	}
	before := fmt.Sprint(p.Text, p.Items, p.Help)
	p.Refresh()
	return before != fmt.Sprint(p.Text, p.Items, p.Help)
}

func (p *Page) submit() bool {
	if p.Selected < len(p.Fields)-1 {
		p.Selected++
		return false
	}
	if p.Check == nil {
		return true
	}
	err := p.Check()
	p.report(err)
	return err == nil
}

func (p *Page) report(err error) {
	p.fault = ""
	if err == nil {
		return
	}
	p.fault = Sentence(err)
	if wrong, is := errors.AsType[*FieldError](err); is {
		p.fault = Sentence(wrong.Err)
		p.Selected = max(0, slices.IndexFunc(p.Fields, func(f *Field) bool { return strings.EqualFold(f.Label, wrong.Label) }))
	}
}

// Sentence returns an error's text with a capital letter and a full stop.
func Sentence(err error) string {
	text := []rune(strings.TrimSuffix(err.Error(), ".") + ".")
	text[0] = unicode.ToUpper(text[0])
	return strings.ReplaceAll(string(text), "?.", "?")
}

func (p *Page) press(event *tcell.EventKey) {
	letter := unicode.ToLower(event.Rune())
	switch key := event.Key(); {
	case key == tcell.KeyUp || key == tcell.KeyBacktab:
		p.move(-1)
	case key == tcell.KeyDown || key == tcell.KeyTab:
		p.move(1)
	case key == tcell.KeyPgUp:
		p.scroll -= pageScroll
	case key == tcell.KeyPgDn:
		p.scroll += pageScroll
	case p.Fields != nil:
		field := p.Fields[p.Selected]
		field.input.InputHandler()(event, func(tview.Primitive) {})
		*field.Value = field.input.GetText()
	case key != tcell.KeyRune:
	case p.Keys[letter] != nil:
		p.report(p.Keys[letter]())
		p.refresh()
	default:
		p.jumpTo(letter)
	}
}

func (p *Page) move(by int) {
	if count := len(p.Items) + len(p.Fields); count > 0 {
		p.Selected = min(max(p.Selected+by, 0), count-1)
	} else {
		p.scroll += by
	}
}

func (p *Page) jumpTo(letter rune) {
	for i := range p.Items {
		if at := (p.Selected + 1 + i) % len(p.Items); strings.HasPrefix(strings.ToLower(p.Items[at]), string(letter)) {
			p.Selected = at
			return
		}
	}
}
