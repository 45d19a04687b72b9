package year

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/client"
	"quorate/test/lab/box"
	"quorate/test/stage"
)

// site is one of the two clusters.
type site struct {
	*stage.Stage
	// api reaches s1, for the thousands of calls for which clusterctl would start too slowly.
	api *client.Client
	// scheduled lists the VMs that must be backed up here each night.
	scheduled []string
	// made has all restore points that the schedule has made of each VM, the oldest first.
	made map[string][]point
	// lastJob is the ID of the newest backup job that was counted.
	lastJob uint64
}

func newSite(t *testing.T, s *stage.Stage, scheduled ...string) *site {
	pid, err := box.At(s.Lab.NodeDir("s1")).PID()
	s.Check(err)
	api := client.Local(fmt.Sprintf("/proc/%d/root%s", pid, client.DefaultSocket))
	t.Cleanup(api.Close)
	return &site{Stage: s, api: api, scheduled: scheduled, made: map[string][]point{}}
}

// call calls a method of the API.
func call[Q, R any](method func(context.Context, *connect.Request[Q]) (*connect.Response[R], error), request *Q) (*R, error) {
	ctx, cancel := context.WithTimeout(context.Background(), stage.Settle)
	defer cancel()
	response, err := method(ctx, connect.NewRequest(request))
	if err != nil {
		return nil, err
	}
	return response.Msg, nil
}

// run runs commands of clusterctl on s1, which must succeed.
func (s *site) run(commands ...string) {
	for _, command := range commands {
		s.Must("s1", strings.Fields(command)...)
	}
}

// ask returns the JSON output of a command.
func ask[T any](s *site, node, command string) (result T, err error) {
	out, errs, code := s.Ctl(node, strings.Fields(command+" -o json")...)
	if code != 0 {
		return result, fmt.Errorf("%s on %s: exit status %d: %s", command, node, code, errs)
	}
	err = json.Unmarshal([]byte(out), &result)
	return result, err
}

// must is ask on s1, for a command that must succeed.
func must[T any](s *site, command string) T {
	result, err := ask[T](s, "s1", command)
	s.Check(err)
	return result
}

// await waits until the JSON output of a command on s1 satisfies a condition, and returns it.
func await[T any](s *site, what, command string, holds func(T) bool) (result T) {
	s.Eventually(what, func() (err error) {
		if result, err = ask[T](s, "s1", command); err == nil && !holds(result) {
			err = fmt.Errorf("at %v, %s shows %+v", wall.now(), command, result)
		}
		return err
	})
	return result
}

// countEvents counts the events of a kind that the database still has.
func (s *site) countEvents(kind string) (count int) {
	for line := range strings.Lines(s.Must("s1", "events", "-o", "json")) {
		var e struct{ Kind string }
		s.Check(json.Unmarshal([]byte(line), &e))
		if e.Kind == kind {
			count++
		}
	}
	return count
}

// volumeDir returns the directory of the volume that has the VMs.
func (s *site) volumeDir() string { return "/ClusterStorage/" + s.Volume() }

// stateDir returns the host's path of a node's /var/lib/quorate.
func (s *site) stateDir(node string) string { return filepath.Join(s.Lab.NodeDir(node), "var") }
