package sim

import (
	"context"
	"errors"
	"math"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/node/provision"
	"quorate/resources/vm"
)

// provisioning is the provision.Node of a simulated clusterd, for one request of an administrator. Every simulated VM is highly
// available, has an identity of its own, and fits on its volume.
type provisioning struct {
	a      *admin
	c      *clusterd
	client int
	// built is the list of checkpoints that the source has written, if the disks are incomplete.
	built *pb.Checkpoints
	// adoptFailed is true if the database may lack the checkpoints through no fault of the procedure.
	adoptFailed bool
}

var _ provision.Node = (*provisioning)(nil)

// replace stops a VM, and has the real procedure replace it with the VM of a source.
func (p *provisioning) replace(task *pb.TaskBegin, start bool, source provision.Source) error {
	name := task.Machine
	p.a.switchPower(p.c, p.client, name, pb.Desire_DESIRE_STOPPED)
	p.a.w.e.sleep(time.Second)
	request := provision.Request{
		Task: task, Name: name, Volume: p.c.db.State().Groups[name].GetVolume(), Replace: true, HighlyAvailable: true, Start: start,
	}
	if request.Volume == "" {
		return errors.New("this node does not know the VM yet")
	}
	_, err := provision.Run(p.c.agent.Ctx, p, request, source)
	return err
}

// View and the following methods implement provision.Node.
func (p *provisioning) View(read func(*pb.State)) { read(p.c.db.State()) }

func (p *provisioning) Claim(ctx context.Context, task *pb.TaskBegin, do func(context.Context) error) error {
	return p.c.agent.Claims.Run(ctx, task, do)
}

func (p *provisioning) Commit(ctx context.Context) error {
	_, err := p.c.agent.Claims.Commit(ctx)
	return err
}

func (p *provisioning) Add(_ context.Context, name, _ string, _ *pb.Checkpoints) error {
	p.a.w.fail("claims", "%s has left the cluster during its restore", name)
	return errFolder
}

func (p *provisioning) Adopt(ctx context.Context, name string) error {
	_, err := p.c.agent.Checkpoints.Adopt(ctx, name, p.c.agent.HomeOf(name))
	p.adoptFailed = err != nil
	return err
}

func (*provisioning) Settle(context.Context, string) {}

func (p *provisioning) Start(_ context.Context, name string) error {
	known := p.c.db.State().Groups[name].GetCheckpoints()
	if !p.adoptFailed && p.built != nil && known.GetRevision() < p.built.Revision {
		p.a.w.fail("layers", "the disks of %s are incomplete, but the database does not hold their restore point", name)
	}
	p.a.switchPower(p.c, p.client, name, pb.Desire_DESIRE_STARTED)
	return nil
}

func (p *provisioning) Folder(volume, name string) string { return p.c.agent.Folder(volume, name) }

func (*provisioning) Entries(context.Context, string, string) []provision.Entry { return nil }

func (*provisioning) CheckReserved(context.Context, string, string) error { return nil }

func (*provisioning) SharedWithOthers(vm.Place, string) (other, shared string, err error) {
	return "", "", nil
}

func (*provisioning) SpaceForCopies(string) (int64, error) { return math.MaxInt64, nil }

func (*provisioning) GuardSpace(ctx context.Context, _ string) (context.Context, func() error) {
	return ctx, func() error { return nil }
}

func (*provisioning) Displace(provision.Target) (cleanUp func(context.Context) error, err error) {
	return func(context.Context) error { return nil }, nil
}

func (p *provisioning) Checkpoints(ctx context.Context, folder string) (*pb.Checkpoints, error) {
	return folders{p.c}.Index(ctx, folder)
}

func (*provisioning) PinOrigin(context.Context, *pb.FillSource) (func(), error) {
	return func() {}, nil
}

// builder is a provision.Source that has nothing to plan.
type builder func(ctx context.Context, to provision.Target, commit func() error) error

// Plan implements provision.Source.
func (builder) Plan(context.Context, provision.Target) (provision.Plan, error) {
	return provision.Plan{}, nil
}

// Build implements provision.Source.
func (b builder) Build(ctx context.Context, to provision.Target, commit func() error) error {
	return b(ctx, to, commit)
}
