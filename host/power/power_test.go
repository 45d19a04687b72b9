package power

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// strip is an agent that keeps its server's state in a file, and does what the file `fault`
// says.
const strip = `#!/bin/sh
cd "$(dirname "$0")"
[ "$1" = -o ] && { cat metadata.xml; exit; }
while read -r line; do
	case $line in action=*) action=${line#action=} ;; plug=*) plug=${line#plug=} ;; esac
done
fault=$(cat fault 2>/dev/null)
case $fault in
hangs) sleep 1000 ;;
fails) echo "2026-12-19 10:00:00,000 ERROR: Unable to connect/login to fencing device" >&2; exit 1 ;;
esac
case $action in
status) [ "$(cat "$plug")" = off ] && exit 2; exit 0 ;;
*) [ "$fault" = lies ] || echo "$action" > "$plug" ;;
esac
`

const metadata = `<resource-agent name="fence_strip"><parameters>
<parameter name="action" required="1"><shortdesc>Fencing action</shortdesc></parameter>
<parameter name="plug" required="1"><shortdesc>Outlet</shortdesc></parameter>
<parameter name="password" required="0"><shortdesc>Password</shortdesc></parameter>
<parameter name="power_timeout" required="0"><content type="second" default="1"/><shortdesc>Test X seconds for status change after ` +
	`ON/OFF</shortdesc></parameter>
</parameters></resource-agent>`

func newStrip(t *testing.T) (Switch, func(fault string)) {
	t.Helper()
	dir := t.TempDir()
	write := func(name, text string, mode os.FileMode) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), mode); err != nil {
			t.Fatal(err)
		}
	}
	write("fence_strip", strip, 0o700)
	write("metadata.xml", metadata, 0o600)
	write("1", "on", 0o600)
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return Switch{Agent: "fence_strip", Options: map[string]string{"plug": "1"}}, func(fault string) { write("fault", fault, 0o600) }
}

func TestOffAndOn(t *testing.T) {
	s, _ := newStrip(t)
	is := func(want bool) {
		t.Helper()
		if on, err := s.IsOn(t.Context()); err != nil || on != want {
			t.Fatalf("on is %v, %v; want %v", on, err, want)
		}
	}
	is(true)
	if err := s.Off(t.Context()); err != nil {
		t.Fatal(err)
	}
	is(false)
	if err := s.On(t.Context()); err != nil {
		t.Fatal(err)
	}
	is(true)
}

// TestOffIsSeen checks that Off fails if the agent reports success but the server stays on.
func TestOffIsSeen(t *testing.T) {
	s, fault := newStrip(t)
	for _, c := range []struct{ fault, want string }{
		{"lies", "the server is still on"},
		{"fails", "fence_strip (action off): Unable to connect/login to fencing device"},
	} {
		fault(c.fault)
		if err := s.Off(t.Context()); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v; want %q", c.fault, err, c.want)
		}
	}
}

// TestAgentThatHangs checks that cancellation kills a hung agent and its child processes.
func TestAgentThatHangs(t *testing.T) {
	s, fault := newStrip(t)
	fault("hangs")
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if err := s.Off(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Off with a hung agent = %v, want DeadlineExceeded", err)
	}
}

func TestOptions(t *testing.T) {
	newStrip(t)
	got, err := Options(t.Context(), "fence_strip")
	if err != nil || len(got) != 4 || got[1] != (Option{Name: "plug", Required: true, About: "Outlet"}) || got[3].Default != "1" {
		t.Errorf("Options = %+v, %v, want the 4 options of fence_strip", got, err)
	}
	if _, err := Options(t.Context(), "fence_none"); !errors.Is(err, ErrNoAgent) {
		t.Errorf("Options of a missing agent = %v, want ErrNoAgent", err)
	}
}
