package ui

import (
	"html/template"

	"quorate/cluster/console/internal/i18n"
)

// ReportedText returns a text of the cluster in the page's language.
func (p Page) ReportedText(text string) string { return i18n.Reported(text).In(p.Lang) }

// Reported renders a text of the cluster in the page's language. A text without a translation is marked as English.
func (p Page) Reported(text string) template.HTML {
	return p.markedByLanguage(text, p.ReportedText(text))
}

// ReportedSentence is Reported for a text that stands alone.
func (p Page) ReportedSentence(text string) template.HTML {
	return p.markedByLanguage(i18n.Sentence(text), i18n.Sentence(p.ReportedText(text)))
}

func (p Page) markedByLanguage(original, shown string) template.HTML {
	if p.Lang != i18n.English && shown == original && original != "" {
		return `<span lang="en">` + prose(shown) + `</span>`
	}
	return prose(shown)
}
