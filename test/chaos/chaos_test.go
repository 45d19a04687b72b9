//quorate:tier test

package chaos

import (
	"flag"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"quorate/test/kit/skip"
	"quorate/test/lab"
	"quorate/test/lab/box"
)

var (
	seed       = flag.Uint64("seed", 1, "seed of the random choices")
	minutes    = flag.Float64("minutes", 0, "time after which no round begins; 0: one short round, on two nodes and with few faults")
	bin        = flag.String("bin", "", "directory of the programs to test, instead of those of this commit")
	faultNames = flag.String("faults", "all", "with -minutes: all, none, or names of faults separated by commas")
	without    = flag.String("without", "", "operations to leave out, separated by commas")
	onlyTeams  = flag.Bool("only-teams", false, "leave out the administrators of the cluster and the faults")
)

func TestMain(m *testing.M) {
	box.MaybeInit()
	os.Exit(m.Run())
}

// hasReplicas is false for the programs of the first release.
func hasReplicas(bin string) bool {
	help, _ := exec.Command(filepath.Join(bin, "clusterctl"), "replica", "test", "--help").Output()
	return strings.Contains(string(help), "clusterctl replica test")
}

func TestChaos(t *testing.T) {
	if *minutes == 0 {
		skip.UnlessSuite(t, "e2e")
	}
	if err := lab.Missing(lab.Options{NoDaemons: true}); err != nil {
		t.Skip("the lab cannot be raised here:", err)
	}
	logs, err := os.MkdirTemp("/var/tmp", "quorate-chaos-")
	if err != nil {
		t.Fatal(err)
	}
	o := options{seed: *seed, bin: *bin, logs: logs, progress: t.Logf}
	o.nodes = 2
	o.admins = 3
	o.round = 15 * time.Second
	o.faults = []string{"full-target"}
	o.teamTime = 4 * time.Second
	o.without = strings.FieldsFunc(*without, func(r rune) bool { return r == ',' })
	if *minutes > 0 {
		o.total, o.round = time.Duration(*minutes*float64(time.Minute)), 40*time.Second
		o.nodes = 3
		o.admins = 4
		o.standby = *bin == "" || hasReplicas(*bin)
		o.faults = strings.Split(*faultNames, ",")
		o.teamTime = 25 * time.Second
	}
	if *onlyTeams {
		o.round = 0
	}
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM) // so that the lab is taken down
	defer stop()
	violations, err := play(ctx, o)
	if err != nil {
		t.Error(err)
	}
	for _, v := range violations {
		t.Errorf("violation of the kind %s: %s", v.kind, v.text)
	}
	if t.Failed() || *minutes > 0 {
		t.Logf("the logs of seed %d are in %s; begin with commands.log", o.seed, logs)
	} else if err := os.RemoveAll(logs); err != nil {
		t.Error(err)
	}
}
