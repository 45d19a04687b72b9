package installed

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// unitValues returns the words of all lines of a unit with this key.
func unitValues(t *testing.T, unit, key string) (words []string) {
	t.Helper()
	text, err := os.ReadFile("../../packaging/systemd/" + unit)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if value, found := strings.CutPrefix(line, key+"="); found {
			words = append(words, strings.Fields(value)...)
		}
	}
	return words
}

// TestStorageStopsAfterTheDrain covers the units of other distributions too, which test/servers cannot boot.
func TestStorageStopsAfterTheDrain(t *testing.T) {
	if after := unitValues(t, "quorate-drain.service", "After"); !slices.Contains(after, "noded.service") {
		t.Errorf("quorate-drain.service is after %q, want noded.service", after)
	}
	after := unitValues(t, "noded.service", "After")
	for _, unit := range []string{
		"network.target", "open-iscsi.service", "iscsid.service", "iscsi.service", "iscsi-shutdown.service", "multipathd.service",
		"blk-availability.service", "nvmf-autoconnect.service", "remote-fs.target",
	} {
		if !slices.Contains(after, unit) {
			t.Errorf("noded.service is not after %s, which may then stop during the drain", unit)
		}
	}
}

// fakeProgram logs its arguments, and responds as environment variables specify.
const fakeProgram = `#!/bin/sh
case "$*" in
is-system-running) echo "${SYSTEM:-running}" ;;
*is-active*) [ -z "$CLUSTERD_STOPPED" ] ;;
list-jobs*) echo "$JOBS" | grep "$3" ;;
"node show"*) echo "{\"joined\": ${JOINED:-true}}" ;;
*) echo "$1 $2 $3 $4 $5" >>"$RUNTIME_DIRECTORY/log" ;;
esac
`

func TestUnitsDrainOnlyWhenNodedIsStopped(t *testing.T) {
	const restart, shutdown = "node drain --local --for restart", "node drain --local --for shutdown"
	const ignoring = " --job-mode=ignore-dependencies clusterd.service"
	for name, c := range map[string]struct{ steps, env, want []string }{
		"noded is stopped":    {[]string{"before-noded-stops"}, []string{"MAINPID=7"}, []string{restart}},
		"noded has exited":    {[]string{"before-noded-stops"}, nil, nil},
		"in no cluster":       {[]string{"before-noded-stops", "shutdown"}, []string{"MAINPID=7", "JOINED=false"}, nil},
		"clusterd is stopped": {[]string{"before-clusterd-stops"}, []string{"MAINPID=7"}, nil},
		"both are stopped":    {[]string{"before-clusterd-stops"}, []string{"MAINPID=7", "JOBS=9 noded.service stop waiting"}, []string{restart}},
		"noded is stopped after clusterd": {
			[]string{"before-noded-stops"}, []string{"MAINPID=7", "CLUSTERD_STOPPED=1"}, []string{"start" + ignoring, restart, "stop" + ignoring},
		},
		"a shutdown": {
			[]string{"shutdown", "before-clusterd-stops", "before-noded-stops"},
			[]string{"MAINPID=7", "SYSTEM=stopping", "JOBS=9 noded.service stop waiting"},
			[]string{shutdown},
		},
		"a boot": {[]string{"resume"}, nil, nil},
		"a restart of quorate-drain": {
			[]string{"shutdown", "resume", "resume"}, nil, []string{shutdown, "node resume --local --failback --timeout"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for _, program := range []string{"systemctl", "clusterctl"} {
				if err := os.WriteFile(filepath.Join(dir, program), []byte(fakeProgram), 0o755); err != nil {
					t.Fatal(err)
				}
			}
			for _, step := range c.steps {
				cmd := exec.Command("sh", "../../packaging/drain", step)
				cmd.Env = append(c.env, "PATH="+dir+":/usr/bin:/bin", "RUNTIME_DIRECTORY="+dir)
				if out, err := cmd.CombinedOutput(); err != nil {
					t.Fatalf("run the step %s: %v\n%s", step, err, out)
				}
			}
			log, _ := os.ReadFile(filepath.Join(dir, "log"))
			var got []string
			for line := range strings.Lines(string(log)) {
				got = append(got, strings.TrimSpace(line))
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("the commands are %q, want %q", got, c.want)
			}
		})
	}
}

// TestDrainEndsBeforeSystemdKillsIt checks the order of the limits: the drain's, the units', and that of reboot.target.
func TestDrainEndsBeforeSystemdKillsIt(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "clusterctl"), []byte("#!/bin/sh\necho \"$*\"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("sh", "../../packaging/drain", "shutdown")
	cmd.Env = []string{"PATH=" + dir + ":/usr/bin:/bin", "RUNTIME_DIRECTORY=" + dir}
	out, err := cmd.CombinedOutput()
	found := regexp.MustCompile(`--within (\S+)`).FindSubmatch(out)
	if err != nil || found == nil {
		t.Fatalf("the drain at a shutdown ran %q, %v; want a deadline", out, err)
	}
	within, err := time.ParseDuration(string(found[1]))
	if err != nil {
		t.Fatal(err)
	}
	for _, unit := range []string{"quorate-drain.service", "noded.service", "clusterd.service"} {
		limit, err := time.ParseDuration(strings.TrimSuffix(unitValues(t, unit, "TimeoutStopSec")[0], "in"))
		if err != nil || limit <= within || limit >= 30*time.Minute {
			t.Errorf("TimeoutStopSec= of %s is %v, %v; want it between the drain's %v and systemd's 30 minutes", unit, limit, err, within)
		}
	}
}
