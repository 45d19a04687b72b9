package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"quorate/test/lab"
	"quorate/test/lab/box"
	"quorate/test/lab/guest"
)

// The administrator's inputs.
const (
	first, second = "s1", "s2"
	machine       = "vWS08-SQL01"
	volume        = "Volume1"
	clusterName   = "ws08r2-cl01"
)

// Timeouts.
const (
	bootLimit     = 90 * time.Second // for a VM without KVM on a busy host
	failoverLimit = 60 * time.Second
	tickLimit     = 20 * time.Second
)

// steps runs the steps of the demo.
func (d *demo) steps(ctx context.Context) error {
	for _, part := range []struct {
		title string
		do    func(context.Context) error
	}{
		{"Discover the SAN's LUNs and validate the hardware", d.look},
		{"Create the cluster", d.create},
		{"Add a shared volume that both servers mount", d.share},
		{"Create a highly available VM", d.provide},
	} {
		d.title(part.title)
		if err := part.do(ctx); err != nil {
			return err
		}
	}
	d.title("Live-migrate the VM to " + second)
	m, err := d.move(ctx)
	if err != nil {
		return err
	}
	d.title(fmt.Sprintf("Switch the network off for %.0f seconds", outageLength.Seconds()))
	if err := d.outage(ctx); err != nil {
		return err
	}
	d.title("Cut the power of " + second)
	f, err := d.cut(ctx)
	if err != nil {
		return err
	}
	d.title("Check that no acknowledged write was lost")
	w, err := d.verify(ctx)
	if err != nil {
		return err
	}
	d.figures(m, f, w)
	return nil
}

func (d *demo) look(ctx context.Context) error {
	if _, err := d.ctl(ctx, "san", "discover", lab.SANAddress); err != nil {
		return err
	}
	_, err := d.ctl(ctx, "validate", "--node", first, "--node", second, "--portal", lab.Portal)
	return err
}

func (d *demo) create(ctx context.Context) error {
	if _, err := d.ctl(ctx, "create", "--name", clusterName, "--ip", "192.168.100.200", "--node", first, "--node", second,
		"--portal", lab.Portal); err != nil {
		return err
	}
	if _, err := d.ctl(ctx, "quorum", "show"); err != nil {
		return err
	}
	if err := d.equip(ctx); err != nil {
		return err
	}
	s, err := d.status(ctx)
	if err == nil && (s.Quorum.Mode != "node-and-disk-majority" || s.Quorum.Have != 3) {
		err = fmt.Errorf("the cluster has %d votes in mode %s, want 3 (two nodes and a witness) in mode node-and-disk-majority",
			s.Quorum.Have, s.Quorum.Mode)
	}
	return err
}

// equip gives the administrator's workstation the credentials for the cluster.
func (d *demo) equip(ctx context.Context) error {
	text, err := d.ask(ctx, "config", "export")
	if err != nil {
		return err
	}
	d.typed(first, "clusterctl", "config", "export", ">", clusterName+".yaml")
	if err := os.WriteFile(filepath.Join(d.lab.AdminConfig(), clusterName+".yaml"), text, 0o600); err != nil {
		return err
	}
	return d.fromAfar(ctx, "cluster", "show")
}

// fromAfar runs a command on the administrator's workstation, which is not a node.
func (d *demo) fromAfar(ctx context.Context, args ...string) error {
	_, err := d.ctlOn(ctx, lab.Admin, append([]string{"--cluster", clusterName}, args...)...)
	return err
}

func (d *demo) share(ctx context.Context) error {
	if _, err := d.ctl(ctx, "csv", "enable"); err != nil {
		return err
	}
	_, err := d.ctl(ctx, "csv", "add")
	return err
}

func (d *demo) provide(ctx context.Context) error {
	for _, args := range [][]string{
		{"vm", "create", machine, "--image", d.image, "--memory", "256MiB"},
		{"vm", "add", machine},
		{"vm", "start", machine},
		{"status"},
	} {
		if _, err := d.ctl(ctx, args...); err != nil {
			return err
		}
	}
	if err := d.ticks(ctx, first, bootLimit); err != nil {
		return err
	}
	c, err := d.consoles.on(first)
	if err == nil {
		d.say("The VM booted from the shared volume (boot ID %s). It writes a numbered record every 20 ms,", c.Ticks[0].Boot)
		d.say("and prints the number on its console once the record is durable. It has acknowledged %d writes so far.", c.Last())
	}
	return err
}

// ticks waits until the VM has acknowledged 100 further writes on a node.
func (d *demo) ticks(ctx context.Context, node string, limit time.Duration) error {
	before, err := d.consoles.all()
	if err != nil {
		return err
	}
	want := before.Last() + 100
	what := fmt.Sprintf("the VM on %s has acknowledged write %d", node, want)
	return until(ctx, limit, what, func(context.Context) (string, error) {
		c, err := d.consoles.on(node)
		if err != nil || c.Last() >= want {
			return "", err
		}
		return fmt.Sprintf("the last acknowledged write was %d", c.Last()), nil
	})
}

// moved is how long a live migration took.
type moved struct{ total, pause string }

// movedLine matches clusterctl's report of a completed migration.
var movedLine = regexp.MustCompile(`migrated from s1 to s2 in (\S+), paused for (\S+);`)

func (d *demo) move(ctx context.Context) (moved, error) {
	answer, err := d.ctl(ctx, "live-migrate", machine, "--to", second)
	if err != nil {
		return moved{}, err
	}
	found := movedLine.FindStringSubmatch(answer)
	if found == nil {
		return moved{}, fmt.Errorf("live-migrate did not report that %s migrated from %s to %s", machine, first, second)
	}
	if err := d.ticks(ctx, second, tickLimit); err != nil {
		return moved{}, err
	}
	here, err := d.consoles.on(first)
	if err != nil {
		return moved{}, err
	}
	there, err := d.consoles.on(second)
	if err != nil {
		return moved{}, err
	}
	if err := sameMachine(here, there); err != nil {
		return moved{}, err
	}
	d.say("The VM kept running (boot ID %s): it acknowledged write %d on %s and continued with write %d on %s.",
		here.Ticks[0].Boot, here.Last(), first, there.Ticks[0].Seq, second)
	return moved{found[1], found[2]}, nil
}

// sameMachine checks that the VM continued counting after the migration.
func sameMachine(here, there guest.Console) error {
	switch {
	case len(here.Ticks) == 0 || len(there.Ticks) == 0:
		return fmt.Errorf("the VM acknowledged no writes on %s or on %s", first, second)
	case len(there.Boots) != 0 || here.Ticks[0].Boot != there.Ticks[0].Boot:
		return fmt.Errorf("the VM was restarted on %s instead of being migrated", second)
	// The migration may happen in the middle of a console line.
	case there.Ticks[0].Seq <= here.Last() || there.Ticks[0].Seq > here.Last()+2:
		return fmt.Errorf("the VM's last write on %s is %d, but its first on %s is %d", first, here.Last(), second, there.Ticks[0].Seq)
	}
	return nil
}

func (d *demo) cut(ctx context.Context) (failover, error) {
	d.typed("lab", "clusterlab", "kill", second)
	at := time.Now()
	if err := d.lab.Kill(ctx, second); err != nil {
		return failover{}, err
	}
	what := fmt.Sprintf("%s runs on %s", machine, first)
	err := until(ctx, failoverLimit, what, func(ctx context.Context) (string, error) {
		s, err := d.status(ctx)
		if err != nil {
			return err.Error(), nil // the cluster may be electing a leader
		}
		state, owner := s.group(machine)
		if state == "online" && owner == first && !s.Stale {
			return "", nil
		}
		return fmt.Sprintf("the VM was %s, owned by %s", state, owner), nil
	})
	if err != nil {
		return failover{}, err
	}
	if err := d.ticks(ctx, first, bootLimit); err != nil {
		return failover{}, err
	}
	if err := d.fromAfar(ctx, "status"); err != nil {
		return failover{}, err
	}
	if _, err := d.ctl(ctx, "events"); err != nil {
		return failover{}, err
	}
	text, err := d.ask(ctx, "events", "-o", "json")
	if err != nil {
		return failover{}, err
	}
	return breakDown(at, text)
}

// writes summarizes the acknowledged writes that the disk holds.
type writes struct {
	acknowledged int
	starts       int
	last         uint64
}

// verify stops the VM, reads its disk on the volume, and compares it with the console output from both nodes.
func (d *demo) verify(ctx context.Context) (writes, error) {
	if _, err := d.ctl(ctx, "vm", "stop", machine); err != nil {
		return writes{}, err
	}
	said, err := d.consoles.all()
	if err != nil {
		return writes{}, err
	}
	onVolume := "/ClusterStorage/" + volume + "/" + machine + "/disk0.raw"
	disk := filepath.Join(d.lab.Dir(), "disk0.raw")
	if err := d.fetch(ctx, onVolume, disk); err != nil {
		return writes{}, err
	}
	report, err := guest.Verify(disk)
	if err != nil {
		return writes{}, err
	}
	d.say("The disk %s, read on %s, ends at write %d and holds %d records from %d boots.",
		onVolume, first, report.Last, report.Records, len(report.Boots))
	if lost := guest.Lost(said, report); len(lost) > 0 {
		return writes{}, fmt.Errorf("the disk and the consoles differ in %d places; first difference: %s", len(lost), lost[0])
	}
	d.say("The VM acknowledged %d writes on the two nodes. None was lost, and none was acknowledged twice.", len(said.Ticks))
	return writes{len(said.Ticks), len(report.Boots), report.Last}, nil
}

// fetch copies a file of a volume, as s1 sees it, to this host.
func (d *demo) fetch(ctx context.Context, from, to string) error {
	f, err := os.Create(to)
	if err != nil {
		return err
	}
	defer f.Close()
	code, err := d.lab.Exec(ctx, first, []string{"cat", from}, box.Stdio{Out: f})
	if err == nil && code != 0 {
		err = fmt.Errorf("read %s on %s: status %d", from, first, code)
	}
	return err
}

// status holds the fields of `clusterctl status -o json` that the demo reads.
type status struct {
	Stale  bool
	Quorum struct {
		Mode string
		Have int
	}
	Groups []struct{ Name, State, Owner string }
}

func (s status) group(name string) (state, owner string) {
	for _, g := range s.Groups {
		if g.Name == name {
			return g.State, g.Owner
		}
	}
	return "missing", "nobody"
}

func (d *demo) status(ctx context.Context) (status, error) {
	text, err := d.ask(ctx, "status", "-o", "json")
	if err != nil {
		return status{}, err
	}
	var s status
	if err := json.Unmarshal(text, &s); err != nil {
		return status{}, fmt.Errorf("read the status: %w", err)
	}
	return s, nil
}
