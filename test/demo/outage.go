package main

import (
	"context"
	"fmt"
	"time"

	"quorate/test/lab"
)

// outageLength is how long the switch is off.
const outageLength = 10 * time.Second

// outage cuts all networks of both servers, and checks that the VM continues in the same process.
func (d *demo) outage(ctx context.Context) error {
	before, err := d.process()
	if err != nil {
		return err
	}
	if err := d.changeCables(ctx, "cut", d.lab.Cut); err != nil {
		return err
	}
	over := time.After(outageLength)
	err = until(ctx, outageLength, machine+" is held", func(context.Context) (string, error) {
		if p, err := d.process(); err != nil || p.Frozen {
			return "", err
		}
		return "its process runs", nil
	})
	if err != nil {
		return err
	}
	held, err := d.consoles.all()
	if err != nil {
		return err
	}
	d.say("No server reaches the other or the SAN. %s holds the VM after write %d, and keeps its memory.", second, held.Last())
	select {
	case <-over:
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := d.changeCables(ctx, "heal", d.lab.Heal); err != nil {
		return err
	}
	if err := d.ticks(ctx, second, failoverLimit); err != nil {
		return err
	}
	if err := d.checkContinues(before); err != nil {
		return err
	}
	return d.awaitRecovery(ctx)
}

// changeCables shows and executes a command of clusterlab for all networks of both servers.
func (d *demo) changeCables(ctx context.Context, verb string, change func(ctx context.Context, node, network string) error) error {
	for _, node := range d.lab.Nodes() {
		d.typed("lab", "clusterlab", verb, node, "all")
		if err := change(ctx, node, "all"); err != nil {
			return err
		}
	}
	return nil
}

// process returns the VM's only QEMU process.
func (d *demo) process() (lab.VMProcess, error) {
	all, err := d.lab.VMProcesses()
	if err != nil {
		return lab.VMProcess{}, err
	}
	if len(all) != 1 {
		return lab.VMProcess{}, fmt.Errorf("the processes of %s are %+v, want one", machine, all)
	}
	return all[0], nil
}

func (d *demo) checkContinues(before lab.VMProcess) error {
	now, err := d.process()
	if err != nil {
		return err
	}
	c, err := d.consoles.all()
	switch {
	case err != nil:
		return err
	case now.PID != before.PID || len(c.Boots) != 1:
		return fmt.Errorf("the VM was restarted: its process was %d and is %d, and it has booted %d times", before.PID, now.PID, len(c.Boots))
	case len(c.Faults) > 0:
		return fmt.Errorf("the guest reports faults: %v", c.Faults)
	}
	d.say("The same VM continues (process %d, boot ID %s), without an I/O error. It has reached write %d.", now.PID, c.Boots[0].ID, c.Last())
	return nil
}

// awaitRecovery waits until the cluster has all its votes again, so that it survives the next failure.
func (d *demo) awaitRecovery(ctx context.Context) error {
	return until(ctx, failoverLimit, "the cluster has all its votes", func(ctx context.Context) (string, error) {
		s, err := d.status(ctx)
		if err != nil {
			return err.Error(), nil // the cluster may be electing a leader
		}
		if state, _ := s.group(machine); s.Stale || s.Quorum.Have != 3 || state != "online" {
			return fmt.Sprintf("it has %d votes, and the VM is %s", s.Quorum.Have, state), nil
		}
		return "", nil
	})
}
