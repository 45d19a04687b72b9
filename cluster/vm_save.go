package cluster

import (
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
)

// saveActions returns the actions for the process of a VM that is saved or being saved. handled is false if
// the process needs no special treatment.
//
// A process that exists alongside a saved state is either the one that was saved or an abandoned restore
// attempt. RecoverMachine kills it after reading the latest database state, because this replica may be
// stale. A paused process with a pending save may already be saved, with the commit in flight: that save must
// be cancelled before the process resumes.
func saveActions(s *pb.State, l Local, g *pb.Group, m LocalMachine) (out []Action, handled bool) {
	switch {
	case g.Saved != nil:
		return []Action{RecoverMachine{Group: g.Name, Incoming: m.Incoming}}, true
	case g.Saving == nil || g.Desire != pb.Desire_DESIRE_STARTED || m.Hung:
		return nil, false
	case !m.Running:
		return []Action{RecoverMachine{Group: g.Name, Incoming: m.Incoming}}, true
	case !l.Lease || !volumesUsable(l, g) || heldUp(s, g, opSave):
		return nil, true // the VM is running, and the save waits for its volume or another operation
	}
	return []Action{
		SaveMachine{Group: g.Name, Volume: g.Volume, Folder: g.Folder, Save: g.Saving.Id, Epoch: g.Epoch, NodeEpoch: l.KeeperEpoch},
	}, true
}

// endSave cancels a save.
func endSave(g *pb.Group, reason message.Text) Action {
	return Report{What: "save/" + g.Name, Command: EndSave(g.Name, g.Saving.GetId(), reason)}
}

// EndSave returns the command that cancels a save. Only after its commit may the VM continue.
func EndSave(name string, id uint64, reason message.Text) *pb.Command {
	return &pb.Command{Kind: &pb.Command_GroupSaveEnd{GroupSaveEnd: &pb.GroupSaveEnd{
		Name: name, Id: id, Reason: reason.String(),
		CodedReason: messagepb.Of(reason),
	}}}
}

// restoreVoid is the detail in the status of a group after its owner has cancelled an attempt to
// restore it. Decisions compare it: it must not change.
const restoreVoid = "an attempt to restore it was given up"

// voidRestore returns the command that cancels an attempt to restore a VM. It is refused if
// the state was already used.
func voidRestore(g *pb.Group) *pb.Command {
	detail := catalog.ResumeAbandoned.With()
	return &pb.Command{Kind: &pb.Command_GroupReport{GroupReport: &pb.GroupReport{Name: g.Name, Saved: g.Saved.Id, Status: &pb.GroupStatus{
		State: pb.GroupState_GROUP_STATE_STOPPING, Node: g.Owner, Epoch: g.Epoch, Detail: detail.String(), CodedDetail: messagepb.Of(detail),
	}}}}
}

// Settle returns the command that a node must commit before it handles a leftover process of a VM that it
// owns, or nil. An earlier clusterd may have proposed a command that would otherwise be committed later.
func Settle(g *pb.Group, node uint64) *pb.Command {
	st := g.GetStatus()
	switch {
	case g.GetOwner() != node:
		return nil
	case g.Migration != nil:
		reason := catalog.ClusterdRestarted.With()
		return &pb.Command{
			Kind: &pb.Command_MigrationEnd{MigrationEnd: &pb.MigrationEnd{
				Group: g.Name, Id: g.Migration.Id, Reason: reason.String(),
				CodedReason: messagepb.Of(reason),
			}},
		}
	case g.Saving != nil:
		return EndSave(g.Name, g.Saving.Id, catalog.ClusterdStoppedInSave.With())
	case g.Saved != nil && (st.GetEpoch() != g.Epoch || st.GetDetail() != restoreVoid):
		return voidRestore(g)
	}
	return nil
}
