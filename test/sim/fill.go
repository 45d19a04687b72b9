package sim

import (
	"context"
	"maps"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/node/provision"
)

// fillsTheme runs VMs while their disks are copied from a restore point.
var fillsTheme = theme{"fills", []chance{
	{"clusterd restarts", 4, whenTopIsMerged},
	{"clusterd restarts", 6, whenLayersChange},
	{"clusterd hangs", 4, whenLayersChange},
	{"power fails", 8, whenLayersChange},
	{"node is cut off", 3, whenLayersChange},
	{"clusterd restarts", 4, ""},
	{"power fails", 4, ""},
	{"node hangs", 3, ""},
	{"QEMU crashes", 4, ""},
	{"noded crashes", 2, ""},
}, []chance{{"wish", 15, ""}, {"move", 15, ""}, {"save", 3, ""}, {"move off", 3, ""}, {"storage", 4, ""}, {"restore and start", 60, ""}}}

// viewOnSource is layered.view for a VM that reads from the source what its overlays lack.
func (c *layerCheck) viewOnSource(m *machine) blocks {
	d := c.of(m.group)
	if d.index.GetFill() == nil && m.n.mayWrite(m.volume) {
		c.w.fail("layers", "%s on %s reads from a restore point that nothing serves", m.group, m.n.name)
	}
	out := maps.Clone(d.source)
	maps.Copy(out, d.view(m.layers[1:]))
	return out
}

// LeaveSource is vm.Machine.LeaveSource.
func (p layeredProcess) LeaveSource(ctx context.Context) error {
	if err := p.answers(ctx); err != nil {
		return err
	}
	p.m.readsSource = false
	p.c.w.checks.layers.wrote(p.m)
	p.c.w.moment(whenLayersChange, p.c.n, 5*time.Millisecond)
	return nil
}

// fill is a fake of fill.Worker.Run. It commits its position after every fourth block.
func (f folders) fill(ctx context.Context, name string) error {
	s := f.c.db.State()
	g := s.Groups[name]
	if !cluster.FillsOn(s, g, f.c.n.id) || g.Checkpoints.FillProgress.GetComplete() {
		f.c.w.e.sleep(100 * time.Millisecond)
		return nil
	}
	id := g.Checkpoints.Fill.Id
	epoch := g.Epoch
	folder := f.c.agent.HomeOf(name)
	begun := g.Checkpoints.FillProgress.GetPosition()
	if begun > 0 {
		f.c.w.done.ResumedFills++
	}
	for position := begun; position < diskBlocks; position++ {
		d, err := f.open(ctx, folder, time.Second)
		if err != nil {
			return err
		} else if d.index.GetFill().GetId() != id { // the worker compares that under the lock of the fill
			return errFolder
		}
		if write, has := d.source[uint64(position)]; has {
			d.layers[0][uint64(position)] = write
		}
		progress := &pb.FillProgress{Position: position + 1, Complete: position+1 == diskBlocks}
		if position%4 != 3 {
			continue
		}
		f.c.w.moment(whenLayersChange, f.c.n, 20*time.Millisecond)
		report := &pb.FillReport{Group: name, Epoch: epoch, Fill: id, Progress: progress}
		if _, err := f.c.propose(&pb.Command{Kind: &pb.Command_FillReport{FillReport: report}}); err != nil {
			return err
		}
	}
	f.c.w.done.Fills++
	return nil
}

// restoreAndStart is `backup restore --replace --start`. The restore point is the VM's latest state.
func (a *admin) restoreAndStart(c *clusterd, client int, name string) {
	if len(c.db.State().Groups[name].GetCheckpoints().GetList()) > 0 {
		return
	}
	claim := &pb.TaskBegin{Operation: pb.Operation_OPERATION_RESTORE, Machine: name}
	p := &provisioning{a: a, c: c, client: client}
	err := p.replace(claim, true, builder(func(ctx context.Context, to provision.Target, commit func() error) error {
		old := c.db.State().Groups[name].GetCheckpoints()
		id, revision := old.GetNext()+1, old.GetRevision()+1
		if err := commit(); err != nil {
			return err
		}
		d, err := folders{c}.open(context.WithoutCancel(ctx), to.Folder, 200*time.Millisecond)
		if err != nil {
			return err
		}
		d.source, d.layers = maps.Clone(d.want), map[uint64]blocks{0: {}, id: {}}
		d.index = &pb.Checkpoints{
			List: []*pb.Checkpoint{{Id: id, Complete: true, Deleted: true}}, Current: id, Top: id, Next: id, Revision: revision,
			Fill:  &pb.Fill{Id: id, Source: &pb.FillSource{Target: "nas"}},
			Disks: []*pb.CheckpointDisk{{Path: "disk0.raw", Format: "raw", Size: 1 << 20}},
		}
		p.built = d.index
		a.w.moment(whenLayersChange, c.n, 5*time.Millisecond)
		a.w.e.sleep(10 * time.Millisecond)
		return nil
	}))
	a.w.tell("admin", "restores %s to start it at once, at %s: %v", name, c.n.name, err)
	if err != nil {
		a.switchPower(c, client, name, pb.Desire_DESIRE_STARTED)
	}
}
