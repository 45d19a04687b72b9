package settings

import (
	"errors"
	"math/rand/v2"
	"net/http"
	"net/url"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

func TestCanonicalNormalizes(t *testing.T) {
	got, err := Settings{
		TimeServers:   []string{" NTP.Example.com. ", "ntp.example.com", ""},
		DNSServers:    []string{"[2001:DB8::1]", "::ffff:192.0.2.1"},
		SearchDomains: []string{"Bücher.example"},
		Proxy:         `CORP\ann:p@s/$;"#@Proxy.example:08080/`,
		NoProxy:       []string{"*.Example.com", "10.1.2.3/8"},
	}.Canonical()
	want := Settings{
		TimeServers:   []string{"ntp.example.com"},
		DNSServers:    []string{"2001:db8::1", "192.0.2.1"},
		SearchDomains: []string{"xn--bcher-kva.example"},
		Proxy:         "http://CORP%5Cann:p%40s%2F%24%3B%22%23@proxy.example:8080",
		NoProxy:       []string{".example.com", "10.0.0.0/8"},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, %v", got, err)
	}
}

func TestCanonicalNamesFieldAndHidesPassword(t *testing.T) {
	for field, cases := range map[string][]Settings{
		"time-server":   {{TimeServers: []string{"a\nallow all"}}, {TimeServers: []string{"a prefer"}}, {TimeServers: []string{"10.0.0.256"}}},
		"dns-server":    {{DNSServers: []string{"fe80::1%a\nb"}}, {DNSServers: []string{"::1", "::2", "::3", "::4"}}},
		"search-domain": {{SearchDomains: []string{"~."}}},
		"proxy":         {{Proxy: "u:secret"}, {Proxy: "u:secret%@h:1"}, {Proxy: "https://u:secret@h:1"}, {Proxy: "u:secret%0A@h:1"}},
		"no-proxy":      {{NoProxy: []string{"http://u:secret@h:1"}}},
	} {
		for _, s := range cases {
			_, err := s.Canonical()
			fieldErr, ok := errors.AsType[*FieldError](err)
			if !ok || fieldErr.Field != field || strings.Contains(err.Error(), "secret") {
				t.Errorf("%+v: %v", s, err)
			}
		}
	}
}

var inert = regexp.MustCompile(`^[A-Za-z0-9.:/@%*_~\[\]-]*$`)

func checkCanonical(t *testing.T, text string) {
	list := []string{text}
	for _, s := range []Settings{
		{TimeServers: list}, {DNSServers: list}, {SearchDomains: list}, {NoProxy: list}, {Proxy: text}, {Proxy: "u:" + text + "@h:1"},
	} {
		once, err := s.Canonical()
		if err != nil {
			continue
		}
		if twice, err := once.Canonical(); err != nil || !reflect.DeepEqual(once, twice) {
			t.Fatalf("%q: %+v, then %+v, %v", text, once, twice, err)
		}
		for _, values := range [][]string{once.TimeServers, once.DNSServers, once.SearchDomains, once.NoProxy, {once.Proxy}} {
			if !inert.MatchString(strings.Join(values, "")) {
				t.Fatalf("%q became %q", text, values)
			}
		}
		if _, err := url.Parse(once.Proxy); err != nil {
			t.Fatal(err)
		}
	}
}

func forRandomTexts(pieces []string, check func(string)) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		var text strings.Builder
		for range random.IntN(7) {
			text.WriteString(pieces[random.IntN(len(pieces))])
		}
		check(text.String())
	}
}

func TestCanonicalIsIdempotentAndInert(t *testing.T) {
	pieces := strings.Split("a|B|ü|.|:|::1|:80|@|%|%41|\n| |\"|;|$|*|-|xn--|10.0.0.1|/8|http://|[|]|\xff", "|")
	forRandomTexts(pieces, func(text string) { checkCanonical(t, text) })
}

func FuzzCanonical(f *testing.F) {
	f.Add("http://u:p@bücher.example:80")
	f.Add("*.example.com")
	f.Fuzz(checkCanonical)
}

func checkOverlay(t *testing.T, text string) {
	if strings.Contains(strings.ToLower(text), "quorate") {
		return
	}
	original := file{exists: true, text: text, mode: 0o640}
	for _, edit := range []overlay{
		{lines: []string{"server a"}, replaces: chronySources},
		{lines: []string{"proxy=a"}, replaces: dnfProxyLines, section: "[main]", private: true},
	} {
		edited := edit.apply(original)
		if edit.apply(edited) != edited || withoutOverlay(edited) != original {
			t.Fatalf("%q became %q", text, edited.text)
		}
	}
}

func TestOverlayIsIdempotentAndReversible(t *testing.T) {
	pieces := []string{"\n", "\r\n", "[main]", "[main]\n", "[repo]\n", "proxy=x", "pool x", "#", " "}
	forRandomTexts(pieces, func(text string) { checkOverlay(t, text) })
}

func FuzzOverlay(f *testing.F) {
	f.Add("[main]\nproxy=x\npool y")
	f.Fuzz(checkOverlay)
}

func TestProxyForHonorsExceptions(t *testing.T) {
	s := Settings{Proxy: "http://u:p%40@proxy.example:3128", NoProxy: []string{".corp.example", "10.0.0.0/8"}}
	for host, wantProxy := range map[string]bool{"a.example": true, "a.corp.example": false, "10.2.3.4:443": false} {
		proxy, err := s.ProxyFor(&http.Request{URL: &url.URL{Scheme: "https", Host: host}})
		if err != nil || (proxy != nil) != wantProxy {
			t.Errorf("%s: %v, %v", host, proxy, err)
		}
	}
}
