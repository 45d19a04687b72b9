package main

import (
	"errors"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/zap/zapcore"
)

// config writes a configuration file and returns its name.
func config(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "noded.yaml")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// TestOptions checks that flags override the file, and the file overrides the defaults.
func TestOptions(t *testing.T) {
	name := config(t, "\ufeffstate: /s\nlisten: 127.0.0.1:7\ninitiator: iqn.2026-11.io.quorate:other\nrealtime: true\nwatchdog: "+
		"/dev/watchdog1\nlog-level: warn\n")
	o, log, err := options([]string{"--config", name, "--listen", "[::1]:7401", "--storage", "/v"})
	if err != nil {
		t.Fatal(err)
	}
	got := []string{o.StateDir, o.RunDir, o.StorageDir, o.Listen, o.InitiatorName}
	want := []string{"/s", "/run/quorate", "/v", "[::1]:7401", "iqn.2026-11.io.quorate:other"}
	for i := range want {
		if got[i] != want[i] {
			t.Errorf("%q, want %q", got[i], want[i])
		}
	}
	if o.Watchdog != "/dev/watchdog1" {
		t.Errorf("Watchdog = %q, want /dev/watchdog1", o.Watchdog)
	}
	if !o.realtime || log.Core().Enabled(zapcore.InfoLevel) || !log.Core().Enabled(zapcore.WarnLevel) {
		t.Error("the file's realtime or log-level setting has no effect")
	}
	o, _, err = options([]string{"--config", config(t, "run: /r\nstorage: /v\n")})
	if err != nil || o.RunDir != "/r" || o.StorageDir != "/v" {
		t.Errorf("RunDir = %q, StorageDir = %q, error %v, want /r and /v from the file", o.RunDir, o.StorageDir, err)
	}
	if _, _, err := options([]string{"--config", config(t, "")}); err != nil {
		t.Errorf("an empty file: %v", err)
	}
}

// TestFileAsPeopleWriteIt checks that keys are accepted regardless of case and separators.
func TestFileAsPeopleWriteIt(t *testing.T) {
	o, log, err := options([]string{
		"--config", config(t, "\ufeffSTATE: /s\r\nlog_level: WARN\r\nRealtime: Yes\r\nInitiator: IQN.2026-11.io.quorate:S1\r\n"),
	})
	if err != nil || o.StateDir != "/s" || !o.realtime || o.InitiatorName != "iqn.2026-11.io.quorate:s1" ||
		log.Core().Enabled(zapcore.InfoLevel) {
		t.Errorf("options = %+v, %v, want the values of the file and no error", o, err)
	}
}

// TestBadOptions checks that each invalid option is rejected with an error that names it.
func TestBadOptions(t *testing.T) {
	none := filepath.Join(t.TempDir(), "none")
	for _, c := range []struct{ what, says string }{
		{"--config=" + none, none},
		{"--config=" + config(t, "states: /s\n"), "line 1: there is no setting \"states\": did you mean state?"},
		{"--config=" + config(t, "realtime: perhaps\n"), "perhaps"},
		{"--config=" + config(t, "listen: [1, 2]\n"), "line 1"},
		{"--config=" + config(t, "state: relative\n"), "relative"},
		{"--log-level=loud", "loud"},
		{"--listen=7401", "7401"},
		{"--listen=:74010", "74010"},
		{"--listen=:nosuchservice", "nosuchservice"},
		{"--run=run", `"run"`},
		{"start", "start"},
	} {
		if _, _, err := options([]string{c.what}); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("options(%s) = %v, want an error containing %q", c.what, err, c.says)
		}
	}
	if _, _, err := options([]string{"--help"}); !errors.Is(err, flag.ErrHelp) {
		t.Errorf("options(--help) = %v, want ErrHelp", err)
	}
}

// TestCheckStartsNothing checks that --check only reports whether noded would start with the settings.
func TestCheckStartsNothing(t *testing.T) {
	args := os.Args
	defer func() { os.Args = args }()
	for text, want := range map[string]int{"realtime: true\n": 0, "realtime: perhaps\n": 2, "state: relative\n": 2} {
		os.Args = []string{args[0], "--config", config(t, text), "--check"}
		if got := run(); got != want {
			t.Errorf("%q: exit status %d, want %d", text, got, want)
		}
	}
}
