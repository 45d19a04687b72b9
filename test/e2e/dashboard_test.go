package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	osexec "os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"quorate/test/kit/port"
	"quorate/test/kit/skip"
	"quorate/test/stage"
)

// TestDashboardOnALab lets a Prometheus server observe a VM, a migration and a failover, and runs every query
// of the Grafana dashboard. If SHOTS is set, the results are written to dashboard.json in that directory.
func TestDashboardOnALab(t *testing.T) {
	program := os.Getenv("QUORATE_PROMETHEUS")
	if program == "" {
		skip.OnRequest(t, "QUORATE_PROMETHEUS names the program of a Prometheus server")
	}
	s := stage.Raise(t, 2)
	server := startPrometheus(t, s, program)
	began := time.Now()
	s.Create()
	s.Furnish()
	s.Must("s1", "vm", "nic", "add", stage.Machine, "--network", "br0")
	// Each step waits until Prometheus has seen it for some time: a rate needs several samples.
	seen := func(query string) {
		t.Helper()
		s.Eventually("Prometheus has "+query, func() error {
			_, err := ask(server, "count_over_time(("+query+")[30s:1s]) >= 15", time.Now())
			return err
		})
	}
	seen("quorate_vm_network_bytes_total")
	s.Home("s2")
	s.Must("s1", "csv", "move", "Volume1", "--to", "s2") // so that the volume pauses in the failover
	seen(`quorate_moves_total{result="completed"} == 1`)
	_, _, epoch := s.MustStatus("s1").Owner()
	s.Kill("s2")
	s.MovedTo("s1", epoch)
	seen(`quorate_node_up{node="s2"} == 0`)
	s.Start("s2")
	s.Healthy()
	seen(`quorate_vm_cpu_seconds_total{instance="s1"} and on () quorate_lease_valid{instance="s2"} == 1`)
	checkPanels(t, server, began)
}

// checkPanels checks that every panel has data, and that some reflect the test's events.
func checkPanels(t *testing.T, server string, began time.Time) {
	text, err := os.ReadFile("../../contrib/grafana/quorate.json")
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	with := strings.NewReplacer("$cluster", stage.Cluster,
		"$__rate_interval", "10s", "$__range", fmt.Sprintf("%.0fs", time.Since(began).Seconds()))
	if err := json.Unmarshal([]byte(with.Replace(string(text))), &dashboard); err != nil {
		t.Fatal(err)
	}
	// The allowed range of each panel's highest value.
	peaks := map[string][2]float64{
		"Quorum": {1, 1}, "Nodes down": {1, 1}, "Witness": {1, 1}, "Failovers": {1, 1}, "Last failover": {0.1, 120}, "Votes": {3, 3},
		"Throughput": {1, 1e10},
		"Processor":  {0.01, 4}, "Memory": {1e6, 1e9}, "Disk": {1, 1e10}, "Live migrations": {1, 2}, "Duration": {0.01, 120},
		"Pause": {0.001, 10}, "Pauses": {0.001, 120},
	}
	all := map[string][][]timeSeries{}
	for _, p := range dashboard.Panels {
		peak := 0.0
		for _, target := range p.Targets {
			found, err := ask(server, target.Expr, began)
			if err != nil {
				t.Errorf("query the panel %s: %v", p.Title, err)
			}
			all[p.Title] = append(all[p.Title], found)
			for _, series := range found {
				for _, v := range series.Values {
					if x, _ := strconv.ParseFloat(fmt.Sprint(v[1]), 64); x > peak {
						peak = x
					}
				}
			}
		}
		if len(p.Targets) > 0 {
			t.Logf("%s: up to %.4g", p.Title, peak)
		}
		if want, is := peaks[p.Title]; is && (peak < want[0] || peak > want[1]) {
			t.Errorf("%s goes up to %g, want %v", p.Title, peak, want)
		}
		delete(peaks, p.Title)
	}
	if len(peaks) > 0 {
		t.Errorf("these panels are missing: %v", peaks)
	}
	if dir := os.Getenv("SHOTS"); dir != "" {
		text, _ := json.Marshal(all)
		if err := os.WriteFile(filepath.Join(dir, "dashboard.json"), text, 0o600); err != nil {
			t.Error(err)
		}
	}
}

type timeSeries struct {
	Metric map[string]string
	Values [][2]any // time, and the figure as a text
}

// ask returns a query's results from a time until now (HTTP API of Prometheus, "Range queries"). An empty
// result is an error.
func ask(server, query string, from time.Time) ([]timeSeries, error) {
	res, err := http.PostForm(server+"/api/v1/query_range",
		url.Values{"query": {query}, "start": {fmt.Sprint(from.Unix())}, "end": {fmt.Sprint(time.Now().Unix())}, "step": {"1"}})
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	var answer struct{ Data struct{ Result []timeSeries } }
	if err != nil || json.Unmarshal(text, &answer) != nil || len(answer.Data.Result) == 0 {
		return nil, fmt.Errorf("%s has no figures: %s", query, text)
	}
	return answer.Data.Result, nil
}

// startPrometheus turns the metrics of the nodes on, and returns the address of a server that collects them.
func startPrometheus(t *testing.T, s *stage.Stage, program string) string {
	config := "global: {scrape_interval: 2s}\nscrape_configs:\n- job_name: quorate\n  static_configs:\n"
	for i, node := range s.Lab.Nodes() {
		if out, code := s.Sh(node, `printf 'metrics:\n  listen: ":7403"\n' >>/etc/quorate/clusterd.yaml`); code != 0 {
			t.Fatalf("enabling metrics on %s failed: %s", node, out)
		}
		s.Check(s.Lab.StopDaemon(t.Context(), node, "clusterd"))
		s.StartDaemon(node, "clusterd")
		s.Answers(node)
		// The server is outside the lab.
		into := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: fmt.Sprintf("192.168.100.%d:7403", 11+i)})
		into.Transport = &http.Transport{DialContext: s.Lab.Dial, DisableKeepAlives: true}
		into.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
		way := httptest.NewServer(into)
		t.Cleanup(way.Close)
		config += fmt.Sprintf("  - {targets: [%q], labels: {cluster: %s, instance: %s}}\n", way.Listener.Addr(), stage.Cluster, node)
	}
	dir := t.TempDir()
	s.Check(os.WriteFile(filepath.Join(dir, "prometheus.yml"), []byte(config), 0o600))
	address := fmt.Sprint("127.0.0.1:", port.Reserve(t))
	cmd := osexec.CommandContext(t.Context(), program, "--config.file", filepath.Join(dir, "prometheus.yml"), "--storage.tsdb.path", dir,
		"--web.listen-address", address, "--log.level", "warn")
	cmd.Stderr = os.Stderr
	s.Check(cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	server := "http://" + address
	s.Eventually("Prometheus reaches the nodes", func() error {
		_, err := ask(server, "sum(up) == 2", time.Now())
		return err
	})
	return server
}
