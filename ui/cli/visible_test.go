package cli

import (
	"bufio"
	"strings"
	"testing"
	"time"

	"quorate/ui/cli/kit"
)

// TestUntrustedTextOnATerminal checks that neither a guest nor a name can send escape sequences to the
// terminal, and that a pipe gets the log unchanged.
func TestUntrustedTextOnATerminal(t *testing.T) {
	f := newFake(t)
	if r := f.run(t, "vm", "show", hostile, "--log"); r.out != hostileLog {
		t.Errorf("vm show --log to a pipe = %q, want the log unchanged", r.out)
	}
	for _, args := range [][]string{{"vm", "show", hostile, "--log"}, {"vm", "show", hostile}, {"vm", "show", "nope\x1b[2J"}} {
		master, slave := pty(t)
		a := kit.NewApp(strings.NewReader(""), slave, slave)
		a.Zone = time.UTC
		execute(t.Context(), a, append([]string{"--socket", f.socket}, args...))
		if _, err := slave.WriteString("\nend of output\n"); err != nil {
			t.Fatal(err)
		}
		var got strings.Builder
		for lines := bufio.NewScanner(master); lines.Scan() && !strings.HasPrefix(lines.Text(), "end of output"); {
			got.WriteString(lines.Text() + "\n")
		}
		if strings.Contains(got.String(), "\x1b") || !strings.Contains(got.String(), `\x1b[2J`) {
			t.Errorf("%q on a terminal printed %q, want control characters escaped", args, got.String())
		}
	}
}
