package drill

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/node/agent"
	"quorate/resources/vm/probe"
)

const skipped = "skipped"

func judged(subject string, holds bool, ifSo, ifNot string) *pb.DrillLine {
	if holds {
		return &pb.DrillLine{Subject: subject, Result: cluster.DrillPassed, Text: ifSo}
	}
	return &pb.DrillLine{Subject: subject, Result: cluster.DrillFailed, Text: ifNot}
}

func (r *run) migrate(ctx context.Context, to string) (*pb.DrillLine, error) {
	stream, err := r.api.Cluster.LiveMigrate(ctx, connect.NewRequest(&apipb.LiveMigrateRequest{Vm: r.probe(), To: to}))
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	var last *apipb.MigrationUpdate
	for stream.Receive() {
		last = stream.Msg()
	}
	if stream.Err() != nil || last.GetResult() != "completed" {
		return nil, errors.Join(stream.Err(), fmt.Errorf("the migration to %s has not completed: %s", to, last.GetReason()))
	}
	_, err = r.guest.awaitWrites(ctx)
	return &pb.DrillLine{
		Subject: "to " + to, Result: cluster.DrillPassed, TookMs: last.TotalMs,
		Text: fmt.Sprintf("the guest was paused for %.1f ms", float64(last.PauseUs)/1000),
	}, err
}

func (r *run) migrateBothWays(ctx context.Context) (lines []*pb.DrillLine, err error) {
	before, err := r.guest.awaitWrites(ctx)
	if err != nil {
		return nil, err
	}
	for _, to := range []string{r.nodeName, r.m.ID.NodeName} {
		line, err := r.migrate(ctx, to)
		if err != nil {
			return lines, err
		}
		lines = append(lines, line)
	}
	survived, err := r.survived(before)
	return append(lines, survived...), err
}

// survived judges a step after which the guest must still have its memory.
func (r *run) survived(before heard) ([]*pb.DrillLine, error) {
	now := r.guest.now()
	writes, _, err := r.judgeWrites(now.last)
	if err != nil {
		return nil, err
	}
	return []*pb.DrillLine{judged("guest", now.last.Life == before.last.Life, "it kept running", "it was restarted"), writes}, nil
}

func (r *run) judgeWrites(last probe.Write) (_ *pb.DrillLine, disk []byte, err error) {
	if disk, err = r.readDisk(); err != nil {
		return nil, nil, err
	}
	lost := probe.Lost(disk, last)
	return judged("acknowledged writes", lost == 0, fmt.Sprintf("none of %d was lost", last.Number),
		fmt.Sprintf("%d were lost", lost)), disk, nil
}

// bring puts the guest on the node when the cluster has recovered from the previous fault.
func (r *run) bring(ctx context.Context) (heard, error) {
	if err := r.awaitRecovery(ctx, settleTimeout); err != nil {
		return heard{}, err
	}
	if r.m.DB.Clone().Groups[r.probe()].GetOwner() != r.node {
		if _, err := r.migrate(ctx, r.nodeName); err != nil {
			return heard{}, err
		}
	}
	r.guest.forgetPauses()
	return r.guest.awaitWrites(ctx)
}

func (r *run) awaitRecovery(ctx context.Context, limit time.Duration) error {
	select {
	case <-time.After(time.Until(r.faultEnds)):
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return r.until(ctx, limit, r.nodeName+" is back, and reaches its volumes", func(s *pb.State) bool {
		n := s.Nodes[r.node]
		return cluster.Responds(n) && !n.Unmonitored && n.Silence == nil && cluster.DrillVolume(s) != ""
	})
}

// checkSafe returns an error if a fault could harm a VM now.
func (r *run) checkSafe(ctx context.Context) error {
	if err := r.m.Barrier(ctx); err != nil {
		return err
	}
	hostsNoWitness := func(s *pb.State) bool { return s.Quorum.GetWitnessVoter() == 0 || s.Quorum.WitnessHost != r.node }
	if r.until(ctx, agent.OpenTimeout, "", hostsNoWitness) != nil {
		return catalog.DrillRefused.Err(r.nodeName, catalog.DrillEndsQuorum.With())
	}
	if why := cmp.Or(cluster.FaultObstacle(r.m.DB.Clone(), r.node), quorumObstacle(r.m, r.node)); !why.IsZero() {
		return catalog.DrillRefused.Err(r.nodeName, why)
	}
	return nil
}

func (r *run) askNode(ctx context.Context, kind string) (*apipb.DrillFaultResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, agent.OpenTimeout)
	defer cancel()
	client, url, err := r.m.HTTPTo(r.node)
	if err != nil {
		return nil, err
	}
	defer client.CloseIdleConnections()
	res, err := apipbconnect.NewServerServiceClient(client, url).DrillFault(ctx, connect.NewRequest(&apipb.DrillFaultRequest{Kind: kind}))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}

// inject returns how long the fault lasts, or 0 if the node cannot have it.
func (r *run) inject(ctx context.Context, kind string) (time.Duration, error) {
	if err := r.checkSafe(ctx); err != nil {
		return 0, err
	}
	res, err := r.askNode(context.WithoutCancel(ctx), kind)
	if err != nil {
		return 0, catalog.DrillRefused.Err(r.nodeName, err)
	}
	lasts := time.Duration(res.LastsMs) * time.Millisecond
	r.faultEnds = time.Now().Add(faultDelay + lasts)
	return lasts, nil
}

// endure runs a fault that the guest must survive. The time of its first line is the guest's longest pause.
func (r *run) endure(ctx context.Context, kind string) ([]*pb.DrillLine, error) {
	before, err := r.bring(ctx)
	if err != nil {
		return nil, err
	}
	lasts, err := r.inject(ctx, kind)
	if err != nil {
		return nil, err
	} else if lasts == 0 {
		return []*pb.DrillLine{{Result: skipped, Text: "only paths of iSCSI and NFS can be cut: pull the cables to test these"}}, nil
	}
	if err := r.awaitRecovery(ctx, settleTimeout); err != nil {
		return nil, err
	}
	after, err := r.guest.awaitWrites(ctx)
	if err != nil {
		return nil, err
	}
	const usualPause = 500 * time.Millisecond
	pause := judged("pause", after.longestPause > usualPause,
		fmt.Sprintf("the fault lasted %v, and the guest was silent for this long", lasts),
		"the guest did not notice the fault, so it was not tested")
	pause.TookMs = after.longestPause.Milliseconds()
	survived, err := r.survived(before)
	return append([]*pb.DrillLine{pause}, survived...), err
}

func (r *run) losePaths(ctx context.Context) ([]*pb.DrillLine, error) {
	return r.endure(ctx, faultPaths)
}

func (r *run) loseNetworks(ctx context.Context) ([]*pb.DrillLine, error) {
	return r.endure(ctx, faultNetworks)
}

// kill makes the node die, and returns how. A restart by the fence agent is one request to the server, and so also ends by itself.
func (r *run) kill(ctx context.Context, power *pb.PowerSwitch) (how string, err error) {
	if power == nil {
		_, err := r.inject(ctx, faultSilence)
		return "it fell silent on all networks", err
	}
	if err := r.checkSafe(ctx); err != nil {
		return "", err
	}
	return "its power was cut", agent.SwitchOf(power).Restart(context.WithoutCancel(ctx))
}

func (r *run) die(ctx context.Context) ([]*pb.DrillLine, error) {
	before, err := r.bring(ctx)
	if err != nil {
		return nil, err
	}
	power, asked := r.m.DB.Clone().Nodes[r.node].GetPower(), time.Now()
	how, err := r.kill(ctx, power)
	if err != nil {
		return nil, err
	}
	limit := time.Until(r.faultEnds) + settleTimeout
	after, err := r.guest.await(ctx, max(limit, settleTimeout), func(h heard) bool { return h.last.Life > before.last.Life })
	if err != nil {
		return []*pb.DrillLine{judged("failover", false, "",
			how+", and the guest did not start on another node")}, nil //nolint:nilerr // a result
	}
	lines := []*pb.DrillLine{{
		Subject: "failover", Result: cluster.DrillPassed, TookMs: after.longestPause.Milliseconds(),
		Text: how + ". From its last write, it took this long until the guest had booted and written on another node",
	}}
	writes, atFailover, err := r.judgeWrites(after.lastOfPrevious)
	if err != nil {
		return lines, err
	}
	lines = append(lines, writes)
	if power != nil {
		// The cluster's own fence may have switched it off again.
		_ = r.until(ctx, settleTimeout, "", func(s *pb.State) bool { return s.Nodes[r.node].GetFence().GetDoneMs() != 0 })
		if err := agent.SwitchOf(power).On(ctx); err != nil {
			return lines, err
		}
	}
	if err := r.awaitRecovery(ctx, bootTimeout); err != nil {
		return lines, err
	}
	lines = append(lines, &pb.DrillLine{
		Subject: "return", Result: cluster.DrillPassed, TookMs: time.Since(asked).Milliseconds(), Text: "the node is back in the cluster",
	})
	now, err := r.readDisk()
	if err != nil {
		return lines, err
	}
	unchanged := bytes.Equal(probe.Ring(atFailover, before.last.Life), probe.Ring(now, before.last.Life))
	lines = append(lines, judged("late writes", unchanged, "none of the guest's has landed", "the lost node has changed the guest's disk"))
	if power != nil {
		return append(lines, judged("two copies", !r.guest.now().wentBack, "the guest's first copy ended with the power", ranTwice),
			&pb.DrillLine{Subject: "reservations", Result: skipped, Text: "a node without power cannot try to write: `validate` tests them"}), nil
	}
	seen, err := r.askNode(ctx, "")
	if err != nil {
		return lines, err
	}
	return append(lines, judgeSilence(seen, after.lifeBegan.Sub(asked))...), nil
}

const ranTwice = "the guest ran on two nodes at once"

// judgeSilence compares what the silent node has seen with the time after which the guest's second copy was heard.
func judgeSilence(seen *apipb.DrillFaultResponse, secondAfter time.Duration) []*pb.DrillLine {
	if !seen.Witnessed {
		return []*pb.DrillLine{judged("two copies", false, "",
			"not checked, because the silent node did not find the guest's process, or its clusterd was restarted: run the drill again")}
	}
	ran := time.Duration(seen.RanMs) * time.Millisecond
	lines := []*pb.DrillLine{
		judged("two copies", ran < secondAfter,
			fmt.Sprintf("the first had stopped %v before the second wrote", (secondAfter-ran).Round(time.Millisecond)), ranTwice),
		judged("reservations", seen.LateWrite == writeRefused, "the SAN refused a write of the fenced node",
			"the SAN accepted a write of the fenced node: it ignores persistent reservations, and a failover can corrupt disks"),
	}
	if seen.LateWrite == "" {
		lines[1].Text = "not checked: " + seen.LateWriteFault
	}
	if seen.LateWrite == "" && seen.LateWriteFault == "" {
		lines[1].Result, lines[1].Text = skipped, "the volume is a directory, whose file server keeps a lost node from writing"
	}
	return lines
}
