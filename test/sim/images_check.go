package sim

import (
	"fmt"

	pb "quorate/cluster/clusterpb"
	"quorate/host/boot"
)

// imagesCheck verifies that no node keeps a bad image, and that at most one node, which is drained and empty, runs an image that is not
// proved or would boot one.
type imagesCheck struct{ w *world }

func (c imagesCheck) applied(s *pb.State) {
	inTrial := ""
	for _, n := range c.w.nodes {
		if n.images.kept.Version != goodImage {
			c.w.fail("images", "%s has kept the image %q", n.name, n.images.kept.Version)
		}
		if n.images.stage != boot.Armed && n.images.stage != boot.Trying {
			continue
		}
		if inTrial != "" {
			c.w.fail("images", "%s and %s try an image at the same time", inTrial, n.name)
		}
		inTrial = n.name
		if s.Nodes[n.id].GetDrain().GetDoneMs() == 0 {
			c.w.fail("images", "%s is not drained while it tries an image", n.name)
		}
		for _, m := range n.machines {
			if m.executes() {
				c.w.fail("images", "%s runs %s while it tries an image", n.name, m.group)
			}
		}
	}
}

// left describes an update that has neither ended nor stopped, or a node that it has left drained or with the wrong image.
func (c imagesCheck) left(s *pb.State) string {
	u := s.Cluster.GetUpdate()
	if u.GetImage() == nil {
		return ""
	}
	if u.State == pb.UpdateState_UPDATE_STATE_GOES_ON {
		return fmt.Sprintf("the image update has not ended: %v", u.Nodes)
	}
	for _, at := range u.Nodes {
		n := s.Nodes[at.Node]
		if n.ImageTrial != nil || n.Drain != nil && n.QuarantinedMs == 0 {
			return fmt.Sprintf("the image update has left %s drained: %v, %v", n.Name, n.Drain, n.ImageTrial)
		}
		if at.Step == pb.UpdateStep_UPDATE_STEP_DONE && c.w.node(n.Id).images.kept.ID != u.Image.Target.Id {
			return fmt.Sprintf("the update is done on %s, which boots another image", n.Name)
		}
	}
	return ""
}
