package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"quorate/test/chaos/rig"
)

// How long a round waits for a healthy verdict. Each covers one interval of the nodes' checks: of their VMs, and of the backup target.
const (
	verdictLimit       = 15 * time.Second
	mendedVerdictLimit = 70 * time.Second
)

// verdictRow is the row of the summary that counts the verdicts.
const verdictRow = "healthy verdict"

// tryVerdict holds the cluster to its word. If its verdict is healthy, each VM survives a power cut of a node, a VM's latest restore
// point can be restored, and a replica starts at its site. The summary counts the rounds with another verdict under the status 1.
func (r *run) tryVerdict(ctx context.Context, random *rand.Rand) error {
	if len(r.faults) == 0 || !r.supports(ctx, "health show", "clusterctl health show") {
		return nil
	}
	if err := r.awaitHealthy(ctx); err != nil {
		r.progress("the verdict is not tried: %v", err)
		r.count(verdictRow, 1)
		return nil
	}
	r.count(verdictRow, 0)
	vms, err := r.listVMs(ctx)
	if err != nil || len(vms) == 0 {
		return err
	}
	return errors.Join(r.startReplica(ctx), r.restoreLatest(ctx, random), r.surviveLoss(ctx, pick(random, vms).Owner, vms))
}

// checkVerdictWasTried keeps a verdict that is never healthy from switching tryVerdict off.
func (r *run) checkVerdictWasTried(context.Context) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if rounds := r.statuses[verdictRow]; rounds[0] == 0 && rounds[1] > 0 {
		return fmt.Errorf("the verdict was healthy in none of %d rounds", rounds[1])
	}
	return nil
}

// awaitHealthy repeats the backups if the verdict does not become healthy by itself, since a fault may have failed them.
func (r *run) awaitHealthy(ctx context.Context) error {
	isHealthy := func() error { return r.isHealthy(ctx) }
	if rig.Eventually(ctx, verdictLimit, isHealthy) == nil {
		return nil
	}
	vms, err := r.listVMs(ctx)
	if err := errors.Join(err, r.backUp(ctx, vms)); err != nil {
		return err
	}
	return rig.Eventually(ctx, mendedVerdictLimit, isHealthy)
}

func (r *run) isHealthy(ctx context.Context) error {
	var status struct {
		Verdict               string
		Problems, Unconfirmed []struct{ Text string }
	}
	if err := r.ask(ctx, &status, "status"); err != nil {
		return err
	}
	if status.Verdict != "healthy" {
		return fmt.Errorf("%+v", status)
	}
	return nil
}

// restoreLatest restores the latest restore point of a VM under another name, and deletes the copy without having started it.
func (r *run) restoreLatest(ctx context.Context, random *rand.Rand) error {
	type standing struct{ Machine, Point string }
	var all []standing
	if err := r.ask(ctx, &all, "backup", "status"); err != nil {
		return err
	}
	latest := pick(random, slices.DeleteFunc(all, func(s standing) bool { return s.Point == "" }))
	if latest.Point == "" {
		return nil
	}
	name := fmt.Sprint("m", r.history.nextNumber())
	if err := r.tell(ctx, "backup", "restore", latest.Machine+"@"+latest.Point, "--as", name, "--to", rig.Volume1); err != nil {
		return err
	}
	return r.deleteVMs(ctx, map[string]bool{name: true})
}

// surviveLoss cuts the power of a node, and requires that each VM that ran writes to its disk again without that node.
func (r *run) surviveLoss(ctx context.Context, node string, vms []vmInfo) error {
	r.history.begin(&command{text: "power-cut", vm: allVMs, effects: []effect{{"owner", anyValue}}})
	r.logf("the verdict is healthy, so the power of %s is cut", node)
	repair, err := cutPower(ctx, r.rig, node)
	if err != nil {
		return err
	}
	others := slices.DeleteFunc(r.rig.Members(), func(name string) bool { return name == node })
	err = rig.Eventually(ctx, settleLimit, func() error {
		var now vmList
		if err := r.rig.Query(ctx, others[0], &now, "vm", "list"); err != nil {
			return err
		}
		isDown := func(vm vmInfo) bool { return vm.Desired == "started" && (vm.State != "online" || vm.Owner == node) }
		if i := slices.IndexFunc(now, isDown); i >= 0 {
			return fmt.Errorf("after the loss of %s: %+v", node, now[i])
		}
		return nil
	})
	if err == nil {
		err = r.awaitWrites(ctx, slices.DeleteFunc(vms, func(vm vmInfo) bool { return vm.State != "online" }), r.history.now())
	}
	return errors.Join(err, repair(), r.settle(ctx))
}
