package unattend

import (
	"encoding/xml"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

const sample = `<?xml version="1.0" encoding="utf-8"?>
<unattend xmlns="urn:schemas-microsoft-com:unattend">
  <settings pass="specialize">
    <component name="Microsoft-Windows-Shell-Setup" processorArchitecture="amd64"><ComputerName>*</ComputerName></component>
  </settings>
  <settings pass="oobeSystem">
    <component name="Microsoft-Windows-Shell-Setup" processorArchitecture="amd64"><Value>Пароль&amp;&lt;1</Value></component>
  </settings>
</unattend>`

func TestFileIsFilledHoweverItWasSaved(t *testing.T) {
	wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.Replace(sample, "utf-8", "utf-16", 1))
	for _, file := range []string{sample, "\ufeff" + strings.ReplaceAll(sample, "\n", "\r\n"), wide} {
		a := Answers{File: []byte(file), Name: "APP1", Address: "192.0.2.10/24", Gateway: "192.0.2.1", DNS: []string{"192.0.2.2", "192.0.2.3"}}
		text, err := a.filled("52:54:00:aa:00:01")
		if err != nil {
			t.Fatal(err)
		}
		var got struct {
			Names     []string `xml:"settings>component>ComputerName"`
			Passwords []string `xml:"settings>component>Value"`
			NICs      []string `xml:"settings>component>Interfaces>Interface>Identifier"`
			Addresses []string `xml:"settings>component>Interfaces>Interface>UnicastIpAddresses>IpAddress"`
			Gateways  []string `xml:"settings>component>Interfaces>Interface>Routes>Route>NextHopAddress"`
			DNS       []string `xml:"settings>component>Interfaces>Interface>DNSServerSearchOrder>IpAddress"`
		}
		err = xml.Unmarshal(text, &got)
		want := "{[APP1] [Пароль&<1] [52-54-00-AA-00-01 52-54-00-AA-00-01] [192.0.2.10/24] [192.0.2.1] [192.0.2.2 192.0.2.3]}"
		if err != nil || fmt.Sprint(got) != want {
			t.Errorf("got %v, %v, want %s", got, err, want)
		}
	}
}

func TestBadAnswersAreRefused(t *testing.T) {
	file := []byte(sample)
	for want, a := range map[string]Answers{
		"<x/>":             {File: file, Name: "<x/>"},
		"a-very-long-name": {File: file, Name: "a-very-long-name"},
		"1234":             {File: file, Name: "1234"},
		"192.0.2.10":       {File: file, Name: "a", Address: "192.0.2.10"},
		"</IpAddress>":     {File: file, Name: "a", Address: "192.0.2.10/24", DNS: []string{"</IpAddress>"}},
		"<unattend>":       {File: []byte("<html/>"), Name: "a"},
		"XML":              {File: file[:200], Name: "a"},
	} {
		if err := a.Check(1); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want one with %q", err, want)
		}
	}
}

// TestErrorHasNoPartOfAPassword matters because the record keeps the errors of calls.
func TestErrorHasNoPartOfAPassword(t *testing.T) {
	for _, password := range []string{"Pa&secret", "Pa&secret;", "Pa<secret>", "Pa</secret x>"} {
		err := Answers{File: []byte(strings.Replace(sample, "Пароль", password, 1)), Name: "a"}.Check(1)
		if err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("with the password %s the error is %v, want one without it", password, err)
		}
	}
}

func TestNameIsReadBackFromTheCD(t *testing.T) {
	path := filepath.Join(t.TempDir(), "cd.iso")
	if err := (Answers{File: []byte("<unattend/>"), Name: "APP1"}).Write(path, ""); err != nil {
		t.Fatal(err)
	}
	if name, err := ComputerNameIn(path); name != "APP1" {
		t.Errorf("got %q, %v", name, err)
	}
}

func FuzzAnswerFile(f *testing.F) {
	f.Add([]byte(sample))
	f.Fuzz(func(t *testing.T, file []byte) {
		text, err := Answers{File: file, Name: "APP1", Address: "192.0.2.10/24"}.filled("")
		if err == nil && !strings.Contains(string(text), "APP1") {
			t.Errorf("the name is not in %s", text)
		}
	})
}
