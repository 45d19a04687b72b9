package i18n

import (
	"strings"

	sentences "quorate/internal/catalog/translation"
	"quorate/internal/message"
)

// Renderer returns what renders the cluster's messages in a language. A text without a code stays English, unless it is one of the
// fixed reasons among the language's words.
func Renderer(lang string) message.Renderer {
	r := sentences.Renderer(lang)
	if word := r.Word; word != nil {
		r.Text = func(text string) string {
			if !strings.Contains(text, " ") { // one word alone may be a name
				return text
			}
			return word(text)
		}
	}
	return r
}

// ReportedText returns a text of the cluster in a language. One with a code of a later version stays English.
func ReportedText(lang string, text message.Text) string {
	if lang == English {
		return text.String()
	}
	if translated, known := Renderer(lang).Render(text.Message(), message.Sentence); known {
		return translated
	}
	return text.String()
}

// Reported makes a phrase of a text of the cluster.
func Reported(text message.Text) Phrase { return Phrase{Text: "%s", values: []any{text}} }
