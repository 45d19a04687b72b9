package provision

import (
	"context"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
)

// Add makes the VM in an existing directory highly available, unless it is that already, and starts it if the request says so. It
// uses only Name, OriginFollows and Start of the request. locate is called under the claim, and returns the VM's volume.
func Add(ctx context.Context, n Node, r Request, locate func() (volume string, err error)) Result {
	p := procedure{node: n, Request: r}
	defer p.unpin()
	p.HighlyAvailable = true
	volume := ""
	n.View(func(s *pb.State) { volume = s.Groups[p.Name].GetVolume() })
	if volume != "" { // a claim would wait for the VM's operations
		p.target.Folder = n.Folder(volume, p.Name)
		p.join(ctx)
	} else {
		detail := catalog.TaskToMakeHighlyAvailable.With()
		task := &pb.TaskBegin{
			Operation: pb.Operation_OPERATION_SETTINGS_CHANGE, Machine: p.Name, Detail: detail.String(),
			CodedDetail: messagepb.Of(detail),
		}
		p.result.NotAdded = n.Claim(ctx, task, func(ctx context.Context) error { return p.addClaimed(ctx, locate) })
	}
	p.finish(ctx)
	return p.result
}

func (p *procedure) addClaimed(ctx context.Context, locate func() (volume string, err error)) (err error) {
	if p.isKnown() { // the claim has waited for another request
		return rpcerr.Refused(catalog.AlreadyHighlyAvailable.Err(p.Name))
	}
	if p.Volume, err = locate(); err != nil {
		return err
	}
	p.target.Folder = p.node.Folder(p.Volume, p.Name)
	if err := p.checkOrigin(ctx, p.checkpointsIn(ctx, p.target.Folder)); err != nil {
		return err
	}
	p.join(ctx)
	return p.result.NotAdded
}

func (p *procedure) isKnown() (known bool) {
	p.node.View(func(s *pb.State) { known = s.Groups[p.Name] != nil })
	return known
}

// join brings the database in line with the VM's directory. The list of checkpoints names the origin of incomplete disks, and the
// database holds that restore point for as long as it has the list.
func (p *procedure) join(ctx context.Context) {
	known := p.isKnown()
	if !known && !p.HighlyAvailable {
		return
	}
	checkpoints := p.checkpointsIn(ctx, p.target.Folder)
	if !known {
		// One command has both, so that no crash leaves the VM without its hold.
		p.result.NotAdded = p.node.Add(ctx, p.Name, p.Volume, checkpoints)
		p.adopted = p.result.NotAdded == nil && checkpoints != nil
		return
	}
	if checkpoints == nil {
		return
	}
	err := p.node.Adopt(ctx, p.Name)
	p.adopted = err == nil
	if err != nil && checkpoints.Fill != nil { // other checkpoints can wait for the VM's next start, which adopts them too
		p.result.NotHeld = catalog.CopyBeginsAtNextStart.Err(p.Name, Message(err))
	}
}

// finish follows the claim, which would refuse a start. The start continues if the caller leaves.
func (p *procedure) finish(ctx context.Context) {
	switch {
	case p.result.NotAdded != nil:
	case p.Start:
		p.result.NotStarted = p.node.Start(context.WithoutCancel(ctx), p.Name)
		if p.result.NotStarted == nil {
			p.result.NotHeld = nil
		}
	case p.adopted:
		p.node.Settle(ctx, p.Name)
	}
}
