package console

import "html/template"

// reported makes a phrase of a text that the cluster has written in English.
func reported(text string) phrase { return phrase{text: "%s", values: []any{text}} }

// reportedText returns a text of the cluster in the page's language.
func (p page) reportedText(text string) string { return reported(text).in(p.Lang) }

// Reported renders a text of the cluster in the page's language.
func (p page) Reported(text string) template.HTML { return prose(p.reportedText(text)) }
