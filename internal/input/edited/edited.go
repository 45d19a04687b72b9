// Package edited reads files that people write by hand, or copy from another system: with a
// byte-order mark, in UTF-16 as saved by Windows Notepad, indented with tabs, with keys in capitals
// or with _ instead of -. Numbers with leading zeros are decimal. Errors name the line and the key, with a suggestion.
//
// It is not for files that programs write for themselves.
package edited

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"quorate/internal/input/choice"
)

// Text converts a file with a byte-order mark to UTF-8 without the mark. A file without a mark is returned
// unchanged.
func Text(file []byte) []byte {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), file)
	if err != nil {
		return file
	}
	return text
}

// Strict decodes YAML into a struct. Unknown keys and additional documents are errors.
func Strict(file []byte, into any) error {
	if err := checkSingleDocument(Text(file)); err != nil {
		return err
	}
	return read(file, into, true)
}

// First is like Strict, but ignores all documents after the first. Daemons use it for their configuration,
// because a server must still start with a file that it accepted before.
func First(file []byte, into any) error { return read(file, into, true) }

// Lenient is like First, but also ignores unknown keys, which a later version may have written.
func Lenient(file []byte, into any) error { return read(file, into, false) }

func read(file []byte, into any, strict bool) error {
	doc, err := document(file, into, strict)
	if err != nil || doc == nil {
		return err
	}
	if err := measureAll(doc.Content[0], reflect.TypeOf(into)); err != nil {
		return err
	}
	return decimals{}.copyOf(doc, reflect.TypeOf(into)).Decode(into)
}

// Document parses YAML into a node tree, with keys respelled to match the struct shape. It is for callers
// that edit part of a file and preserve the rest.
func Document(file []byte, shape any) (*yaml.Node, error) { return document(file, shape, true) }

// document parses a file into a node tree. It returns nil for an empty file.
func document(file []byte, shape any, strict bool) (*yaml.Node, error) {
	text := Text(file)
	if !utf8.Valid(text) {
		return nil, errors.New("the file is not UTF-8: save it as UTF-8")
	}
	doc, err := parseNormalized(text, shape, strict)
	if err == nil {
		return doc, nil
	}
	// Replace tabs and non-breaking spaces only if the file does not parse otherwise, because values may
	// contain them too.
	at := tabbed.FindIndex(text)
	if at == nil || !spaced.Match(text) {
		other := replaceInMatches(replaceInMatches(replaceInMatches(text, tabbed, "\t", "  "), indented, "\u00a0", " "), valued, "\u00a0", " ")
		if doc, err := parseNormalized(other, shape, strict); err == nil {
			return doc, nil
		}
	} else if _, bad := parse(text); bad != nil {
		return nil, fmt.Errorf("line %d is indented with a tab, but others with spaces: use only spaces",
			bytes.Count(text[:at[0]], []byte("\n"))+1)
	}
	return nil, err
}

// replaceInMatches replaces from with to in every part of text that matches form.
func replaceInMatches(text []byte, form *regexp.Regexp, from, to string) []byte {
	return form.ReplaceAllFunc(text, func(b []byte) []byte { return bytes.ReplaceAll(b, []byte(from), []byte(to)) })
}

var (
	// YAML does not allow indentation with tabs. Tabs are accepted if no line is indented with spaces, so
	// that the tab width does not matter.
	tabbed = regexp.MustCompile(`(?m)^\t+[^\t\r\n#]`)
	spaced = regexp.MustCompile(`(?m)^ +[^ \t\r\n#]`)
	// YAML does not treat a non-breaking space as white space. These patterns find it in indentation and
	// after a key.
	indented = regexp.MustCompile(`(?m)^[ \x{a0}]+`)
	valued   = regexp.MustCompile(`(?m)^[ \x{a0}-]*[\w-]+:\x{a0}`)
)

// parseNormalized parses a document and respells its keys to match shape. It returns nil for an empty file.
func parseNormalized(text []byte, shape any, strict bool) (*yaml.Node, error) {
	doc, err := parse(text)
	if err != nil || doc == nil {
		return nil, err
	}
	return doc, normalizeKeys(doc.Content[0], reflect.TypeOf(shape), strict)
}

// parse reads the first document of a file.
func parse(text []byte) (*yaml.Node, error) {
	var doc yaml.Node
	if err := yaml.NewDecoder(bytes.NewReader(text)).Decode(&doc); errors.Is(err, io.EOF) || err == nil && empty(&doc) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return &doc, nil
}

// checkSingleDocument returns an error if the file has more than one non-empty document.
func checkSingleDocument(text []byte) error {
	d := yaml.NewDecoder(bytes.NewReader(text))
	var doc, more yaml.Node
	if d.Decode(&doc) != nil {
		return nil // read reports the syntax error
	}
	if err := d.Decode(&more); err == nil && !empty(&more) {
		return fmt.Errorf("line %d: a second document begins here: remove the line --- before it", more.Line)
	} else if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

func empty(doc *yaml.Node) bool {
	return len(doc.Content) == 0 || doc.Content[0].ShortTag() == "!!null"
}

// normalizeKeys respells keys to match the fields of type t, and returns an error for a value of the wrong
// type.
func normalizeKeys(n *yaml.Node, t reflect.Type, strict bool) error {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch {
	case n.Kind == yaml.AliasNode:
		return nil
	case t.Kind() == reflect.Slice && n.Kind == yaml.SequenceNode:
		for _, item := range n.Content {
			if err := normalizeKeys(item, t.Elem(), strict); err != nil {
				return err
			}
		}
		return nil
	case t.Kind() != reflect.Struct:
		return nil
	case n.Kind != yaml.MappingNode:
		return fmt.Errorf("line %d: %.60q is not a setting: write it as `%s: value`, with a space after the colon", n.Line, n.Value, keys(t)[0])
	}
	seen := map[string]int{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		name, known := choice.Among(key.Value, keys(t))
		switch {
		case key.Value == "<<" || !known && !strict:
			continue
		case !known:
			return unknownKeyError(key, keys(t))
		case seen[name] != 0:
			return fmt.Errorf("line %d: %s is already set in line %d: remove one of them", key.Line, key.Value, seen[name])
		}
		key.Value, seen[name] = name, key.Line
		of, _ := fieldOf(t, name)
		if _, is, err := parseMeasured(value, of.Tag); err != nil {
			return fmt.Errorf("line %d: %s: %w", value.Line, name, err)
		} else if is {
			continue
		}
		if err := normalizeKeys(value, of.Type, strict); err != nil {
			return err
		}
		if inStructs(value, of.Type) { // its values were checked recursively
			continue
		}
		if err := checkValueType(value, of.Type); err != nil {
			return fmt.Errorf("line %d: %s %w", value.Line, name, err)
		}
	}
	return nil
}

func inStructs(value *yaml.Node, t reflect.Type) bool {
	list := value.Kind == yaml.SequenceNode && t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Struct
	return list || value.Kind == yaml.MappingNode && t.Kind() == reflect.Struct
}

// checkValueType returns an error if value cannot be decoded as type t. Numbers may be quoted.
func checkValueType(value *yaml.Node, t reflect.Type) error {
	if value.Kind == yaml.ScalarNode && t.Kind() != reflect.String {
		value.Style, value.Tag = 0, ""
	}
	if value.Decode(reflect.New(t).Interface()) == nil {
		return nil
	}
	is := map[reflect.Kind]string{
		reflect.Bool: "true or false", reflect.Int: "a whole number", reflect.Int64: "a whole number", reflect.Slice: "a list",
		reflect.Map: "a list of names and values",
	}[t.Kind()]
	if is == "" {
		is = "one value"
	}
	if value.Kind != yaml.ScalarNode {
		return fmt.Errorf("is %s", is)
	}
	return fmt.Errorf("is %s, not %.60q", is, value.Value)
}

func unknownKeyError(key *yaml.Node, known []string) error {
	if near := choice.Nearest(key.Value, known); near != "" {
		return fmt.Errorf("line %d: there is no setting %.60q: did you mean %s?", key.Line, key.Value, near)
	}
	return fmt.Errorf("line %d: there is no setting %.60q: available are %s", key.Line, key.Value, strings.Join(known, ", "))
}

// keys returns the YAML keys of a struct, in field order.
func keys(t reflect.Type) (out []string) {
	for f := range t.Fields() {
		if name, _, _ := strings.Cut(f.Tag.Get("yaml"), ","); name != "" && name != "-" {
			out = append(out, name)
		}
	}
	return out
}

// fieldOf returns the struct field with the given YAML key.
func fieldOf(t reflect.Type, key string) (reflect.StructField, bool) {
	for f := range t.Fields() {
		if name, _, _ := strings.Cut(f.Tag.Get("yaml"), ","); name == key {
			return f, true
		}
	}
	return reflect.StructField{}, false
}
