package edited

import (
	"errors"
	"io"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"unicode/utf16"

	"go.yaml.in/yaml/v4"
	"pgregory.net/rapid"
)

type part struct {
	Path string `yaml:"path"`
	Size int64  `yaml:"size_mib"`
}

type sample struct {
	Name       string            `yaml:"name"`
	KeeperPort int               `yaml:"keeper-port"`
	Realtime   bool              `yaml:"realtime"`
	Networks   map[string]string `yaml:"networks"`
	Disks      []part            `yaml:"disks"`
	CHAP       part              `yaml:"chap,omitempty"`
}

// utf16le encodes text as Windows Notepad does for the encoding "Unicode".
func utf16le(text string) string {
	out := []byte{0xff, 0xfe}
	for _, u := range utf16.Encode([]rune(text)) {
		out = append(out, byte(u), byte(u>>8))
	}
	return string(out)
}

func TestHandWrittenFiles(t *testing.T) {
	want := sample{Name: "s1", KeeperPort: 7401, Networks: map[string]string{"Server_LAN": "br0"}, Disks: []part{{"d0", 5}}}
	const plain = "name: s1\nkeeper-port: 7401\nnetworks:\n  Server_LAN: br0\ndisks:\n  - path: d0\n    size_mib: 5\n"
	for what, text := range map[string]string{
		"plain":               plain,
		"a byte-order mark":   "\ufeff" + plain,
		"UTF-16":              utf16le(plain),
		"lines of Windows":    strings.ReplaceAll(plain, "\n", "\r\n"),
		"UTF-16 of Windows":   utf16le(strings.ReplaceAll(plain, "\n", "\r\n")),
		"_ and -":             strings.NewReplacer("keeper-port", "keeper_port", "size_mib", "size-mib").Replace(plain),
		"keys in capitals":    strings.NewReplacer("name", "NAME", "keeper-port", "Keeper-Port", "disks", "Disks", "path", "PATH").Replace(plain),
		"tabs":                strings.ReplaceAll(strings.ReplaceAll(plain, "    ", "\t\t"), "  ", "\t"),
		"numbers in quotes":   strings.NewReplacer("7401", `"7401"`, " 5", " '5'").Replace(plain),
		"pasted spaces":       strings.NewReplacer("  ", "\u00a0 ", "name: ", "name:\u00a0").Replace(plain),
		"an empty document":   "---\n" + plain + "---\n",
		"comments with a tab": "\t# ours\n" + plain,
	} {
		var got sample
		if err := Strict([]byte(text), &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v, want %+v", what, got, err, want)
		}
	}
	for _, text := range []string{"", "\ufeff", "# nothing\n", "---\n"} {
		var got sample
		if err := Strict([]byte(text), &got); err != nil || !reflect.DeepEqual(got, sample{}) {
			t.Errorf("Strict(%q) = %+v, %v, want the zero value", text, got, err)
		}
	}
}

func TestErrorsNameLineAndKey(t *testing.T) {
	for text, want := range map[string]string{
		"name: s1\nkeper-port: 1":          `line 2: there is no setting "keper-port": did you mean keeper-port?`,
		"colour: red":                      `line 1: there is no setting "colour": available are name, keeper-port,`,
		"name: s1\nName: s2":               "line 2: Name is already set in line 1",
		"name: s1\nkeeper-port: all":       `line 2: keeper-port is a whole number, not "all"`,
		"realtime: perhaps":                `line 1: realtime is true or false, not "perhaps"`,
		"networks: [br0]":                  "line 1: networks is a list of names and values",
		"disks: d0":                        `line 1: disks is a list, not "d0"`,
		"name: [a, b]":                     "line 1: name is one value",
		"disks:\n- path: d0\n  siz-mib: 1": "line 3: there is no setting \"siz-mib\": did you mean size_mib?",
		"name:s1":                          "with a space after the colon",
		"name = s1":                        "write it as `name: value`",
		"disks:\n  - path: d0\nnetworks:\n\tLAN: br0":  "line 4 is indented with a tab, but others with spaces",
		"name: a\n---\nname: b":                        "line 2: a second document begins here",
		"name: \xcf\xf0":                               "save it as UTF-8",
		strings.Repeat("x", 1000) + ": 1":              "line 1: there is no setting",
		"chap:\n  size_mib: 1\n  SIZE-MIB: 2":          "line 3: SIZE-MIB is already set in line 2",
		"name: " + strings.Repeat("[", 100) + "\nx: 1": "line",
	} {
		var got sample
		err := Strict([]byte(text), &got)
		if err == nil || !strings.Contains(err.Error(), want) || len(err.Error()) > 300 {
			t.Errorf("%.60q: %v, want %q", text, err, want)
		}
	}
}

func TestLenientLeavesUnknownKeysAlone(t *testing.T) {
	var got sample
	if err := Lenient([]byte("NAME: s1\nlater: [1]\nlater: [1]\ndisks:\n- path: a\n  also: x\n"), &got); err == nil {
		t.Errorf("Lenient accepted a duplicate key: %+v", got)
	}
	if err := Lenient([]byte("NAME: s1\nlater: [1]\ndisks:\n- path: a\n  also: x\n"), &got); err != nil || got.Name != "s1" ||
		got.Disks[0].Path != "a" {
		t.Errorf("Lenient with unknown keys = %+v, %v, want name s1 and disk a", got, err)
	}
}

func TestDocumentPreservesComments(t *testing.T) {
	doc, err := Document([]byte("\ufeffName: s1 # ours\nKEEPER_PORT: 7401\n"), sample{})
	if err != nil {
		t.Fatal(err)
	}
	if text, err := yaml.Marshal(doc); err != nil || string(text) != "name: s1 # ours\nkeeper-port: 7401\n" {
		t.Errorf("Marshal of the document = %q, %v, want normalized keys and the comment", text, err)
	}
}

var yamlKey = regexp.MustCompile(`(?m)^([ -]*)([a-z_-]+):`)

// TestWhitespaceInValuesIsPreserved checks that tabs and non-breaking spaces in values are kept if the file
// parses as it is.
func TestWhitespaceInValuesIsPreserved(t *testing.T) {
	var got sample
	if err := Strict([]byte("name: |\n  a\n  \u00a0b\n\tc\nkeeper-port: 1\n"), &got); err == nil {
		t.Errorf("Strict with mixed indentation = %+v, want an error", got)
	}
	if err := Strict([]byte("name: |-\n  a\n  \u00a0b\n  \tc\nkeeper-port: 1\n"), &got); err != nil || got.Name != "a\n\u00a0b\n\tc" {
		t.Errorf("Strict = %+v, %v, want the whitespace in the name preserved", got, err)
	}
}

// TestRoundTripWithAnySpelling checks that a generated file decodes to the same value after its keys are
// respelled and its encoding is changed.
func TestRoundTripWithAnySpelling(t *testing.T) {
	word := rapid.StringMatching(`[ -~а-я"':#]{0,12}`)
	rapid.Check(t, func(t *rapid.T) {
		want := sample{
			Name: word.Draw(t, "name"), KeeperPort: rapid.Int().Draw(t, "port"), Realtime: rapid.Bool().Draw(t, "realtime"),
			Networks: map[string]string{},
		}
		for range rapid.IntRange(1, 3).Draw(t, "disks") {
			want.Disks = append(want.Disks, part{word.Draw(t, "path"), rapid.Int64().Draw(t, "size")})
		}
		text, err := yaml.Marshal(want)
		if err != nil {
			t.Fatal(err)
		}
		out := yamlKey.ReplaceAllStringFunc(string(text), func(key string) string {
			key = rapid.SampledFrom([]func(string) string{strings.ToUpper, strings.ToLower, strings.ToTitle}).Draw(t, "case")(key)
			if i := strings.IndexFunc(key, func(r rune) bool { return r != ' ' && r != '-' }); i >= 0 && rapid.Bool().Draw(t, "separator") {
				key = key[:i] + strings.NewReplacer("-", "_", "_", "-").Replace(key[i:])
			}
			return key
		})
		if rapid.Bool().Draw(t, "CRLF") {
			out = strings.ReplaceAll(out, "\n", "\r\n")
		}
		if rapid.Bool().Draw(t, "UTF-16") {
			out = utf16le(out)
		}
		var got sample
		if err := Strict([]byte(out), &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%q is read as %+v, %v, want %+v", out, got, err, want)
		}
	})
}

// nullKey matches the refusal of a key that is null in YAML. The library drops such a line silently.
var nullKey = regexp.MustCompile(`there is no setting "(|~|null|Null|NULL)"`)

// FuzzStrict checks that Strict never panics, and that it agrees with the YAML library on files that the
// library accepts.
func FuzzStrict(f *testing.F) {
	for _, text := range []string{
		"name: s1\nkeeper_port: 7401\n", "disks:\n\t- path: a\n", "\ufeffname: s1", utf16le("name: s1"), "a: &a {b: *a}", "<<: {name: a}",
		"? [a]\n: b", "name: !!binary aGk=", "name: 00\n:", "name: a\n~: b",
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		var got, plain sample
		err := Strict(file, &got)
		if err != nil && nullKey.MatchString(err.Error()) {
			return
		}
		d := yaml.NewDecoder(strings.NewReader(string(file)))
		d.KnownFields(true)
		if d.Decode(&plain) == nil && errors.Is(d.Decode(new(any)), io.EOF) && !reflect.DeepEqual(got, plain) {
			t.Errorf("Strict(%q) = %+v, %v, want the YAML decoder's result %+v", file, got, err, plain)
		}
	})
}

func TestText(t *testing.T) {
	for file, want := range map[string]string{
		"\ufeffа": "а", utf16le("пароль\r\n"): "пароль\r\n", "\xfe\xff\x00a": "a", "\x00\x01\xff": "\x00\x01\xff", "": "",
	} {
		if got := string(Text([]byte(file))); got != want {
			t.Errorf("%q is %q, want %q", file, got, want)
		}
	}
}
