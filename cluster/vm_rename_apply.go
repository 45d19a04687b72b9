package cluster

import (
	"cmp"
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// groupRename renames a VM and updates all references to it. Historical records keep the old name.
func (d *Database) groupRename(c *pb.Command, k *pb.GroupRename) *pb.Result {
	g := d.s.Groups[k.Name]
	switch {
	case g == nil:
		return notFound(catalog.VMUnknown.With(k.Name))
	case g.Type != TypeVM:
		return refuse(pb.Code_CODE_REFUSED, catalog.RenameNeedsVM.With(g.Name))
	case !isStopped(g) || g.Status.GetState() != pb.GroupState_GROUP_STATE_OFFLINE:
		return refuse(pb.Code_CODE_REFUSED, catalog.StopVMFirst.With(g.Name))
	case g.Saved != nil:
		return refuse(pb.Code_CODE_REFUSED, catalog.RenameOfSavedVM.With(g.Name))
	}
	if res := cmp.Or(d.admitAtOnce(c, g.Name, opRename), d.admitAtOnce(c, k.NewName, opCreate)); res != nil {
		return res
	}
	if res := cmp.Or(refuseReplicated(d.s, g.Name, false), refuseReplicated(d.s, k.NewName, false)); res != nil {
		return res
	}
	if err := CheckNewLabel(d.s, catalog.NounVMOrGroup.With(), k.NewName, others(d.s.Groups, g.Name)); err != nil {
		return refuse(pb.Code_CODE_INVALID, message.OfError(err))
	}
	d.renameInBackups(c, g, k.NewName)
	delete(d.s.Groups, g.Name)
	g.Name, g.Folder = k.NewName, k.NewName
	d.s.Groups[g.Name] = g
	for _, other := range d.s.Groups {
		replace(other.GetPolicy().GetAfter(), k.Name, k.NewName)
	}
	for _, a := range d.s.Affinities {
		replace(a.Groups, k.Name, k.NewName)
		slices.Sort(a.Groups)
	}
	for _, n := range d.s.Nodes {
		replace(n.GetDrain().GetHeld(), k.Name, k.NewName)
		replace(n.GetReturning().GetGroups(), k.Name, k.NewName)
		if back, is := n.GetReturning().GetSetbacks()[k.Name]; is {
			delete(n.Returning.Setbacks, k.Name)
			n.Returning.Setbacks[k.NewName] = back
		}
	}
	d.renameInLists(k.Name, k.NewName)
	d.event(c, g.Name, catalog.GroupRenamed.With(k.Name, k.NewName))
	return ok()
}

func replace(names []string, old, with string) {
	if i := slices.Index(names, old); i >= 0 {
		names[i] = with
	}
}

// KeepsName returns why a VM cannot be renamed or removed from the cluster now, or nil. Call it before
// changing the VM's directory.
func KeepsName(s *pb.State, name string) error {
	if res := refuseReplicated(s, name, false); res != nil {
		return res.CodedMessage.Text(res.Message).Err()
	}
	if g := s.Groups[name]; g != nil && checkpointsBusy(g) {
		return CheckOperation(s, name, opRename)
	}
	return nil
}

// CheckRemovable returns an error if a VM cannot leave the cluster because it is replicated.
func CheckRemovable(s *pb.State, name string) error {
	if res := refuseReplicated(s, name, true); res != nil && s.Groups[name] != nil {
		return res.CodedMessage.Text(res.Message).Err()
	}
	return nil
}
