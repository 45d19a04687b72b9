// Package imageplan decides whether an image update may begin, and which image is the way back. It is pure.
//
// The API asks it before a file is transferred, and the database asks it again when the update begins.
package imageplan

import (
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

const (
	// DefaultLimit is the time in which a node must be proved after its boot.
	DefaultLimit = 15 * time.Minute
	minLimit     = 30 * time.Second
	maxLimit     = 24 * time.Hour
	// MaxAge is the age from which an image is reported as old.
	MaxAge = 90 * 24 * time.Hour
)

// Unfinished returns the image of the update that is in progress or has stopped, or nil.
func Unfinished(s *pb.State) *pb.ImageChange {
	u := s.GetCluster().GetUpdate()
	if u.GetState() == pb.UpdateState_UPDATE_STATE_GOES_ON || u.GetState() == pb.UpdateState_UPDATE_STATE_STOPPED {
		return u.GetImage()
	}
	return nil
}

// Runs reports whether a node runs an image.
func Runs(n *pb.Node, image *pb.NodeImage) bool { return isSame(n.GetFacts().GetImage(), image) }

func isSame(a, b *pb.NodeImage) bool {
	return a != nil && b != nil && a.Id == b.Id && a.Sha256 == b.Sha256
}

// CheckNodes is the part of Check that does not depend on the image.
func CheckNodes(s *pb.State, u *pb.Update) error {
	if u.LimitMs < minLimit.Milliseconds() || u.LimitMs > maxLimit.Milliseconds() {
		return catalog.ImageLimitRange.Err(minLimit, maxLimit, time.Duration(u.LimitMs)*time.Millisecond)
	}
	if u.Command != "" || u.Network != nil {
		return catalog.ImageWithCommand.Err()
	}
	for _, at := range u.Nodes {
		switch n := s.Nodes[at.Node]; {
		case n.GetFacts().GetImage() == nil:
			return catalog.NodeHasNoImage.Err(n.GetName())
		case n.State != pb.NodeState_NODE_STATE_UP || n.Silence != nil:
			return catalog.UpdateNeedsAllNodes.Err(n.Name)
		case n.QuarantinedMs != 0:
			return catalog.UpdateNodeQuarantined.Err(n.Name)
		case len(s.Nodes) == 1 && u.Force == pb.DrainForce_DRAIN_FORCE_UNSPECIFIED:
			return catalog.OnlyNodeNeedsForce.Err(n.Name)
		}
	}
	return nil
}

// CheckFormat refuses an image that cannot read the database.
func CheckFormat(s *pb.State, image *pb.NodeImage) error {
	if format := s.GetCluster().GetFormat(); image == nil || image.Format < format {
		return catalog.ImageFormatTooOld.Err(image.GetVersion(), image.GetFormat(), format)
	}
	return nil
}

// Check returns why an image update cannot begin, or nil.
func Check(s *pb.State, u *pb.Update) error {
	if err := CheckNodes(s, u); err != nil {
		return err
	}
	if err := CheckFormat(s, u.Image.Target); err != nil {
		return err
	}
	if !slices.ContainsFunc(u.Nodes, func(at *pb.UpdateNode) bool { return !Runs(s.Nodes[at.Node], u.Image.Target) }) {
		return catalog.ImageRunsAlready.Err(u.Image.Target.Version)
	}
	return nil
}

// WayBack returns the image that each of the nodes has as its previous one, or still runs. Of two such images it returns the older.
func WayBack(s *pb.State, nodes []*pb.UpdateNode) (*pb.NodeImage, error) {
	var oldest *pb.NodeImage
	refusal := catalog.NoPreviousImage.Err()
	for _, at := range nodes {
		image := s.Nodes[at.Node].GetFacts().GetPreviousImage()
		lacking := slices.IndexFunc(nodes, func(other *pb.UpdateNode) bool {
			n := s.Nodes[other.Node]
			return !Runs(n, image) && !isSame(n.GetFacts().GetPreviousImage(), image)
		})
		switch {
		case image == nil:
		case lacking >= 0:
			refusal = catalog.PreviousImagesDiffer.Err(s.Nodes[nodes[lacking].Node].GetName(), image.Version)
		case oldest == nil || image.BuiltMs < oldest.BuiltMs:
			oldest = image
		}
	}
	if oldest == nil {
		return nil, refusal
	}
	return oldest, nil
}

// ClosedBy returns the names of the nodes whose previous image cannot read a database format.
func ClosedBy(s *pb.State, format uint32) (names []string) {
	for _, n := range s.Nodes {
		if previous := n.Facts.GetPreviousImage(); previous != nil && previous.Format < format {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}
