package setup

import (
	"context"
	"fmt"
	"strings"

	"quorate/internal/input/choice"
)

const keyboardFile = "/etc/quorate/keyboard"

// Keyboard is a layout, by its name in xkeyboard-config(7).
type Keyboard struct{ Code, Name string }

// Keyboards has the default first. It has only Latin layouts, because names and addresses need Latin letters.
var Keyboards = []Keyboard{
	{"us", "English (US)"},
	{"gb", "English (UK)"},
	{"be", "Belgian"},
	{"hr", "Croatian"},
	{"cz", "Czech"},
	{"dk", "Danish"},
	{"nl", "Dutch"},
	{"ee", "Estonian"},
	{"fi", "Finnish"},
	{"fr", "French"},
	{"ca", "French (Canada)"},
	{"de", "German"},
	{"hu", "Hungarian"},
	{"is", "Icelandic"},
	{"it", "Italian"},
	{"jp", "Japanese"},
	{"lv", "Latvian"},
	{"lt", "Lithuanian"},
	{"no", "Norwegian"},
	{"pl", "Polish"},
	{"pt", "Portuguese"},
	{"br", "Portuguese (Brazil)"},
	{"ro", "Romanian"},
	{"sk", "Slovak"},
	{"si", "Slovenian"},
	{"es", "Spanish"},
	{"latam", "Spanish (Latin America)"},
	{"se", "Swedish"},
	{"ch", "Swiss"},
	{"tr", "Turkish"},
}

// ParseKeyboard returns the code of a layout that is given by its code or name.
func ParseKeyboard(text string) (string, error) {
	var codes []string
	for _, k := range Keyboards {
		if _, is := choice.Among(text, []string{k.Code, k.Name}); is {
			return k.Code, nil
		}
		codes = append(codes, k.Code)
	}
	return "", fmt.Errorf("there is no keyboard %.40q: use one of %s", text, strings.Join(codes, ", "))
}

// LoadKeyboard applies a layout to the server's own keyboard, from any terminal.
func (s Server) LoadKeyboard(ctx context.Context, code string) error {
	code, err := ParseKeyboard(code)
	if err != nil {
		return err
	}
	return s.Run(ctx, "loadkeys", "--quiet", "--console=/dev/tty1", "/usr/share/keymaps/"+code+".kmap")
}

// Keyboard returns the saved layout, or "".
func (s Server) Keyboard() string { return s.Read(keyboardFile) }

// SetKeyboard saves a layout.
func (s Server) SetKeyboard(code string) error { return s.Write(keyboardFile, code+"\n", 0o644) }
