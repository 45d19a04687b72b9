package syslog

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"quorate/test/kit/port"
	"quorate/test/kit/skip"
	"quorate/test/kit/syslogtest"
	"quorate/test/kit/wait"
)

func TestAddressesAsPeopleTypeThem(t *testing.T) {
	for typed, want := range map[string]string{
		" logs.example.com ": "logs.example.com:6514", "TLS://logs:010514/": "logs:10514", "@@10.0.0.5:514": "10.0.0.5:514",
		"fd00::5": "[fd00::5]:6514", "[fd00::5]": "[fd00::5]:6514", "[fd00::5]:1": "[fd00::5]:1",
		"": "", "udp://logs": "", "logs:0": "", "logs:65536": "", "logs:x": "", "two words": "", "anna:secret@logs": "",
	} {
		if got, err := ParseAddress(typed); got != want || (err == nil) != (want != "") {
			t.Errorf("ParseAddress(%q) = %q, %v, want %q", typed, got, err, want)
		}
	}
}

func TestFingerprintsAsProgramsShowThem(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		size := rapid.SampledFrom([]int{20, 32}).Draw(t, "size")
		sum := rapid.SliceOfN(rapid.Byte(), size, size).Draw(t, "sum")
		label := rapid.SampledFrom([]string{"", "\u200e", "SHA1:", "sha-256:", "sha256 Fingerprint="}).Draw(t, "label")
		digits := fmt.Sprintf(rapid.SampledFrom([]string{"% x", "% X"}).Draw(t, "case"), sum)
		typed := label + strings.ReplaceAll(digits, " ", rapid.SampledFrom([]string{"", " ", ":"}).Draw(t, "separator"))
		if got, err := ParseFingerprint(typed); err != nil || got != fingerprintText(sum) {
			t.Fatalf("ParseFingerprint(%q) = %q, %v", typed, got, err)
		}
		if got, err := ParseFingerprint(typed + "00"); err == nil {
			t.Fatalf("a fingerprint that is too long is read as %q", got)
		}
	})
}

func FuzzParse(f *testing.F) {
	f.Add("tls://[fd00::5]:6514")
	f.Add("SHA1:" + strings.Repeat("ab", 20))
	f.Fuzz(func(t *testing.T, typed string) {
		for _, parse := range []func(string) (string, error){ParseAddress, ParseFingerprint} {
			once, err := parse(typed)
			if twice, _ := parse(once); err == nil && twice != once {
				t.Errorf("%q is read as %q, and that as %q", typed, once, twice)
			}
		}
	})
}

func TestAServerThatReadsNothingIsAFailure(t *testing.T) {
	server := syslogtest.Start(t)
	server.Broken.Store(true)
	if err := (Server{Address: server.Address, CA: server.Certificate}).Send(t.Context(), []Message{{Text: "lost"}}); err == nil {
		t.Error("Send succeeds although the server has closed the connection without reading")
	}
}

const rsyslogd = "/usr/sbin/rsyslogd"

// startRsyslog runs an rsyslogd that demands a client certificate, and returns a function that stops it.
func startRsyslog(t *testing.T, dir string, listen int, own, client syslogtest.Identity) (stop func()) {
	config := strings.ReplaceAll(fmt.Sprintf(`
global(workDirectory="DIR" defaultNetstreamDriverCAFile="DIR/ca.pem" defaultNetstreamDriverCertFile="DIR/own.pem"
	defaultNetstreamDriverKeyFile="DIR/own.key")
module(load="imtcp" streamDriver.name="gtls" streamDriver.mode="1" streamDriver.authMode="x509/certvalid")
template(name="fields" type="string" string="%%pri-text%%|%%timereported:::date-rfc3339%%|%%hostname%%|%%app-name%%|%%msgid%%|%%msg%%\n")
ruleset(name="remote") { action(type="omfile" file="DIR/messages" template="fields") }
input(type="imtcp" address="127.0.0.1" port="%d" ruleset="remote")
`, listen), "DIR", dir)
	for name, text := range map[string]string{"conf": config, "ca.pem": client.Certificate, "own.pem": own.Certificate, "own.key": own.Key} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	daemon := exec.Command(rsyslogd, "-n", "-f", filepath.Join(dir, "conf"), "-i", filepath.Join(dir, "pid"))
	if err := daemon.Start(); err != nil {
		t.Fatal(err)
	}
	stop = func() {
		_ = daemon.Process.Kill()
		_ = daemon.Wait()
	}
	t.Cleanup(stop)
	wait.For(t, "rsyslogd listens", func() bool {
		conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", listen))
		return err == nil && conn.Close() == nil
	})
	return stop
}

func TestRsyslogWithServer(t *testing.T) {
	skip.UnlessServer(t, rsyslogd)
	dir, listen := t.TempDir(), port.Reserve(t)
	own, client, stranger := syslogtest.NewIdentity(t, "logs"), syslogtest.NewIdentity(t, "cluster"), syslogtest.NewIdentity(t, "stranger")
	stop := startRsyslog(t, dir, listen, own, client)
	address := fmt.Sprint("127.0.0.1:", listen)
	fingerprint := func(of syslogtest.Identity) string {
		text, _ := ParseFingerprint(of.Fingerprint)
		return text
	}
	byCA := Server{Address: address, CA: own.Certificate, Certificate: client.Certificate, Key: client.Key}
	byFingerprint := Server{Address: address, Fingerprint: fingerprint(own), Certificate: client.Certificate, Key: client.Key}
	message := func(text string) Message {
		return Message{Severity: Warning, At: time.UnixMilli(1_790_000_000_123), Host: "node 1", App: "quorate", ID: "call", Text: text}
	}
	for name, wrong := range map[string]Server{
		"no client certificate":      {Address: address, CA: own.Certificate},
		"another client certificate": {Address: address, CA: own.Certificate, Certificate: stranger.Certificate, Key: stranger.Key},
		"another CA":                 {Address: address, CA: stranger.Certificate, Certificate: client.Certificate, Key: client.Key},
		"another fingerprint":        {Address: address, Fingerprint: fingerprint(stranger), Certificate: client.Certificate, Key: client.Key},
	} {
		if err := wrong.Send(t.Context(), []Message{message(name)}); err == nil {
			t.Errorf("Send succeeds with %s", name)
		}
	}

	var want strings.Builder
	deliver := func(to Server, texts ...string) {
		t.Helper()
		var messages []Message
		for _, text := range texts {
			messages = append(messages, message(text))
			fmt.Fprintf(&want, "audit.warning|2026-09-21T14:13:20.123Z|node_1|quorate|call|%s\n", text)
		}
		if err := to.Send(t.Context(), messages); err != nil {
			t.Fatal(err)
		}
		var got []byte
		if !wait.True(30*time.Second, func() bool {
			got, _ = os.ReadFile(filepath.Join(dir, "messages"))
			return len(got) >= want.Len()
		}) || string(got) != want.String() {
			t.Fatalf("rsyslog has written %d bytes, want %d:\n%.300s\nwant:\n%.300s", len(got), want.Len(), got, want.String())
		}
	}
	deliver(byCA, `{"text":"Сервер 7 <1>"}`, strings.Repeat("x", 7600))
	stop()
	if err := byCA.Send(t.Context(), []Message{message("during the outage")}); err == nil {
		t.Error("Send succeeds without a server")
	}
	startRsyslog(t, dir, listen, own, client)
	deliver(byFingerprint, strings.Split(strings.Repeat("again,", 50)+"last", ",")...)
}
