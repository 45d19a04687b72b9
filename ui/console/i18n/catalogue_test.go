package i18n

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/fstest"
)

func TestPluralForms(t *testing.T) {
	for want, got := range map[string]string{
		"1 VM": Translate("en", "%d VMs", 1), "21 VMs": Translate("en", "%d VMs", 21), "0 VMs": Translate("", "%d VMs", 0),
		"21 машина": Translate("ru", "%d VMs", uint64(21)), "3 машины": Translate("ru", "%d VMs", 3), "11 машин": Translate("ru", "%d VMs", 11),
		"1 unknown": Translate("ru", "%d unknown", 1),
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestNewLanguageIsAFile(t *testing.T) {
	read := func(name, content string) (map[string]catalogue, error) {
		return readCatalogues(fstest.MapFS{"languages/" + name: {Data: []byte(content)}})
	}
	all, err := read("pl.json", `{"name": "Polski", "texts": {"%d VMs": {"one": "%d maszyna", "few": "%d maszyny", "other": "%d maszyn"}}}`)
	for n, want := range map[int]string{1: "%d maszyna", 22: "%d maszyny", 21: "%d maszyn"} {
		if got := all["pl"].format("%d VMs", []any{n}); got != want || err != nil {
			t.Errorf("the form for %d = %q, %v; want %q", n, got, err, want)
		}
	}
	for content, want := range map[string]string{
		`{"texts": {"a": {"one": "b"}}}`: `lacks the form "other"`, `{"texts": {"a": {"several": "b"}}}`: `"several" is not a plural form`,
	} {
		if _, err := read("pl.json", content); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("reading %s: %v, want %q", content, err, want)
		}
	}
}

func TestLanguageOfARequest(t *testing.T) {
	for _, test := range []struct{ accepted, chosen, want string }{
		{"ru-RU,ru;q=0.9,en;q=0.8", "", "ru"}, {"tlh", "", "en"}, {"", "", "en"}, {"en", "ru", "ru"}, {"ru", "../x", "ru"},
	} {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.Header.Set("Accept-Language", test.accepted)
		r.AddCookie(&http.Cookie{Name: LangCookie, Value: test.chosen})
		if got := LanguageOf(r); got != test.want {
			t.Errorf("language for %+v = %s", test, got)
		}
	}
}

func TestHyphenatedWordsHaveAnEnglishPhrase(t *testing.T) {
	for word := range catalogues["ru"].Words {
		if shown := Word(English, word); strings.Contains(shown, "-") {
			t.Errorf("English pages show %q: add a phrase to the words of en.json", shown)
		}
	}
}
