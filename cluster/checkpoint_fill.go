package cluster

import (
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/depend"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// A VM can run before its disks are copied from a restore point or imported. It writes to the layer above a deleted checkpoint, whose
// own layer its owner fills meanwhile. The fill is stored with the checkpoints, so the VM's directory always says that its disks
// are incomplete. When all is copied, a step of the checkpoint work ends the fill, and the usual merge leaves plain disks.

// AddWithCheckpointsFormat is the format from which the command that adds a VM also adopts its checkpoints, and so its fill.
const AddWithCheckpointsFormat = 17

// FillDisks serves the incomplete disks of a VM to its process, and copies them. It lasts as long as FillsOn.
type FillDisks struct{ Group string }

// Lane implements Action.
func (a FillDisks) Lane() string { return "fill/" + a.Group }

func filling(g *pb.Group) bool { return g.GetCheckpoints().GetFill() != nil }

// FillsOn reports whether a node is to fill the disks of a VM.
func FillsOn(s *pb.State, g *pb.Group, node uint64) bool {
	return filling(g) && g.Owner == node && s.Nodes[node].GetState() == pb.NodeState_NODE_STATE_UP && ClosedVolume(s, g) == ""
}

// fillActions does not depend on what else happens to the VM: a start or a stop needs the disks too.
func fillActions(s *pb.State, l Local, g *pb.Group) []Action {
	if FillsOn(s, g, l.Node) && l.Lease && volumesUsable(l, g) {
		return []Action{FillDisks{Group: g.Name}}
	}
	return nil
}

// FillingFrom returns a VM that still needs a restore point, or an empty string. Empty fields of source match any.
func FillingFrom(s *pb.State, source *pb.FillSource) string {
	var needing []string
	for name, g := range s.Groups {
		from := g.GetCheckpoints().GetFill().GetSource()
		if from != nil && from.Target == source.Target && from.Peer == source.Peer &&
			(source.Directory == "" || from.Directory == source.Directory) && (source.Point == "" || from.Point == source.Point) {
			needing = append(needing, name)
		}
	}
	if len(needing) == 0 {
		return ""
	}
	return slices.Min(needing)
}

// CheckUnused returns an error if a VM still needs a restore point.
func CheckUnused(s *pb.State, source *pb.FillSource) error {
	if name := FillingFrom(s, source); name != "" {
		return catalog.SourceStillNeeded.Err(name)
	}
	return nil
}

// ImportingFrom returns a VM that still needs the imported file with this path, or an empty string.
func ImportingFrom(s *pb.State, path string) string {
	if users := depend.UsersOf(depend.All(s), depend.Object{Kind: depend.Image, Name: path}); len(users) > 0 {
		return users[0].Name
	}
	return ""
}

// fillDetail follows "the copy of the disks of web".
func fillDetail(from *pb.FillSource) message.Text {
	if from.GetImport() != nil {
		return catalog.FromImportedFiles.With()
	}
	return catalog.FromRestorePoint.With(from.GetPoint())
}

// fillTrouble returns why the disks of a VM cannot be read completely now, or an empty string.
func fillTrouble(g *pb.Group) message.Text {
	if fault := g.GetCheckpoints().GetFillProgress().GetCodedFault().Text(g.GetCheckpoints().GetFillProgress().GetFault()); !fault.IsZero() {
		return catalog.DisksNotCopiedYet.With(fault)
	}
	return message.Text{}
}

func (d *Database) fillReport(c *pb.Command, k *pb.FillReport) *pb.Result {
	g, res := d.machineFor(k.Group)
	switch {
	case res != nil:
		return res
	case g.Epoch != k.Epoch:
		return stale(catalog.NamedGroup.With(g.Name), g.Epoch, k.Epoch)
	case !filling(g) || g.Checkpoints.Fill.Id != k.Fill || k.Progress == nil:
		return refuse(pb.Code_CODE_STALE, catalog.CopyHasEnded.With(g.Name))
	}
	before := g.Checkpoints.FillProgress
	if before.GetComplete() || k.Progress.Position < before.GetPosition() { // a late report
		return ok()
	}
	if k.Progress.Fault != "" && before.GetFault() == "" {
		d.event(c, g.Name, catalog.DiskCopyFailed.With(g.Name, k.Progress.CodedFault.Text(k.Progress.Fault)))
	}
	g.Checkpoints.FillProgress = k.Progress
	for _, t := range d.s.Tasks[g.Name].GetList() {
		if t.Operation == opFill {
			t.Done, t.Total = k.Progress.Done, k.Progress.Total
		}
	}
	return ok()
}

// filled ends a fill. The VM's process, if it has one, already reads the files of its disks.
func (d *Database) filled(c *pb.Command, g *pb.Group, id uint64) *pb.Result {
	cp := g.Checkpoints
	if !filling(g) || cp.Fill.Id != id || !cp.FillProgress.GetComplete() {
		return refuse(pb.Code_CODE_STALE, catalog.DisksNotCopied.With(g.Name))
	}
	if cp.Fill.Source.GetImport() != nil {
		d.event(c, g.Name, catalog.DiskCopyDoneImport.With(g.Name))
	} else {
		d.event(c, g.Name, catalog.DiskCopyDoneRestore.With(g.Name))
	}
	cp.Fill, cp.FillProgress = nil, nil
	return ok()
}
