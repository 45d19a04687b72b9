package packages

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func writeFile(t *testing.T, path, text string) {
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o755)); err != nil {
		t.Fatal(err)
	}
}

func newServer(t *testing.T, scripts map[string]string) Server {
	v := Server{Root: t.TempDir(), Tools: t.TempDir()}
	for name, script := range scripts {
		writeFile(t, filepath.Join(v.Tools, name), "#!/bin/sh\n"+script)
	}
	return v
}

func TestApt(t *testing.T) {
	v := newServer(t, map[string]string{"apt-get": `case "$*" in
*--error-on=any*) echo 'E: http://u:secret@proxy.example failed' >&2; exit 100;;
--simulate*) echo 'Inst zip [3.0-13] (3.0-14 Debian:12.15/oldstable [amd64]) []
Inst linux-image-6.1.0-19-amd64 (6.1.82-1 Debian:12.15/oldstable, Debian-Security:12/oldstable-security [amd64])
Conf zip (3.0-14 Debian:12.15/oldstable [amd64])';;
esac`})
	writeFile(t, v.path("/var/lib/apt/lists/a_InRelease"), "")
	state, err := v.Available(t.Context(), false)
	want := []Update{{"linux-image-6.1.0-19-amd64", "", "6.1.82-1", true, true}, {"zip", "3.0-13", "3.0-14", false, false}}
	if err != nil || !slices.Equal(state.Updates, want) || state.Refreshed.IsZero() {
		t.Fatal(state, err)
	}
	if _, err := v.Available(t.Context(), true); err == nil || strings.Contains(err.Error(), "secret") {
		t.Fatal(err)
	}
}

func TestDNF(t *testing.T) {
	v := newServer(t, map[string]string{"dnf": `echo Updating Subscription Management repositories.
case "$*" in
*--security*) echo quorate-package glibc x86_64 2;;
*--installed*) printf 'quorate-package %s\n' 'glibc x86_64 1' 'glibc i686 1' 'kernel-tools noarch 5';;
*--upgrades*) printf 'quorate-package %s\n' 'kernel-tools x86_64 6' 'glibc x86_64 3' 'glibc i686 3';;
esac`})
	state, err := v.Available(t.Context(), true)
	want := []Update{{"glibc", "1", "3", true, true}, {"kernel-tools", "5", "6", false, false}}
	if err != nil || !slices.Equal(state.Updates, want) {
		t.Fatal(state, err)
	}
}

func TestUnsupported(t *testing.T) {
	if _, err := (Server{Root: t.TempDir()}).Available(t.Context(), false); !errors.Is(err, ErrUnsupported) {
		t.Fatal(err)
	}
}

func TestRebootIsPendingOnlyForNewerKernel(t *testing.T) {
	for older, newer := range map[string]string{
		"6.1.0-9-amd64":         "6.1.0-18-amd64",
		"6.12.74+deb13-amd64":   "6.12.74+deb13+1-amd64",
		"5.14.0-427.el9.x86_64": "5.14.0-427.2.1.el9_4.x86_64",
	} {
		v := newServer(t, nil)
		for _, release := range []string{older, newer, "0-rescue-99"} {
			writeFile(t, v.path("/boot/vmlinuz-"+release), "")
		}
		for _, running := range []string{older, newer} {
			writeFile(t, v.path("/proc/sys/kernel/osrelease"), running+"\n")
			if v.isRebootPending() != (running == older) {
				t.Errorf("wrong result while %s runs", running)
			}
		}
	}
}

func TestUpgradeCommandRebootsOnlyAfterSuccess(t *testing.T) {
	for _, c := range []struct {
		name, script string
		reboots      bool
	}{
		{"apt-get", "", true},
		{"apt-get", `[ -e "$0.unlocked" ] || { : >"$0.unlocked"; exit 100; }`, true},
		{"apt-get", `[ "$2" != update ]`, false},
		{"apt-get", `[ "$2" = update ]`, false},
		{"dnf", "", true},
		{"dnf", "exit 1", false},
	} {
		v := newServer(t, map[string]string{c.name: c.script, "sleep": "", "systemctl": `echo "$1"`})
		cmd := exec.Command("/bin/sh", "-c", UpgradeCommand(true))
		cmd.Env = []string{"PATH=" + v.Tools}
		output, err := cmd.Output()
		if (err == nil) != c.reboots || (string(output) == "reboot\n") != c.reboots {
			t.Errorf("%+v: %q, %v", c, output, err)
		}
	}
}

func TestParsersReadGeneratedRecords(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	word := func() string {
		const alphabet = "ab19.+-~:"
		b := []byte("p")
		for range random.IntN(12) {
			b = append(b, alphabet[random.IntN(len(alphabet))])
		}
		return string(b)
	}
	for range 500 {
		want := Update{Name: word(), From: word(), To: word()}
		got, err := parseApt(fmt.Sprintf("%s\nInst %s [%s] (%s Debian:13/stable [all]) [%s ]\n", word(), want.Name, want.From, want.To, word()))
		if err != nil || !slices.Equal(got, []Update{want}) {
			t.Fatal(want, got, err)
		}
		rpms := parseRPMs(fmt.Sprintf("%s\n%s %s noarch %s\n", word(), dnfRecordTag, want.Name, want.To))
		if !slices.Equal(rpms, []rpm{{want.Name, "noarch", want.To}}) {
			t.Fatal(want, rpms)
		}
	}
}

func FuzzParsers(f *testing.F) {
	f.Add("Inst a [1] (2 b [c])\nquorate-package a b 1\n")
	f.Fuzz(func(t *testing.T, output string) {
		kernelNumbers(output)
		updates, _ := parseApt(output)
		for _, update := range append(updates, joinRPMs(parseRPMs(output), nil, nil)...) {
			if update.Name == "" || update.To == "" {
				t.Fatal(update)
			}
		}
	})
}
