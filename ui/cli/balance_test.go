package cli

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

func loads() *apipb.BalanceInfo {
	busy := &apipb.LoadResponse{
		Used: &apipb.Use{CpuMilli: 14400, MemoryMib: 12288}, CpuStalled: 123, IoStalled: 4,
		Machines: map[string]*apipb.Use{"vWS08-SQL01": {CpuMilli: 7800, MemoryMib: 8192}},
	}
	idle := &apipb.LoadResponse{Used: &apipb.Use{CpuMilli: 420, MemoryMib: 2048}}
	return &apipb.BalanceInfo{
		Level: "off", Hours: "any", Open: true, Rules: []string{"hot: when vWS08-SQL01 processor over 80% for 5m move to big"},
		Nodes: []*apipb.NodeLoad{
			{Node: "s1", Known: true, Cpus: 16, MemoryMib: 24576, Load: busy, Loaded: 1010},
			{Node: "s2", Known: true, Cpus: 16, MemoryMib: 24576, Load: idle, Loaded: 83, Classes: []string{"big"}},
			{Node: "s3", Cpus: 16, MemoryMib: 24576},
		},
	}
}

func (f *fake) BalanceShow(_ context.Context, r *connect.Request[apipb.BalanceShowRequest]) (*connect.Response[apipb.BalanceInfo], error) {
	b := loads()
	if r.Msg.Sample {
		b.Sample = []byte("a line\n")
	}
	return connect.NewResponse(b), nil
}

func (f *fake) BalanceSet(_ context.Context, r *connect.Request[apipb.BalanceSetRequest]) (*connect.Response[apipb.BalanceInfo], error) {
	b := loads()
	b.Level = r.Msg.GetLevel()
	b.Hours = r.Msg.GetHours()
	b.AfterMs = r.Msg.GetAfterMs()
	b.Open = false
	return connect.NewResponse(b), nil
}

func planned(at int64) *apipb.BalanceMove {
	return &apipb.BalanceMove{Group: "vWS08-SQL01", From: "s1", To: "s2", AtMs: at, Why: "s1 is loaded to 101%, and is then to 46%, s2 to 57%"}
}

func (f *fake) BalanceRun(
	_ context.Context, r *connect.Request[apipb.BalanceRunRequest],
) (*connect.Response[apipb.BalanceRunResponse], error) {
	res := &apipb.BalanceRunResponse{Moves: []*apipb.BalanceMove{planned(0)}}
	if r.Msg.Apply {
		res.Moves = append(res.Moves, &apipb.BalanceMove{Group: "web2", From: "s1", To: "s2", Refused: "web2 is being saved"})
	}
	return connect.NewResponse(res), nil
}

func (f *fake) BalanceTest(
	context.Context, *connect.Request[apipb.BalanceTestRequest],
) (*connect.Response[apipb.BalanceTestResponse], error) {
	return connect.NewResponse(&apipb.BalanceTestResponse{
		FromMs: 1_800_000_000_000, UntilMs: 1_800_000_600_000, Moves: []*apipb.BalanceMove{planned(1_800_000_180_000)},
	}), nil
}

// TestBalanceSetSendsOnlyGivenFlags checks that `balance set` changes only the given settings.
func TestBalanceSetSendsOnlyGivenFlags(t *testing.T) {
	rules := filepath.Join(t.TempDir(), "rules")
	if err := os.WriteFile(rules, []byte("hot: when db"), 0o644); err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"--level off":            `level:"off"`,
		"--hours any":            `hours:"any"`,
		"--after 0s":             "after_ms:0",
		"--after 2m":             "after_ms:120000",
		"--rules none":           `rules:""`,
		"--rules " + rules:       `rules:"hot: when db"`,
		"--rules /there/is/none": "no such file",
		"--level=":               "give a value",
		"":                       "name a setting",
	} {
		f := newFake(t)
		r := f.run(t, append([]string{"balance", "set"}, strings.Fields(line)...)...)
		got := r.err
		if r.status == 0 {
			got = strings.Join(f.asked, "\n")
		}
		if !strings.Contains(got, want) || (r.status == 0) != strings.Contains(want, ":") || strings.Count(got, ":") > 2 {
			t.Errorf("balance set %s: exit status %d, got %q, want %q", line, r.status, got, want)
		}
	}
}

// TestLoadIsRecorded checks that the load is recorded to a new file, and never overwrites one.
func TestLoadIsRecorded(t *testing.T) {
	f, file := newFake(t), filepath.Join(t.TempDir(), "load")
	r := f.run(t, "balance", "show", "--record", file, "--for", "1s")
	text, err := os.ReadFile(file)
	if err != nil || string(text) != "a line\n" || r.status != 0 || !strings.Contains(r.out, "samples: 1") {
		t.Errorf("balance show --record wrote %q (%v) with exit status %d, want one sample and status 0: %s%s", text, err, r.status, r.out, r.err)
	}
	if r := f.run(t, "balance", "show", "--record", file, "--for", "1s"); r.status == 0 {
		t.Error("balance show --record overwrote an existing file")
	}
}
