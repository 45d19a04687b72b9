// Package translation has the sentences of package catalog in other languages. A language is one file here, named by its BCP 47 tag.
//
// In a file, "sentences" has a template (message.Template) for each code, and for CODE#means and CODE#remedy. It needs no types, and may
// have its placeholders in any order. "words" has the values of the type word, the separators of lists, and the fixed
// reasons that programs compare, such as those of packages csv and quorum.
package translation

import (
	"cmp"
	"embed"
	"encoding/json"
	"fmt"
	"strings"
	"sync"

	"quorate/internal/catalog"
	"quorate/internal/message"
)

//go:embed *.json
var files embed.FS

type language struct {
	sentences map[string]message.Template
	words     map[string]string
}

var suffixes = [...]string{message.Sentence: "", message.Means: "#means", message.Remedy: "#remedy"}

func parse(data []byte) (language, error) {
	var file struct{ Sentences, Words map[string]string }
	if err := json.Unmarshal(data, &file); err != nil {
		return language{}, err
	}
	l := language{sentences: map[string]message.Template{}, words: file.Words}
	for key, source := range file.Sentences {
		t, err := message.ParseTemplate(source)
		if err != nil {
			return language{}, fmt.Errorf("%s: %w", key, err)
		}
		l.sentences[key] = t
	}
	return l, nil
}

// languages panics for a damaged file, which is part of the program and fails this package's tests.
var languages = sync.OnceValue(func() map[string]language {
	out := map[string]language{}
	entries, _ := files.ReadDir(".") // embedded files can always be read
	for _, entry := range entries {
		data, _ := files.ReadFile(entry.Name())
		l, err := parse(data)
		if err != nil {
			panic(entry.Name() + ": " + err.Error())
		}
		out[strings.TrimSuffix(entry.Name(), ".json")] = l
	}
	return out
})

// Renderer returns the renderer for a language. What the language lacks stays English.
func Renderer(tag string) message.Renderer {
	r := catalog.English()
	if l, found := languages()[tag]; found {
		r.Translation = func(code string, p message.Part) (message.Template, bool) {
			t, found := l.sentences[code+suffixes[p]]
			return t, found
		}
		r.Word = func(word string) string { return cmp.Or(l.words[word], word) }
	}
	return r
}
