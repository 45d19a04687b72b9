package cluster

import (
	"maps"
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// A VM's settings are a file that anyone with access to the volume can copy or edit, and its saved memory has
// settings of its own. So the owner claims the UUID and the MAC addresses in the database before it starts a
// process with them. At most one group holds each, and a running group never loses them to another.

func (d *Database) applyIdentity(c *pb.Command) *pb.Result {
	switch k := c.Kind.(type) {
	case *pb.Command_GroupIdentify:
		return d.groupIdentify(k.GroupIdentify)
	case *pb.Command_GroupFiles:
		return d.groupFiles(c, k.GroupFiles)
	case *pb.Command_GroupVolumes:
		return d.groupVolumes(k.GroupVolumes)
	}
	return nil
}

// sharedIdentity names the UUID or MAC address that two VM identities have in common, or returns an empty
// string.
func sharedIdentity(a, b *pb.MachineIdentity) message.Text {
	if a.GetUuid() != "" && a.GetUuid() == b.GetUuid() {
		return catalog.TheUUID.With(a.Uuid)
	}
	for _, mac := range a.GetMacs() {
		if slices.Contains(b.GetMacs(), mac) {
			return catalog.TheMACAddress.With(mac)
		}
	}
	return message.Text{}
}

// mayHaveProcess reports whether a VM has a process, or its owner is starting one.
func mayHaveProcess(g *pb.Group) bool {
	state := g.Status.GetState()
	return g.Migration != nil || state != pb.GroupState_GROUP_STATE_OFFLINE && state != pb.GroupState_GROUP_STATE_FAILED
}

// IdentityUser returns a VM other than name that runs with a part of an identity, and that part.
func IdentityUser(s *pb.State, name string, id *pb.MachineIdentity) (other string, shared message.Text) {
	for _, g := range s.Groups {
		if part := sharedIdentity(id, g.Identity); !part.IsZero() && g.Name != name && mayHaveProcess(g) && (other == "" || g.Name < other) {
			other, shared = g.Name, part
		}
	}
	return other, shared
}

// ownedMachine returns the VM that a report of its owner names.
func (d *Database) ownedMachine(name string, epoch uint64) (*pb.Group, *pb.Result) {
	switch g := d.s.Groups[name]; {
	case g == nil || g.Type != TypeVM:
		return nil, notFound(catalog.VMUnknown.With(name))
	case g.Epoch != epoch:
		return nil, stale(catalog.NamedGroup.With(name), g.Epoch, epoch)
	default:
		return g, nil
	}
}

func (d *Database) groupIdentify(k *pb.GroupIdentify) *pb.Result {
	g, res := d.ownedMachine(k.Name, k.Epoch)
	if res != nil {
		return res
	}
	if other, shared := IdentityUser(d.s, g.Name, k.Identity); other != "" {
		return refuse(pb.Code_CODE_REFUSED, catalog.IdentityRunning.With(g.Name, shared, other))
	}
	for other := range maps.Values(d.s.Groups) {
		if !sharedIdentity(k.Identity, other.Identity).IsZero() {
			other.Identity = nil
		}
	}
	g.Identity = k.Identity
	return ok()
}

// LostFiles returns the files that were deleted under a VM that still runs with them.
func LostFiles(g *pb.Group) []string {
	if !mayHaveProcess(g) {
		return nil
	}
	return g.LostFiles
}

func (d *Database) groupFiles(c *pb.Command, k *pb.GroupFiles) *pb.Result {
	g, res := d.ownedMachine(k.Name, k.Epoch)
	switch {
	case res != nil:
		return res
	case slices.Equal(g.LostFiles, k.Lost):
	case len(k.Lost) > 0:
		d.event(c, g.Name, catalog.MachineFilesLost.With(g.Name, message.ListOf(k.Lost, ", ")))
	case mayHaveProcess(g):
		d.event(c, g.Name, catalog.MachineFilesFound.With(g.Name))
	}
	g.LostFiles = k.Lost
	return ok()
}

// forgetName removes a group that leaves the cluster from all lists of names: a later group of that name
// must not be started or moved in its place.
func (d *Database) forgetName(name string) {
	if FormatOf(d.s) < TrashFormat {
		return
	}
	without := func(names []string) []string {
		return slices.DeleteFunc(names, func(n string) bool { return n == name })
	}
	for _, v := range d.s.Volumes {
		v.Held = without(v.Held)
	}
	for _, n := range d.s.Nodes {
		delete(n.UplinkSetbacks, name)
		if dr := n.Drain; dr != nil {
			dr.Held, dr.Away = without(dr.Held), without(dr.Away)
			delete(dr.Setbacks, name)
		}
		if r := n.Returning; r != nil {
			r.Groups = without(r.Groups)
			delete(r.Setbacks, name)
		}
	}
}

// renameInLists renames a VM in the lists that formats before TrashFormat left as they were.
func (d *Database) renameInLists(old, name string) {
	if FormatOf(d.s) < TrashFormat {
		return
	}
	for _, v := range d.s.Volumes {
		replace(v.Held, old, name)
	}
	for _, n := range d.s.Nodes {
		replace(n.GetDrain().GetAway(), old, name)
		if back, is := n.GetDrain().GetSetbacks()[old]; is {
			delete(n.Drain.Setbacks, old)
			n.Drain.Setbacks[name] = back
		}
		if back, is := n.UplinkSetbacks[old]; is {
			delete(n.UplinkSetbacks, old)
			n.UplinkSetbacks[name] = back
		}
	}
}
