package test

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"go.yaml.in/yaml/v4"

	"quorate/node/member"
	"quorate/node/observe/metrics"
)

// promtool is the checker of Prometheus. Its package is unpacked and not installed, since that would
// start a server.
func promtool(t *testing.T, dir string, args ...string) {
	t.Helper()
	tool, err := filepath.Abs("../bin/tools/promtool")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(tool); err != nil {
		if _, err := exec.LookPath("apt-get"); err != nil {
			t.Skip("the packages are Debian's:", err)
		}
		tmp := t.TempDir()
		get := exec.Command("apt-get", "-q", "download", "prometheus")
		get.Dir = tmp
		out, err := get.CombinedOutput()
		if err != nil {
			t.Fatalf("apt-get download prometheus: %v: %s", err, out)
		}
		debs, err := filepath.Glob(filepath.Join(tmp, "*.deb"))
		if err != nil || len(debs) != 1 {
			t.Fatalf("downloaded packages = %v, %v, want one", debs, err)
		}
		if out, err := exec.Command("dpkg", "-x", debs[0], tmp).CombinedOutput(); err != nil {
			t.Fatalf("dpkg -x: %v: %s", err, out)
		}
		b, err := os.ReadFile(filepath.Join(tmp, "usr/bin/promtool"))
		// Rename the file when it is complete, because tests may run concurrently.
		if err = errors.Join(err, os.MkdirAll(filepath.Dir(tool), 0o755), os.WriteFile(tool+".new", b, 0o755)); err == nil {
			err = os.Rename(tool+".new", tool)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.Command(tool, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

// panel is a dashboard panel.
type panel struct {
	Title, Type string
	Targets     []struct {
		Expr    string
		Instant bool
	}
}

// panels returns the dashboard's panels, with variables substituted as Grafana does.
func panels(t *testing.T) []panel {
	t.Helper()
	text, err := os.ReadFile("../contrib/grafana/quorate.json")
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct{ Panels []panel }
	with := strings.NewReplacer("$cluster", ".*", "$__rate_interval", "1m", "$__range", "6h")
	if err := json.Unmarshal([]byte(with.Replace(string(text))), &dashboard); err != nil {
		t.Fatal(err)
	}
	return dashboard.Panels
}

// queries are the expressions of the dashboard.
func queries(t *testing.T) (out []string) {
	t.Helper()
	for _, p := range panels(t) {
		for _, target := range p.Targets {
			out = append(out, target.Expr)
		}
	}
	if len(out) < 20 {
		t.Fatalf("the dashboard has %d queries, want at least 20", len(out))
	}
	return out
}

func TestAlertsAndDashboardAreValid(t *testing.T) {
	promtool(t, "../contrib/prometheus", "check", "rules", "quorate.rules.yml")
	promtool(t, "../contrib/prometheus", "test", "rules", "quorate.test.yml")
	type rule struct {
		Record string `yaml:"record"`
		Expr   string `yaml:"expr"`
	}
	var rules []rule
	for _, q := range queries(t) {
		rules = append(rules, rule{"panel", q})
	}
	text, err := yaml.Marshal(map[string]any{"groups": []any{map[string]any{"name": "dashboard", "rules": rules}}})
	dir := t.TempDir()
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "dashboard.yml"), text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	promtool(t, dir, "check", "rules", "--lint=none", "dashboard.yml")
}

// TestDashboardShowsCurrentStatus checks that the headline figures are current, even if no node responds or
// only one of several clusters is healthy.
func TestDashboardShowsCurrentStatus(t *testing.T) {
	type (
		series struct{ Series, Values string }
		sample struct {
			Labels string
			Value  float64
		}
		expect struct {
			Expr     string   `yaml:"expr"`
			EvalTime string   `yaml:"eval_time"`
			Samples  []sample `yaml:"exp_samples"`
		}
	)
	// s1 leads, and sees s2 fail after two minutes. After 20 minutes nobody answers. The other cluster has lost its quorum.
	input := []series{
		{`quorate_quorum{job="quorate",cluster="a",instance="s1"}`, "1x20 _x40"},
		{`quorate_leader{job="quorate",cluster="a",instance="s1"}`, "1x20 _x40"},
		{`quorate_node_up{job="quorate",cluster="a",instance="s1",node="s1"}`, "1x20 _x40"},
		{`quorate_node_up{job="quorate",cluster="a",instance="s1",node="s2"}`, "1 1 0x18 _x40"},
		{`quorate_quorum{job="quorate",cluster="b",instance="t1"}`, "0x20 _x40"},
	}
	want := map[string][]sample{"Quorum": {{"{}", 0}}, "Nodes down": {{"{}", 1}}}
	var tests []expect
	for _, p := range panels(t) {
		for _, target := range p.Targets {
			if p.Type == "stat" && !target.Instant {
				t.Errorf("stat panel %q does not use an instant query, so it may show a stale value", p.Title)
			}
			if samples, is := want[p.Title]; is {
				tests = append(tests, expect{target.Expr, "10m", samples}, expect{target.Expr, "50m", nil})
			}
		}
	}
	if len(tests) != 2*len(want) {
		t.Errorf("%d tests, want two for each of %v", len(tests), want)
	}
	dir := t.TempDir()
	text, err := yaml.Marshal(map[string]any{
		"tests": []any{map[string]any{"interval": "1m", "input_series": input, "promql_expr_test": tests}},
	})
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "dashboard.yml"), text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	promtool(t, dir, "test", "rules", "dashboard.yml")
}

// nowhere is a node in no cluster.
type nowhere struct{}

// Joined implements metrics.Node.
func (nowhere) Joined() (*member.Member, error) { return nil, nil }

// TestMetricsThatAreNamedExist checks that every metric in the alerts, the dashboard and the manual exists,
// and that the manual lists all metrics.
func TestMetricsThatAreNamedExist(t *testing.T) {
	measured := map[string]bool{}
	descs := make(chan *prometheus.Desc, 1000)
	metrics.New(nowhere{}).Describe(descs)
	close(descs)
	for d := range descs {
		if m := regexp.MustCompile(`fqName: "quorate_(\w+)"`).FindStringSubmatch(d.String()); m != nil {
			measured[m[1]] = true
		}
	}
	rules, err := os.ReadFile("../contrib/prometheus/quorate.rules.yml")
	if err != nil {
		t.Fatal(err)
	}
	used := regexp.MustCompile(`quorate_([a-z_]+)`).FindAllStringSubmatch(string(rules)+strings.Join(queries(t), "\n"), -1)
	for _, m := range used {
		name := m[1]
		for _, part := range []string{"_bucket", "_sum", "_count"} {
			name = strings.TrimSuffix(name, part)
		}
		if !measured[name] {
			t.Errorf("quorate_%s is used, and there is no such metric", m[1])
		}
	}
	page, err := os.ReadFile("../docs/howto/observe.md")
	if err != nil {
		t.Fatal(err)
	}
	for name := range measured {
		if !strings.Contains(string(page), "`"+name+"`") {
			t.Errorf("docs/howto/observe.md does not name %s", name)
		}
	}
	if len(measured) < 30 || len(used) < 40 {
		t.Errorf("found %d metrics and %d uses, want at least 30 and 40", len(measured), len(used))
	}
}
