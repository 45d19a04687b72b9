package answer

import (
	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/message/messagepb"
)

var (
	updateStates = []string{"goes on", "stopped", "cancelled", "done"}
	updateSteps  = []string{"waits", "drain", "command", "well", "return", "done", "skipped"}
)

// enumWord returns the word for an enum value, or "unknown" for a value from a later version.
func enumWord(words []string, i int32) string {
	if int(i) < len(words) {
		return words[i]
	}
	return "unknown"
}

// Update describes the status of the latest rolling update.
func Update(s *pb.State) *apipb.UpdateInfo {
	u := s.Cluster.GetUpdate()
	if u == nil {
		return &apipb.UpdateInfo{}
	}
	waits := cluster.UpdateWaits(s)
	out := &apipb.UpdateInfo{
		Id: u.Id, State: enumWord(updateStates, int32(u.State)), Why: u.Why, CodedWhy: u.CodedWhy, Waits: waits.String(),
		CodedWaits: messagepb.Of(waits), Command: u.Command,
		SinceMs: u.SinceMs, EndedMs: u.EndedMs, Networks: u.Network != nil, Image: SystemImage(u.Image.GetTarget()),
	}
	if out.Why == "" {
		out.Why, out.CodedWhy = u.Network.GetFailure(), u.Network.GetCodedFailure()
	}
	for _, n := range u.Nodes {
		out.Nodes = append(out.Nodes, &apipb.UpdateNodeInfo{
			Node: cluster.NodeName(s, n.Node), Step: enumWord(updateSteps, int32(n.Step)), SinceMs: n.SinceMs, Runs: n.Runs, Exit: n.Exit,
			Output: n.Output,
		})
	}
	return out
}

// SystemImage describes an image, which may be nil, for the API.
func SystemImage(image *pb.NodeImage) *apipb.SystemImage {
	if image == nil {
		return nil
	}
	return &apipb.SystemImage{Id: image.Id, Version: image.Version, BuiltMs: image.BuiltMs, Format: image.Format}
}
