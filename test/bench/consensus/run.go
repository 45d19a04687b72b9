package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"quorate/test/bench/testbed"
)

const members = 3

// bench is a lab that runs both Quorate and etcd.
type bench struct {
	settings
	*testbed.Bed
	self string
}

// timing is one setting of both systems' timers.
type timing struct {
	name string
	// sensitivity is Quorate's setting; beat and election are etcd's, in milliseconds.
	sensitivity    string
	beat, election int
}

// timings are the settings whose failovers are compared: two of Quorate's, etcd's default, and etcd tuned to
// match Quorate.
func timings() []timing {
	return []timing{
		{name: "normal; etcd with default timings", sensitivity: "normal", beat: 100, election: 1000},
		{name: "normal; etcd with matching timings", sensitivity: "normal", beat: 140, election: 1400},
		{name: "fast; etcd with matching timings", sensitivity: "fast", beat: 50, election: 500},
	}
}

func run(ctx context.Context, s settings) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	for i, t := range timings() {
		if err := one(ctx, s, self, t, i == 0); err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
		if s.kills == 0 {
			return nil
		}
	}
	return nil
}

// one measures one timing on its own lab. Commits are measured only with the first timing, because timers do
// not affect them.
func one(ctx context.Context, s settings, self string, t timing, commits bool) (err error) {
	bed, err := testbed.Raise(ctx, members)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, bed.Close()) }()
	b := &bench{settings: s, Bed: bed, self: self}
	if err := b.begin(ctx, t); err != nil {
		return err
	}
	if commits {
		if err := b.commits(ctx); err != nil {
			return err
		}
	}
	if s.kills == 0 {
		return nil
	}
	return b.failovers(ctx, t)
}

// begin creates the cluster and starts etcd.
func (b *bench) begin(ctx context.Context, t timing) error {
	if err := b.Found(ctx, t.sensitivity); err != nil {
		return err
	}
	for _, n := range b.Lab.Nodes() {
		if err := b.startEtcd(ctx, n, t, "new"); err != nil {
			return err
		}
	}
	return b.ready(ctx)
}

func address(node string) string { return "192.168.101.1" + strings.TrimPrefix(node, "s") }

// startEtcd starts an etcd member, which runs until its node stops.
func (b *bench) startEtcd(ctx context.Context, node string, t timing, state string) error {
	var peers []string
	for _, n := range b.Lab.Nodes() {
		peers = append(peers, fmt.Sprintf("%s=https://%s:2380", n, address(n)))
	}
	return b.Run(ctx, node,
		"etcd", "--name", node, "--data-dir", filepath.Join(b.Lab.NodeDir(node), "etcd"), "--log-level", "error",
		"--listen-peer-urls", "https://"+address(node)+":2380", "--initial-advertise-peer-urls", "https://"+address(node)+
			":2380", "--peer-auto-tls",
		"--listen-client-urls", etcdURL, "--advertise-client-urls", etcdURL,
		"--initial-cluster", strings.Join(peers, ","), "--initial-cluster-state", state,
		"--heartbeat-interval", fmt.Sprint(t.beat), "--election-timeout", fmt.Sprint(t.election), "--quota-backend-bytes", fmt.Sprint(4<<30),
	)
}

// ready waits until both systems have a leader and all members.
func (b *bench) ready(ctx context.Context) error {
	for _, system := range systems {
		if err := testbed.Eventually(ctx, system+" has a leader", func() error { _, err := b.leader(ctx, system); return err }); err != nil {
			return err
		}
		for _, n := range b.Lab.Nodes() {
			if err := testbed.Eventually(ctx, system+" commits on "+n, func() error {
				r, err := b.load(ctx, n, "-system", system, "-each", "2s", "-until-first")
				if err == nil && r.Commits == 0 {
					err = errors.New(r.Error)
				}
				return err
			}); err != nil {
				return err
			}
		}
	}
	return nil
}

var systems = []string{"quorate", "etcd"}

// load runs this program as a client on a node.
func (b *bench) load(ctx context.Context, node string, args ...string) (r report, err error) {
	out, err := b.Exec(ctx, node, append([]string{b.self, loadCommand}, args...)...)
	if err != nil {
		return r, err
	}
	return r, json.Unmarshal(out, &r)
}

// leader is the node that leads a system.
func (b *bench) leader(ctx context.Context, system string) (string, error) {
	if system == "quorate" {
		return b.quorateLeader(ctx)
	}
	for _, n := range b.Lab.Nodes() {
		if r, err := b.load(ctx, n, "-leads", "-each", "2s"); err == nil && r.Commits == 1 {
			return n, nil
		}
	}
	return "", errors.New("no etcd member reports itself as the leader")
}

// quorateLeader returns the cluster's leader, once all nodes are up.
func (b *bench) quorateLeader(ctx context.Context) (string, error) {
	var status struct {
		Stale bool
		Nodes []struct{ Name, State string }
	}
	var quorum struct{ Leader string }
	if err := errors.Join(b.Ask(ctx, "s1", &status, "status"), b.Ask(ctx, "s1", &quorum, "quorum", "show")); err != nil {
		return "", err
	}
	for _, n := range status.Nodes {
		if err := b.RequireUp(ctx, n.Name, n.State); err != nil {
			return "", err
		}
	}
	if status.Stale || quorum.Leader == "" {
		return "", errors.New("there is no leader")
	}
	return quorum.Leader, nil
}

// commits measures commit latency and throughput.
func (b *bench) commits(ctx context.Context) error {
	type figures struct{ p50, p99, rate []float64 }
	fmt.Printf("commits of %d bytes, %d members, %d rounds of %v; median (lowest-highest)\n", b.value, members, b.rounds, b.each)
	const row = "%-16s %-8s %24s %24s %24s\n"
	fmt.Printf(row, "clients", "", "p50 ms", "p99 ms", "commits/s")
	kinds := []struct{ clients, rate int }{{1, 0}, {b.clients, 0}}
	if b.rate > 0 {
		kinds = append(kinds, struct{ clients, rate int }{b.clients, b.rate})
	}
	for _, kind := range kinds {
		clients := fmt.Sprint(kind.clients)
		if kind.rate > 0 {
			clients += fmt.Sprintf(" at %d/s", kind.rate)
		}
		got := map[string]*figures{"quorate": {}, "etcd": {}}
		for range b.rounds {
			for _, system := range systems {
				lead, err := b.leader(ctx, system)
				if err != nil {
					return err
				}
				r, err := b.load(ctx, lead, "-system", system, "-clients", fmt.Sprint(kind.clients), "-rate", fmt.Sprint(kind.rate),
					"-value", fmt.Sprint(b.value), "-each", b.each.String())
				if err != nil {
					return err
				}
				if r.Failed > 0 || r.Commits == 0 {
					return fmt.Errorf("%s: %d commits failed; last error: %s", system, r.Failed, r.Error)
				}
				f := got[system]
				f.p50, f.p99 = append(f.p50, float64(r.P50us)/1000), append(f.p99, float64(r.P99us)/1000)
				f.rate = append(f.rate, float64(r.Commits)/r.Seconds)
			}
		}
		q, e := got["quorate"], got["etcd"]
		for _, system := range systems {
			f := got[system]
			fmt.Printf(row, clients, system, spread(f.p50, 2), spread(f.p99, 2), spread(f.rate, 0))
		}
		fmt.Printf(row, clients, "ratio", spread(ratios(q.p50, e.p50), 2), spread(ratios(q.p99, e.p99), 2), spread(ratios(q.rate, e.rate), 2))
	}
	return nil
}

// failovers kills the leaders, and measures the time to the next commit.
func (b *bench) failovers(ctx context.Context, t timing) error {
	fmt.Printf("time from killing the leader to the next commit: %s (etcd %d/%d ms), %d kills per system\n",
		t.name, t.beat, t.election, b.kills)
	got := map[string][]float64{}
	for range b.kills {
		for _, system := range systems {
			took, err := b.failover(ctx, system, t)
			if err != nil {
				return err
			}
			got[system] = append(got[system], took.Seconds())
		}
	}
	for _, system := range systems {
		s := slices.Clone(got[system])
		slices.Sort(s)
		fmt.Printf("%-12s %8.2f s median, %.2f to %.2f\n", system, median(s), s[0], s[len(s)-1])
	}
	fmt.Printf("%-12s %8.2f\n", "ratio", median(got["quorate"])/median(got["etcd"]))
	return nil
}

func (b *bench) failover(ctx context.Context, system string, t timing) (time.Duration, error) {
	lead, err := b.leader(ctx, system)
	if err != nil {
		return 0, err
	}
	i := slices.Index(b.Lab.Nodes(), lead)
	other := b.Lab.Nodes()[(i+1)%members]
	if err := b.Lab.Kill(ctx, lead); err != nil {
		return 0, err
	}
	died := time.Now()
	r, err := b.load(ctx, other, "-system", system, "-each", "30s", "-until-first")
	if err != nil {
		return 0, err
	}
	if r.Commits == 0 {
		return 0, fmt.Errorf("%s: nothing was committed within 30 s of killing %s: %s", system, lead, r.Error)
	}
	if err := b.Lab.Start(ctx, lead); err != nil {
		return 0, err
	}
	if err := b.startEtcd(ctx, lead, t, "existing"); err != nil {
		return 0, err
	}
	return time.Unix(0, r.FirstNs).Sub(died), b.ready(ctx)
}

func median(v []float64) float64 {
	s := slices.Clone(v)
	slices.SortFunc(s, cmp.Compare[float64])
	return s[len(s)/2]
}

// spread formats the median and the range of the rounds' values.
func spread(v []float64, decimals int) string {
	return fmt.Sprintf("%.*f (%.*f-%.*f)", decimals, median(v), decimals, slices.Min(v), decimals, slices.Max(v))
}

// ratios divides each round's value by the other system's in the same round.
func ratios(v, base []float64) []float64 {
	out := make([]float64, len(v))
	for i := range v {
		out[i] = v[i] / base[i]
	}
	return out
}
