package kit

import (
	"os/exec"
	"testing"
)

func TestPastedCommandsStopAtAFailedStep(t *testing.T) {
	const fake = `clusterctl() { echo "$1"; [ "$1" != fails ]; }` + "\n"
	fails, next, last := Clusterctl("fails"), Clusterctl("next"), Clusterctl("last")
	for _, test := range []struct {
		command Command
		want    string
	}{
		{fails.Then(next).Then(last), "fails\n"},
		{next.Then(fails.Then(last)), "next\nfails\n"},
		{fails.Then(next).Also(last), "fails\nlast\n"},
		{Command{}.Then(next).Then(nil).Then(last), "next\nlast\n"},
	} {
		out, err := exec.CommandContext(t.Context(), "sh", "-c", fake+test.command.String()).CombinedOutput()
		if string(out) != test.want {
			t.Errorf("%q has run %q, want %q (%v)", test.command, out, test.want, err)
		}
	}
}
