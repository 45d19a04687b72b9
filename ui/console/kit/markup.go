package kit

import (
	"html/template"
	"regexp"
	"strings"
)

// hyphenated matches a flag with its value, or a hyphenated word.
var hyphenated = regexp.MustCompile(`--[a-z-]+ [^\s-]\S*|[^\s/]*-[^\s/]*`)

// whole renders text so that browsers do not break lines at the hyphens of names and flags.
func whole(text string) template.HTML {
	return marked(text, hyphenated, escaped, func(word string) template.HTML { return `<span class="word">` + escaped(word) + `</span>` })
}

// factValue is like whole, and lets browsers break an absolute path after a slash.
func factValue(text string) template.HTML {
	if !strings.HasPrefix(text, "/") {
		return whole(text)
	}
	return "/" + marked(text[1:], slash, whole, func(string) template.HTML { return "/<wbr>" })
}

var slash = regexp.MustCompile(`/`)

// commands matches text in backquotes, or the command at the end of a remedy.
var commands = regexp.MustCompile("`[^`]+`" + `|clusterctl(?: [^\s,;]*[^\s,;:.])+$`)

// prose renders text with its commands formatted as code.
func prose(text string) template.HTML {
	return marked(text, commands, whole, func(code string) template.HTML { return `<code>` + whole(strings.Trim(code, "`")) + `</code>` })
}

// marked renders the matches of pattern with found, and the remaining text with rest.
func marked(text string, pattern *regexp.Regexp, rest, found func(string) template.HTML) template.HTML {
	var out strings.Builder
	done := 0
	for _, at := range pattern.FindAllStringIndex(text, -1) {
		out.WriteString(string(rest(text[done:at[0]]) + found(text[at[0]:at[1]])))
		done = at[1]
	}
	return template.HTML(out.String()) + rest(text[done:]) //nolint:gosec // it is made of HTML only
}

func escaped(text string) template.HTML {
	return template.HTML(template.HTMLEscapeString(text)) //nolint:gosec // it has just been escaped
}
