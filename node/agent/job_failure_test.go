package agent

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/node/localdb"
	"quorate/node/options"
	"quorate/test/kit/skip"
)

// notingCluster is a fake Cluster that records notes, and a fake Clock that the test sets and that runs
// functions synchronously.
type notingCluster struct {
	Cluster
	Clock
	now   time.Time
	notes []string
}

func (c *notingCluster) Now() time.Time { return c.now }
func (c *notingCluster) Go(f func())    { f() }

func (c *notingCluster) Propose(_ context.Context, cmd *pb.Command) (*pb.Result, error) {
	c.notes = append(c.notes, cmd.GetNote().Text)
	return &pb.Result{}, nil
}

func TestFailuresInTheBackgroundAreEventsWithoutFloodingTheLog(t *testing.T) {
	c, full := &notingCluster{}, errors.New("no space")
	a := &Agent{Ctx: t.Context(), failing: map[string]string{}}
	a.Config = Config{Cluster: c, World: World{Clock: c}, ID: &trust.Identity{NodeName: "s1"}, Log: zap.NewNop()}
	want := func(when string, notes ...string) {
		t.Helper()
		if !slices.Equal(c.notes, notes) {
			t.Errorf("%s: got the events %q, want %q", when, c.notes, notes)
		}
		c.notes = nil
	}
	const failed = "sweeping has failed on s1: no space"
	for _, err := range []error{nil, full, full, nil, full} {
		a.ReportJob("sweeping", "", err)
	}
	want("two failures with a success between them", failed, failed)
	c.now = c.now.Add(failureReminder)
	a.ReportJob("sweeping", "", full)
	want("a day later", failed)

	failFor := func(d time.Duration) {
		for end := c.now.Add(d); c.now.Before(end); c.now = c.now.Add(time.Second) {
			a.recordResult("units", full)
		}
	}
	failFor(lastingFailure / 2)
	a.recordResult("units", nil)
	failFor(lastingFailure / 2)
	want("short failures of an action")
	failFor(3 * lastingFailure)
	want("a lasting failure", "the action units has failed on s1: no space")
	a.recordResult("units", nil)
	failFor(2 * lastingFailure)
	want("another lasting failure on that day", "the action units has failed on s1: no space")
}

// failsLastingly runs a job for twice lastingFailure, and expects one event that contains text.
func failsLastingly(t *testing.T, opt options.Node, text string, job func(*Agent)) {
	t.Helper()
	opt.Name, opt.Log = "s1", zap.NewNop()
	c := &notingCluster{now: time.Now()}
	conf := Config{Cluster: c, Server: NewServer(opt, nil, nil), ID: &trust.Identity{NodeName: "s1"}, DB: localdb.New(), Log: opt.Log}
	a, err := New(t.Context(), conf)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	defer func(own Clock) { a.World.Clock = own }(a.World.Clock)
	a.World.Clock = c
	for end := c.now.Add(2 * lastingFailure); c.now.Before(end); c.now = c.now.Add(lastingFailure / 4) {
		job(a)
	}
	if len(c.notes) != 1 || !strings.Contains(c.notes[0], text) {
		t.Errorf("got the events %q, want one with %q", c.notes, text)
	}
}

func TestLeftoverThatCannotBeRemovedIsAnEvent(t *testing.T) {
	opt := options.Node{StorageDir: t.TempDir(), RunDir: t.TempDir(), StateDir: t.TempDir()}
	left := filepath.Join(opt.StorageDir, "Volume1", ".web.deleted-abcdefgh")
	if err := os.MkdirAll(left, 0o700); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("chattr", "+i", left).CombinedOutput(); err != nil {
		skip.NotApplicable(t, "a directory cannot be made immutable here: %v: %s", err, out)
	}
	t.Cleanup(func() { _ = exec.Command("chattr", "-i", left).Run() })
	var last volumeSweep
	failsLastingly(t, opt, "incomplete copies from Volume1", func(a *Agent) { a.sweepIncomplete("Volume1", &last) })
}
