package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"quorate/test/chaos/rig"
)

const (
	replicaEvery = 10 * time.Second
	// longestLag is the age up to which a replica counts as recent (docs/howto/sites.md).
	longestLag = 2*replicaEvery + time.Minute
	// lastReplicaRound limits the rounds that a run adds because it has started no replica.
	lastReplicaRound = 9
	// replicaRow is the row of the summary that counts the started replicas.
	replicaRow = "replica started"
)

// replicate gives a running VM a replica for this round.
func (r *run) replicate(ctx context.Context) error {
	vms, err := r.listVMs(ctx)
	i := slices.IndexFunc(vms, func(vm vmInfo) bool { return vm.State == "online" })
	if err != nil || i < 0 || r.rig.Standby == "" {
		return err
	}
	r.replicated = vms[i].Name
	return r.tell(ctx, "replica", "enable", r.replicated, "--to", rig.StandbySite, "--every", replicaEvery.String())
}

// startReplica requires that the second site can start its replica, and that the guest finds a recent state of its disk.
func (r *run) startReplica(ctx context.Context) error {
	if r.replicated == "" {
		return nil
	}
	r.count(replicaRow, 0)
	r.history.forgetCopies()
	// The verdict may have been read as much as verdictLimit ago.
	recent := moment{vm: vmID(r.replicated), begin: r.history.now() - instant(longestLag+verdictLimit)}
	if err := r.tellStandby(ctx, "replica", "test", r.replicated); err != nil {
		return err
	}
	recent.end = r.history.now()
	err := rig.Eventually(ctx, time.Minute, func() error { return r.history.judgeCopy(recent) })
	name := r.replicated + "-test"
	return errors.Join(err, r.tellStandby(ctx, "vm", "stop", name, "--hard"), r.tellStandby(ctx, "vm", "delete", name, "--yes"),
		r.tellStandby(ctx, "trash", "empty", "--yes"))
}

// checkReplicaWasStarted applies to a timed run that has a second site and tries the verdict.
func (r *run) checkReplicaWasStarted(context.Context) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.total > 0 && r.standby && r.statuses[verdictRow][0] > 0 && r.statuses[replicaRow][0] == 0 {
		return errors.New("no round has ended with both a healthy verdict and a replica")
	}
	return nil
}

func (r *run) endReplication(ctx context.Context) error {
	name := r.replicated
	if name == "" {
		return nil
	}
	r.replicated = ""
	if err := r.tell(ctx, "replica", "disable", name); err != nil {
		return err
	}
	// The second site refuses until it has heard of the end.
	return rig.Eventually(ctx, cleanupLimit, func() error { return r.tellStandby(ctx, "replica", "disable", name) })
}

func (r *run) tellStandby(ctx context.Context, args ...string) error {
	err := r.rig.Ctl(ctx, r.rig.Standby, append(args, "--timeout", commandTimeout)...).Err()
	r.logf("check at the second site: %s: %v", strings.Join(args, " "), err)
	return err
}

func (h *history) forgetCopies() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.copies = nil
}

// judgeCopy returns nil once the guest at the second site has booted from a state of a moment, and has written to its disk.
func (h *history) judgeCopy(of moment) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	isFault := func(r rig.Report) bool { return r.Kind == rig.Corrupt || r.Kind == rig.IOError }
	if i := slices.IndexFunc(h.copies, isFault); i >= 0 {
		return fmt.Errorf("the replica of %s reports %c for record %v", of.vm, h.copies[i].Kind, h.copies[i].Record)
	}
	if !slices.ContainsFunc(h.copies, func(r rig.Report) bool { return r.Kind == rig.Written }) {
		return fmt.Errorf("the guest of the replica of %s does not write", of.vm)
	}
	first, recent := sighting{Report: h.copies[0]}, states{}
	h.disks.collect(of, recent, map[*command]bool{})
	if !h.disks.leadsTo(recent, first.found()) {
		return fmt.Errorf("the replica of %s has record %v, which the VM did not have between %v and %v", of.vm, first.found(), of.begin, of.end)
	}
	return nil
}
