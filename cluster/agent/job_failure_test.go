package agent

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"go.uber.org/zap"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
)

// notingCluster is a Cluster that records notes, and a Clock that the test sets and that runs functions at once.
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
			a.complain("units", full)
		}
	}
	failFor(lastingFailure / 2)
	a.complain("units", nil)
	failFor(lastingFailure / 2)
	want("short failures of an action")
	failFor(3 * lastingFailure)
	want("a lasting failure", "the action units has failed on s1: no space")
}
