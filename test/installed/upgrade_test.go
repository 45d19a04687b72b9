package installed

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"quorate/cluster"
)

// fakeCluster stands for clusterctl and for the programs of systemd. It logs the changes of the sensitivity and the restarts.
const fakeCluster = `#!/bin/sh
case "$*" in
"node show"*) printf '{\n  "name": "s1",\n  "joined": true\n}\n' ;;
"quorum show"*)
	[ -z "$UNJOINED" ] || exit 4
	printf '{\n  "witness": {\n    "host": "%s"\n  },\n  "survives": %s,\n  "leader": "%s",\n  "stale": %s\n}\n' \
		"${HOST:-s10}" "${SURVIVES:-1}" "${LEADER:-s10}" "${STALE:-false}" ;;
"cluster show"*) printf '{\n  "name": "c",\n  "sensitivity": "%s",\n  "pending": []\n}\n' "${SENSITIVITY:-fast}" ;;
"cluster set"*)
	echo "$4" >>"$LOG"
	[ "$4" != "$REFUSED" ] || [ "$(grep -c "$4" "$LOG")" -gt "$REFUSALS" ] ;;
*restart*)
	echo restart >>"$LOG"
	[ -z "$INTERRUPTED" ] || kill -TERM $PPID
	[ -z "$RESTART_FAILS" ] ;;
*is-active*) exit 3 ;;
esac
`

// installScript puts a script of the packages into dir, with all its paths of the server below dir too.
func installScript(t *testing.T, dir, source, path string) {
	t.Helper()
	text, err := os.ReadFile("../../packaging/" + source)
	if err != nil {
		t.Fatal(err)
	}
	writeProgram(t, dir+path, regexp.MustCompile(`(\s)(/(?:usr|lib|etc|run)/)`).ReplaceAllString(string(text), "${1}"+dir+"$2"))
}

func writeProgram(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
}

// TestPackagesLengthenTheLeasesThatDependOnTheNode runs the scripts of both packages for an upgrade. test/e2e shows the effect on VMs.
func TestPackagesLengthenTheLeasesThatDependOnTheNode(t *testing.T) {
	const protected, plain, leader = "wan restart fast", "restart", "LEADER=s1"
	dir := t.TempDir()
	for _, program := range []string{"clusterctl", "systemctl", "deb-systemd-helper", "deb-systemd-invoke", "sleep"} {
		writeProgram(t, filepath.Join(dir, "bin", program), fakeCluster)
	}
	writeProgram(t, dir+"/run/systemd/system/unit", "")
	installScript(t, dir, "with-long-leases", "/usr/lib/quorate/with-long-leases")
	installScript(t, dir, "deb/postinst", "/postinst")
	installScript(t, dir, "rpm/post", "/post")
	for name, c := range map[string]struct {
		env        []string
		want, says string
	}{
		"the leader":               {env: []string{leader}, want: protected},
		"the witness's host":       {env: []string{"HOST=s1"}, want: protected},
		"no vote to spare":         {env: []string{"SURVIVES=0"}, want: protected},
		"a follower":               {want: plain},
		"in no cluster":            {env: []string{"UNJOINED=1"}, want: plain},
		"no quorum":                {env: []string{leader, "STALE=true"}, want: plain},
		"long leases already":      {env: []string{leader, "SENSITIVITY=wan"}, want: plain},
		"a restart that fails":     {env: []string{leader, "RESTART_FAILS=1"}, want: protected},
		"an interruption":          {env: []string{leader, "INTERRUPTED=1"}, want: protected},
		"an unconfirmed change":    {env: []string{leader, "REFUSED=wan", "REFUSALS=1"}, want: protected, says: "not all nodes"},
		"a leader that comes late": {env: []string{leader, "REFUSED=fast", "REFUSALS=2"}, want: protected + " fast fast"},
		"a leader that never comes": {
			env:  []string{leader, "REFUSED=fast", "REFUSALS=99"},
			want: protected + strings.Repeat(" fast", 9), says: "Run `clusterctl cluster set --sensitivity fast`",
		},
	} {
		for _, script := range [][]string{{"postinst", "configure", "0.9.0"}, {"post", "2"}} {
			log := filepath.Join(t.TempDir(), "log")
			cmd := exec.Command("sh", script...)
			cmd.Dir, cmd.Env = dir, slices.Concat(c.env, []string{"PATH=" + dir + "/bin:/usr/bin:/bin", "LOG=" + log})
			out, err := cmd.CombinedOutput()
			steps, _ := os.ReadFile(log)
			if got := strings.Join(strings.Fields(string(steps)), " "); err != nil || got != c.want || !strings.Contains(string(out), c.says) {
				t.Errorf("%s, %s: the steps are %q (%v), want %q and the message %q:\n%s", script[0], name, got, err, c.want, c.says, out)
			}
		}
	}
}

// fakeFormats stands for a clusterctl whose cluster has the given formats. Without them, its clusterd does not run.
const fakeFormats = `#!/bin/sh
[ -n "$FORMAT" ] || exit 1
[ "$FORMAT" != hangs ] || exit 7
printf '{\n  "format": %s,\n  "format_reachable": %s,\n  "format_of_nodes": [\n    {\n      "format": 99\n    }\n  ]\n}\n' \
	"$FORMAT" "$REACHABLE"
`

// TestPackagesRefuseARollingUpgradeFromAnOlderRelease runs the script that precedes an installation. test/e2e runs it against the releases.
func TestPackagesRefuseARollingUpgradeFromAnOlderRelease(t *testing.T) {
	dir := t.TempDir()
	writeProgram(t, dir+"/bin/clusterctl", fakeFormats)
	installScript(t, dir, "check-upgrade", "/check-upgrade")
	previous, older := strconv.Itoa(cluster.PreviousFormat), strconv.Itoa(cluster.PreviousFormat-1)
	for name, c := range map[string]struct{ arg, format, reachable, refusal string }{
		"a stopped node":               {arg: "upgrade"},
		"clusterd hangs":               {arg: "upgrade", format: "hangs", refusal: "systemctl restart clusterd"},
		"the previous release":         {arg: "upgrade", format: previous, reachable: previous},
		"a node without a database":    {arg: "upgrade", format: "0", reachable: "0"},
		"an older release":             {arg: "upgrade", format: older, reachable: older, refusal: "systemctl stop clusterd noded"},
		"an older release, with rpm":   {arg: "2", format: older, reachable: older, refusal: "systemctl stop clusterd noded"},
		"programs installed by hand":   {arg: "install", format: "8", reachable: "8", refusal: "clusterctl vm stop"},
		"only the database is older":   {arg: "upgrade", format: older, reachable: previous, refusal: "`clusterctl cluster upgrade`"},
		"dpkg undoes a failed upgrade": {arg: "abort-upgrade", format: older, reachable: older},
	} {
		cmd := exec.Command("sh", dir+"/check-upgrade", c.arg)
		cmd.Env = []string{"PATH=" + dir + "/bin:/usr/bin:/bin", "FORMAT=" + c.format, "REACHABLE=" + c.reachable}
		out, err := cmd.CombinedOutput()
		if refused := c.refusal != ""; (err != nil) != refused || (len(out) > 0) != refused || !strings.Contains(string(out), c.refusal) {
			t.Errorf("%s: the script ends with %v, want the refusal %q:\n%s", name, err, c.refusal, out)
		}
	}
	if text, err := os.ReadFile("../../packaging/nfpm.yaml"); strings.Count(string(text), "preinstall: packaging/check-upgrade") != 2 {
		t.Errorf("nfpm.yaml (%v) does not give the script to both packages", err)
	}
}

func TestMakeInstallRefusesARollingUpgradeFromAnOlderRelease(t *testing.T) {
	prefix, build := t.TempDir(), t.TempDir()
	writeProgram(t, prefix+"/bin/clusterctl", fakeFormats)
	cmd := exec.Command("../../packaging/install", build, "", prefix)
	cmd.Env = []string{"PATH=/usr/bin:/bin", "GO=false", "FORMAT=16", "REACHABLE=16"} // without a compiler, nothing can be installed
	out, err := cmd.CombinedOutput()
	if built, _ := os.ReadDir(build); err == nil || len(built) > 0 || !strings.Contains(string(out), "Nothing was installed") {
		t.Errorf("the script ends with %v and has built %v, want a refusal before the build:\n%s", err, built, out)
	}
}
