package chaos

import (
	"context"
	"errors"
	"math/rand/v2"
	"syscall"
	"time"

	"quorate/test/chaos/rig"
	"quorate/test/lab"
)

// fault is a temporary failure.
type fault struct {
	name    string
	weight  int
	longest time.Duration
	// inject breaks a node, or something that all nodes use.
	inject func(ctx context.Context, r *rig.Rig, node string) (repair func() error, err error)
}

const powerCut = "power-cut"

// The longest faults outlast the timings of the sensitivity wan, so that nodes are fenced.
var faults = []fault{
	{powerCut, 3, 15 * time.Second, cutPower},
	{"hang", 1, 16 * time.Second, hangNode},
	{"kill-clusterd", 5, 3 * time.Second, killDaemon("clusterd")},
	{"kill-noded", 2, time.Second, killDaemon("noded")},
	{"cut-all", 1, 16 * time.Second, cutNetwork("all")},
	{"cut-storage", 1, 16 * time.Second, cutNetwork(lab.Storage)},
	{"cut-clients", 1, 8 * time.Second, cutNetwork(lab.Clients)},
	{"cut-migration", 1, 8 * time.Second, cutNetwork(lab.Migration)},
	{"switch-off", 2, 16 * time.Second, cutEverywhere("all")},
	{"cluster-networks-off", 2, 16 * time.Second, cutEverywhere(lab.Clients, lab.Migration)},
	{"isolate", 1, 16 * time.Second, isolateNode},
	{"full-volume1", 1, 6 * time.Second, fillVolume(rig.Volume1)},
	{"full-volume2", 1, 6 * time.Second, fillVolume(rig.Volume2)},
	{"full-target", 2, 8 * time.Second, fillTarget},
}

func cutPower(ctx context.Context, r *rig.Rig, node string) (func() error, error) {
	return func() error { return r.Lab.Start(ctx, node) }, r.Lab.Kill(ctx, node)
}

func hangNode(ctx context.Context, r *rig.Rig, node string) (func() error, error) {
	return func() error { return r.Lab.Wake(ctx, node) }, r.Lab.Hang(ctx, node)
}

func killDaemon(name string) func(context.Context, *rig.Rig, string) (func() error, error) {
	return func(ctx context.Context, r *rig.Rig, node string) (func() error, error) {
		return func() error { return r.Lab.StartDaemon(ctx, node, name) }, r.Lab.SignalDaemon(ctx, node, name, syscall.SIGKILL)
	}
}

func cutNetwork(network string) func(context.Context, *rig.Rig, string) (func() error, error) {
	return func(ctx context.Context, r *rig.Rig, node string) (func() error, error) {
		return func() error { return r.Lab.Heal(ctx, node, network) }, r.Lab.Cut(ctx, node, network)
	}
}

// cutEverywhere cuts networks on all nodes, as the failure of their switch does.
func cutEverywhere(networks ...string) func(context.Context, *rig.Rig, string) (func() error, error) {
	return func(ctx context.Context, r *rig.Rig, _ string) (func() error, error) {
		everywhere := func(change func(context.Context, string, string) error) (err error) {
			for _, node := range r.Members() {
				for _, network := range networks {
					err = errors.Join(err, change(ctx, node, network))
				}
			}
			return err
		}
		return func() error { return everywhere(r.Lab.Heal) }, everywhere(r.Lab.Cut)
	}
}

func isolateNode(_ context.Context, r *rig.Rig, node string) (func() error, error) {
	return func() error { return r.Lab.Rejoin(node) }, r.Lab.Isolate(node)
}

func fillVolume(volume string) func(context.Context, *rig.Rig, string) (func() error, error) {
	return func(ctx context.Context, r *rig.Rig, node string) (func() error, error) {
		filler := storageRoot + volume + "/filler"
		// fallocate fails, but keeps the space that it got. On a fenced node without the volume, nothing
		// happens.
		r.Exec(ctx, node, "fallocate", "--length", "2TiB", filler)
		return func() error {
			return rig.Eventually(ctx, settleLimit, func() error { return r.Exec(ctx, node, "rm", "-f", filler).Err() })
		}, nil
	}
}

func fillTarget(_ context.Context, r *rig.Rig, _ string) (func() error, error) { return r.FillTarget() }

// injectFaults causes one fault at a time, and repairs each.
func (r *run) injectFaults(ctx context.Context, random *rand.Rand, until time.Time) {
	between := func(least, most time.Duration) time.Duration {
		return least + time.Duration(random.Int64N(int64(most-least)))
	}
	for len(r.faults) > 0 {
		pause := between(2*time.Second, 12*time.Second)
		if ctx.Err() != nil || time.Until(until) < pause {
			return
		}
		time.Sleep(pause)
		f, node := pick(random, r.faults), pick(random, r.rig.Members())
		r.history.begin(&command{text: f.name, vm: allVMs, effects: []effect{{"owner", anyValue}}})
		r.count("fault "+f.name, 0)
		r.logf("fault on %s: %s", node, f.name)
		if f.name == powerCut {
			r.history.losesPower(node)
		}
		repair, err := f.inject(ctx, r.rig, node)
		if err == nil {
			time.Sleep(between(f.longest/10, f.longest))
			err = repair()
			r.logf("repaired on %s: %s", node, f.name)
		}
		if err == nil {
			err = r.restartDaemons(ctx)
		}
		if err != nil {
			r.violate("lab-fails", "%s on %s: %v", f.name, node, err)
			return
		}
	}
}

// restartDaemons restarts the daemons that have exited, as systemd would.
func (r *run) restartDaemons(ctx context.Context) error {
	status, err := r.rig.Lab.Status(ctx)
	for _, node := range status.Nodes {
		for _, d := range node.Daemons {
			if d.PID == 0 && err == nil {
				r.logf("%s on %s has ended with status %d, and is started again", d.Name, node.Name, d.Exit)
				err = r.rig.Lab.StartDaemon(ctx, node.Name, d.Name)
			}
		}
	}
	return err
}
