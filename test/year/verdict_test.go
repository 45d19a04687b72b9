package year

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"quorate/test/kit/wait"
	"quorate/test/stage"
)

type promise struct{ Name, State string }

type health struct {
	Verdict               string
	Promises              []promise
	Problems, Unconfirmed []struct{ Kind, Text string }
}

// checkVerdict requires a healthy verdict, and tries what it promises.
func (y *year) checkVerdict() {
	y.awaitHealthy()
	if testing.Short() {
		return
	}
	made := y.active.made[stage.Machine]
	y.checkRestorePoint(y.active, made[len(made)-1])
	y.startReplica()
	y.surviveLoss()
	y.awaitHealthy()
}

// awaitHealthy waits until each node of both sites calls its cluster healthy. The third release has no verdict, and must have no problem.
func (y *year) awaitHealthy() {
	for _, s := range y.sites() {
		for _, node := range s.Lab.Nodes() {
			// Some checks run once a minute.
			s.Check(wait.PollSparingly(context.Background(), 2*stage.Settle, func() error {
				h, err := ask[health](s, node, "status")
				if err == nil && (len(h.Problems) > 0 || y.upgraded && h.Verdict != "healthy") {
					err = fmt.Errorf("the verdict on %s of %v is %+v, want healthy", node, s.Lab.Nodes(), h)
				}
				return err
			}))
		}
	}
	y.home.Tell("the verdict is healthy")
}

// awaitBroken waits until the verdict admits that a promise does not hold.
func (y *year) awaitBroken(name string) {
	await(y.home, "the promise "+name+" is broken", "health show", func(h health) bool {
		return h.Verdict != "healthy" && slices.Contains(h.Promises, promise{name, "broken"})
	})
}

// surviveLoss cuts the power of s2 or s3 in turn, under stage.Machine unless that is at the other site.
func (y *year) surviveLoss() {
	s := y.home
	node := []string{"s2", "s3"}[y.powerCuts%2]
	y.powerCuts++
	if y.active == s {
		s.Home(node)
	}
	y.switchOff(node)
	y.active.Counts()
	y.switchOn(node)
}

func (y *year) switchOff(node string) {
	y.home.Kill(node)
	await(y.home, "the cluster runs without "+node, "status", func(st stage.Status) bool {
		owner, state, _ := st.Owner()
		return !st.Stale && st.Node(node) != "up" && (y.active != y.home || owner != node && state == "online")
	})
	if y.upgraded {
		y.awaitBroken("nodes")
	}
}

func (y *year) switchOn(node string) {
	y.home.Start(node)
	await(y.home, node+" is up", "status", func(st stage.Status) bool { return st.Node(node) == "up" })
}
