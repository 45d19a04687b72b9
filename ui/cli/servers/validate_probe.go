package servers

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

const (
	// probeGuest is the name of the VM that is migrated. It has no operating system, so only its firmware
	// runs.
	probeGuest = "validation-probe"
	// probeMemory (MiB) and probeDisk (bytes) are the smallest useful sizes for a VM.
	probeMemory = 128
	probeDisk   = 1 << 20
	// probeMove limits one migration, including its time in the queue. probeEnd limits the cleanup.
	probeMove = 5 * time.Minute
	probeEnd  = 2 * time.Minute
	// allPairs is the largest number of nodes for which the VM is migrated between every pair, in both
	// directions. With more nodes, it is migrated from each node to the next.
	allPairs = 6
	// longPause is the migration pause above which guest connections have to retransmit packets: TCP waits at
	// least one second (RFC 6298, section 2.4).
	longPause = time.Second
)

// prober migrates a small VM between the nodes and adds the results to a report.
type prober struct {
	app    *kit.App
	cl     *client.Client
	report *apipb.Report
	line   *kit.ProgressLine
}

// add adds a finding to the report.
func (p *prober) add(k *apipb.Check) {
	switch k.Result {
	case "failed":
		p.report.Errors++
	case "warning":
		p.report.Warnings++
	case "passed":
		k.Advice = ""
	}
	k.Category = "Machines"
	p.report.Checks = append(p.report.Checks, k)
}

// run creates the probe VM, migrates it, and always deletes it afterwards.
func (p *prober) run(ctx context.Context) {
	defer func() { p.report.EndedMs = max(p.report.EndedMs, p.app.Now().UnixMilli()) }()
	c := &apipb.Check{Name: "Probe guest", Result: "skipped"}
	s, err := p.app.FetchStatus(ctx, p.cl)
	if err != nil {
		c.Text = "the nodes and volumes are not known: " + err.Error()
		p.add(c)
		return
	}
	i := slices.IndexFunc(s.Volumes, func(v *apipb.VolumeInfo) bool { return v.State == "online" })
	var nodes []string
	for _, n := range s.Nodes {
		if n.State == "up" {
			nodes = append(nodes, n.Name)
		}
	}
	switch {
	case len(nodes) < 2:
		c.Text = "a migration needs two nodes that are up"
	case i < 0:
		c.Text = "no shared volume is online: add one with `clusterctl csv add`"
	}
	if c.Text != "" {
		p.add(c)
		return
	}
	p.line.Update("probe", "testing: live migration with a probe guest")
	if _, err := p.cl.Cluster.VmCreate(ctx, connect.NewRequest(&apipb.VmCreateRequest{
		Name: probeGuest, Volume: s.Volumes[i].Name, MemoryMib: probeMemory, Cpus: 1, DiskSize: probeDisk,
	})); err != nil {
		c.Result, c.Text = "failed", "the probe guest could not be created: "+err.Error()
		c.Advice = "If it was left by an interrupted validation, delete it with `clusterctl vm delete " + probeGuest + "`."
		p.add(c)
		return
	}
	defer p.cleanUp(ctx)
	at, err := p.start(ctx)
	if err != nil {
		c.Result = "failed"
		c.Text = "the probe guest does not run: " + err.Error()
		c.Advice = "See `clusterctl events`."
		p.add(c)
		return
	}
	p.migrateBetweenNodes(ctx, at, nodes)
}

// start adds and starts the probe VM, and returns its node.
func (p *prober) start(ctx context.Context) (string, error) {
	if _, err := p.cl.Cluster.VmAdd(ctx, connect.NewRequest(&apipb.VmAddRequest{Name: probeGuest})); err != nil {
		return "", err
	}
	return p.waitUntilRunning(ctx)
}

// waitUntilRunning waits until the probe VM is running, and returns its node.
func (p *prober) waitUntilRunning(ctx context.Context) (string, error) {
	res, err := p.cl.Cluster.VmStart(ctx, connect.NewRequest(&apipb.VmStartRequest{Name: probeGuest, Wait: true}))
	if err != nil {
		return "", err
	}
	return res.Msg.Group.GetOwner(), nil
}

// pairsOf returns a sequence of migrations that starts at the first node, in which each begins where the
// previous one ended.
func pairsOf(nodes []string) (out [][2]string) {
	last := len(nodes) - 1
	if len(nodes) > allPairs {
		for i, n := range nodes {
			out = append(out, [2]string{n, nodes[(i+1)%len(nodes)]})
		}
		return out
	}
	for i, n := range nodes { // to each later node and back, and on to the next one
		for j := last; j > i+1; j-- {
			out = append(out, [2]string{n, nodes[j]}, [2]string{nodes[j], n})
		}
		if i < last {
			out = append(out, [2]string{n, nodes[i+1]})
		}
	}
	for i := last; i > 0; i-- {
		out = append(out, [2]string{nodes[i], nodes[i-1]})
	}
	return out
}

func (p *prober) migrateBetweenNodes(ctx context.Context, at string, nodes []string) {
	if i := slices.Index(nodes, at); i > 0 {
		nodes = append(slices.Clone(nodes[i:]), nodes[:i]...)
	}
	for _, pair := range pairsOf(nodes) {
		if ctx.Err() != nil {
			return
		}
		from, to := pair[0], pair[1]
		c := &apipb.Check{Name: "Live migration", Subject: from + " to " + to}
		if at != from {
			c.Result, c.Text = "skipped", "the probe guest did not get to "+from
			p.add(c)
			continue
		}
		u, err := p.move(ctx, to)
		pause := time.Duration(u.GetPauseUs()) * time.Microsecond
		c.Text = fmt.Sprintf("the probe guest migrated in %v and was paused for %v",
			time.Duration(u.GetTotalMs())*time.Millisecond, pause.Round(100*time.Microsecond))
		switch {
		case err != nil:
			c.Result, c.Text = "failed", "the probe guest could not be migrated: "+err.Error()
			c.Advice = "See `clusterctl events`, and run `clusterctl live-migrate VM --to " + to + " --check` for a VM on " + from + "."
		case pause > longPause:
			c.Result, at = "warning", to
			c.Advice = "Check the load of both nodes and of the network for migration (`clusterctl migration show`)."
		default:
			c.Result, at = "passed", to
		}
		p.add(c)
	}
}

// move migrates the probe VM and returns the final update.
func (p *prober) move(ctx context.Context, to string) (*apipb.MigrationUpdate, error) {
	ctx, cancel := context.WithTimeout(ctx, probeMove)
	defer cancel()
	stream, err := p.cl.Cluster.LiveMigrate(ctx, connect.NewRequest(&apipb.LiveMigrateRequest{Vm: probeGuest, To: to}))
	if err != nil {
		return nil, err
	}
	defer func() { _ = stream.Close() }()
	for stream.Receive() {
		u := stream.Msg()
		p.line.Update("probe "+to, "testing: live migration to "+to+", "+u.Phase)
		if !u.Done {
			continue
		}
		if u.Result != kit.MigrationCompleted {
			return nil, fmt.Errorf("%s: %s", u.Result, u.Reason)
		}
		// The target reports the VM as running a moment later. The cluster accepts the next migration only
		// after that.
		_, err := p.waitUntilRunning(ctx)
		return u, err
	}
	if err := stream.Err(); err != nil {
		return nil, err
	}
	return nil, fmt.Errorf("clusterd closed the response early")
}

// cleanUp deletes the probe VM, even after an interrupt. It first cancels any migration in progress.
func (p *prober) cleanUp(ctx context.Context) {
	interrupted := ctx.Err() != nil
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), probeEnd)
	defer cancel()
	if interrupted {
		// there may be no migration to cancel
		_, _ = p.cl.Cluster.MigrationCancel(ctx, connect.NewRequest(&apipb.MigrationCancelRequest{Vm: probeGuest}))
	}
	_, stopped := p.cl.Cluster.VmStop(ctx, connect.NewRequest(&apipb.VmStopRequest{Name: probeGuest, Hard: true, Wait: true}))
	_, err := p.cl.Cluster.VmDelete(ctx, connect.NewRequest(&apipb.VmDeleteRequest{Name: probeGuest}))
	if err == nil {
		return
	}
	text := []string{"the probe guest could not be deleted: " + err.Error()}
	if stopped != nil {
		text = append(text, stopped.Error())
	}
	p.app.PrintError("The VM " + probeGuest + " was left behind: " + strings.Join(text, "; "))
	p.add(&apipb.Check{
		Name: "Probe guest", Result: "warning", Text: strings.Join(text, "; "),
		Advice: "Run `clusterctl vm stop --hard " + probeGuest + "` and `clusterctl vm delete " + probeGuest + "`.",
	})
}
