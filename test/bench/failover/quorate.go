package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"quorate/test/bench/testbed"
)

// quorate is the Quorate cluster under test, with one sensitivity setting.
type quorate struct {
	*testbed.Bed
	sensitivity string
}

// machine is the name of the measured VM.
const machine = "sql"

func (q *quorate) begin(ctx context.Context, image string) error {
	if err := q.Found(ctx, q.sensitivity); err != nil {
		return err
	}
	for _, args := range [][]string{
		{"csv", "enable"},
		{"csv", "add"},
		{"vm", "create", machine, "--image", image, "--memory", "256MiB"},
		{"vm", "add", machine},
		{"vm", "start", machine},
	} {
		if _, err := q.Exec(ctx, "s1", append([]string{"clusterctl"}, args...)...); err != nil {
			return err
		}
	}
	return nil
}

func (q *quorate) fill(ctx context.Context, image string, vms int) error {
	if err := q.Found(ctx, q.sensitivity); err != nil {
		return err
	}
	commands := [][]string{{"csv", "enable"}, {"csv", "add"}}
	others := slices.DeleteFunc(slices.Clone(q.Lab.Nodes()), func(n string) bool { return n == fullNode })
	for _, n := range others {
		commands = append(commands, []string{"node", "drain", n})
	}
	for vm := range vms {
		name := nameOf(vm)
		commands = append(commands,
			[]string{"vm", "create", name, "--image", image, "--memory", fmt.Sprint(manyMemoryMiB, "MiB")},
			[]string{"vm", "add", name},
			[]string{"group", "set", name, "--priority", priorityOf(vm)},
			[]string{"vm", "start", name})
	}
	for _, n := range others {
		commands = append(commands, []string{"node", "resume", n})
	}
	for _, args := range commands {
		if _, err := q.Exec(ctx, "s1", append([]string{"clusterctl"}, args...)...); err != nil {
			return err
		}
	}
	var s struct {
		Groups []struct{ Name, State, Owner string }
	}
	if err := q.Ask(ctx, "s1", &s, "status"); err != nil {
		return err
	}
	for _, g := range s.Groups {
		if strings.HasPrefix(g.Name, manyPrefix) && (g.State != "online" || g.Owner != fullNode) {
			return fmt.Errorf("%s is %s on %s, and should run on %s", g.Name, g.State, g.Owner, fullNode)
		}
	}
	return nil
}

// owner migrates the VM to the leader, or away from it.
func (q *quorate) owner(ctx context.Context, leader bool) (victim, error) {
	node, err := q.running(ctx)
	if err != nil {
		return victim{}, err
	}
	var votes struct {
		Leader      string
		Have, Total int
		Survives    int
		Witness     struct{ Host string }
	}
	if err := q.Ask(ctx, "s1", &votes, "quorum", "show"); err != nil {
		return victim{}, err
	}
	if votes.Have < votes.Total || votes.Survives < 1 {
		return victim{}, fmt.Errorf("not all votes are available yet: %+v", votes)
	}
	if leader == (node == votes.Leader) {
		return victim{node, kindOf(leader, node == votes.Witness.Host)}, nil
	}
	nodes := q.Lab.Nodes()
	to := nodes[slices.IndexFunc(nodes, func(n string) bool { return n != node })]
	if leader {
		to = votes.Leader
	}
	if _, err := q.Exec(ctx, "s1", "clusterctl", "live-migrate", machine, "--to", to); err != nil {
		return victim{}, err
	}
	return victim{}, fmt.Errorf("%s was only just moved to %s", machine, to)
}

func (q *quorate) parts(ctx context.Context) (string, error) {
	if _, err := q.running(ctx); err != nil {
		return "", err
	}
	var list []struct {
		ID    uint64
		Parts []struct {
			Part   string
			TookMS int64 `json:"took_ms"`
		}
	}
	if err := q.Ask(ctx, "s1", &list, "failover", "list"); err != nil {
		return "", err
	}
	latest, text := uint64(0), ""
	for _, f := range list {
		if f.ID > latest {
			latest, text = f.ID, fmt.Sprint(f.Parts, " ms")
		}
	}
	return text, nil
}

// running returns the node that runs the VM, once all nodes are healthy.
func (q *quorate) running(ctx context.Context) (string, error) {
	var s struct {
		Stale  bool
		Quorum struct{ State string }
		Nodes  []struct{ Name, State string }
		Groups []struct{ Name, State, Owner string }
	}
	if err := q.Ask(ctx, "s1", &s, "status"); err != nil {
		return "", err
	}
	for _, n := range s.Nodes {
		if err := q.RequireUp(ctx, n.Name, n.State); err != nil {
			return "", err
		}
	}
	if s.Stale || s.Quorum.State != "ok" {
		return "", fmt.Errorf("quorum is %s", s.Quorum.State)
	}
	for _, g := range s.Groups {
		if g.Name == machine && g.State == "online" {
			return g.Owner, nil
		}
	}
	return "", fmt.Errorf("%s is not running: %+v", machine, s.Groups)
}

func (q *quorate) back(context.Context, string) error { return nil }
