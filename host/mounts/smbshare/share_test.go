package smbshare

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"quorate/test/kit/port"

	"golang.org/x/sys/unix"
)

var pasted = map[string]Share{
	` "\\NAS01\Backups\" `:                {"nas01", "445", "Backups", ""},
	`\\nas\Копии 1С\a, b=c\100%`:          {"nas", "445", "Копии 1С", "a, b=c/100%"},
	`\\nas\d$\@eaDir`:                     {"nas", "445", "d$", "@eaDir"},
	"'CIFS://nas:0445//backups//a%20b/'":  {"nas", "445", "backups", "a b"},
	"smb://[FD00:0::1]:4450/копии/#1%20/": {"fd00::1", "4450", "копии", "#1 "},
	"smb://[fd00::1]/a@b":                 {"fd00::1", "445", "a@b", ""},
	"smb://nas:4450/a%40b":                {"nas", "4450", "a@b", ""},
}

func TestParseReadsPastedAddresses(t *testing.T) {
	for text, want := range pasted {
		if got, err := Parse(text); err != nil || got != want || !Is(text) {
			t.Errorf("Parse(%q) = %#v, %v, and Is = %v; want %#v", text, got, err, Is(text), want)
		}
	}
	if got := (Share{"nas", "445", "Копии 1С", "100%"}).String(); got != "smb://nas/Копии 1С/100%25" {
		t.Errorf("String = %q, want a readable URL without the default port", got)
	}
}

func TestOtherTargetsAreNotSMB(t *testing.T) {
	for _, text := range []string{"", `"`, "/srv/backups", "//srv/backups", "nfs://nas/smb://", `C:\backups`} {
		if _, err := Parse(text); Is(text) || err == nil {
			t.Errorf("%q is taken for an SMB share", text)
		}
	}
}

func TestParseExplainsRefusalWithoutPassword(t *testing.T) {
	for text, want := range map[string]string{
		`\\nas\`:                        "a server and a share",
		"smb://anna@nas/b":              "separately",
		"smb://anna:hunter2@nas/b":      "separately",
		"smb://anna:12/hunter2@nas/b":   "separately",
		`smb://CORP\anna:hunter2@nas/b`: "separately",
		"smb://nas/b?password=hunter2":  "a name cannot",
		"smb://anna:hunter2/b":          "port",
		"smb://nas:65536/b":             "port",
		"smb://nas,ro/b":                "host name",
		"smb://fd00::1/b":               "brackets",
		"smb://nas/b/../c":              "a name cannot",
		"smb://nas/b%2Fc":               "a name cannot",
		"smb://nas/b%00":                "a name cannot",
		"smb://nas/100%":                "%25",
	} {
		if _, err := Parse(text); !strings.Contains(fmt.Sprint(err), want) || strings.Contains(fmt.Sprint(err), "hunter2") {
			t.Errorf("Parse(%q) = %v, want an error with %q and without the password", text, err, want)
		}
	}
}

func checkRoundTrip(t *testing.T, text string) (valid bool) {
	t.Helper()
	s, err := Parse(text)
	if err != nil {
		return false
	}
	if again, err := Parse(s.String()); err != nil || again != s || !Is(text) {
		t.Fatalf("%q is parsed as %#v, and its String %q as %#v, %v", text, s, s, again, err)
	}
	return true
}

func FuzzParse(f *testing.F) {
	for text := range pasted {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) { checkRoundTrip(t, text) })
}

func randomText(r *rand.Rand) string {
	pieces := []string{"a", "Я", ",", ",,", "=", " ", "\u00a0", "ro", "uid=7", "%", "%20", "@", "'", "#", ".", `\`, "/"}
	var text strings.Builder
	for range 1 + r.IntN(6) {
		text.WriteString(pieces[r.IntN(len(pieces))])
	}
	return text.String()
}

func TestStringIsParsedAsTheSameShare(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	valid := 0
	for i := range 5000 {
		if checkRoundTrip(t, []string{`\\nas\`, "smb://nas:4450/", `"smb://[::1]/`}[i%3]+randomText(r)) {
			valid++
		}
	}
	if valid < 1000 {
		t.Errorf("only %d random addresses were valid", valid)
	}
}

// splitOptions models how the kernel's SMB client splits mount options. test/smb checks the real one.
func splitOptions(options string) []string {
	all := strings.Split(strings.ReplaceAll(options, ",,", "\x00"), ",")
	for i := range all {
		all[i] = strings.ReplaceAll(all[i], "\x00", ",")
	}
	return all
}

func TestLoginStaysTextInOptions(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for range 5000 {
		domain, user := "D"+randomText(r), randomText(r)
		login := Login{domain + `\` + user, randomText(r)}
		want := []string{"username=" + user, "domain=" + domain, "password=" + login.Password}
		if got := splitOptions(login.options()); login.Check() == nil && !slices.Equal(got, want) {
			t.Fatalf("the kernel would read %q, want %q", got, want)
		}
	}
}

func TestCheckRefusesWhatTheKernelWouldMisread(t *testing.T) {
	for _, user := range []string{"anna", `CORP\anna`, `.\anna`, "anna@corp.example", "Анна К"} {
		if err := (Login{user, "hunter2, x=y"}).Check(); err != nil {
			t.Errorf("Check of %s = %v", user, err)
		}
	}
	for _, login := range []Login{
		{"", "hunter2"},
		{`CORP\`, "hunter2"},
		{`\anna`, "hunter2"},
		{`a\b\c`, "hunter2"},
		{strings.Repeat("a", 256), "hunter2"},
		{"anna", ""},
		{"anna", "hunter2\x00"},
		{"anna", "hunter2\n"},
		{"anna", "hunter2" + strings.Repeat("я", 61)},
		{"anna", "hunter2,context=x"},
		{"anna,seclabel", "hunter2"},
	} {
		if err := login.Check(); err == nil || strings.Contains(fmt.Sprint(err, login), "hunter2") {
			t.Errorf("Check of %q with %q = %v, want an error without the password", login.User, login.Password, err)
		}
	}
}

func TestMountReportsUnreachableServer(t *testing.T) {
	s := Share{Host: "127.0.0.1", Port: fmt.Sprint(port.Reserve(t)), Name: "backups"}
	if err := s.Mount(t.Context(), t.TempDir(), Login{"anna", "hunter2"}); !strings.Contains(fmt.Sprint(err), "cannot reach its server") {
		t.Errorf("Mount from a closed port = %v, want an error that the server is unreachable", err)
	}
}

func TestKernelWithoutClientIsExplained(t *testing.T) {
	if err := (Share{}).explain(unix.ENODEV, "anna"); !errors.Is(err, unix.ENODEV) || !strings.Contains(err.Error(), "module cifs") {
		t.Errorf("explain(ENODEV) = %v, want the name of the missing module", err)
	}
}
