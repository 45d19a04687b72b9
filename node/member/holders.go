package member

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/files/trash"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/node/agent"
	"quorate/resources/vm"
)

// Restore points and entries of the trash name their VM by its UUID, but a copy of the VM can have the same one. So they also record
// the VM's tenure (see cluster.TenureOf), which no copy has. They belong to the VM of that tenure, whatever its tags were then.

// Holder is a VM with a certain UUID, on a volume or deleted.
type Holder struct {
	Name string
	Tags []string
	// Tenure is 0 if the VM is not highly available, or was not when it was deleted.
	Tenure int64
	// Folder is the directory of a VM that exists. Deleted is the entry of one that is in the trash.
	Folder  string
	Deleted *Trashed
}

// Holders has the VMs by UUID.
type Holders map[string][]Holder

// Of returns the VMs with a UUID.
func (h Holders) Of(uuid string) []Holder { return slices.Clone(h[strings.ToLower(uuid)]) }

func (h Holders) add(uuid string, holder Holder) {
	if key := strings.ToLower(uuid); key != "" {
		h[key] = append(h[key], holder)
	}
}

// Holders reads the settings of all VMs on the volumes and in the trash.
func (m *Member) Holders(ctx context.Context) Holders {
	all, places := Holders{}, m.Agent.Inventory().Places
	m.DB.View(func(s *pb.State) {
		for _, p := range places {
			holder := Holder{Name: p.Name, Tags: p.Tags, Folder: p.Folder}
			if g := s.Groups[p.Name]; g != nil && g.Volume == filepath.Base(filepath.Dir(p.Folder)) {
				holder.Tenure = cluster.TenureOf(g)
			}
			all.add(p.UUID, holder)
		}
	})
	entries, _, _ := m.ListTrash(ctx, "") // it fails only for a named volume
	for _, e := range entries {
		if e.Kind == trash.Deleted {
			all.add(e.UUID, Holder{Name: e.Machine, Tags: m.TagsIn(ctx, e), Tenure: tenureOfDeleted(e.Entry), Deleted: &e})
		}
	}
	return all
}

func tenureOfDeleted(e trash.Entry) int64 {
	if e.Tenure == 0 && e.Group != nil { // an earlier version made the entry
		return cluster.UnknownTenure
	}
	return e.Tenure
}

// TagsIn returns the tags that a VM had when an entry of the trash was made, or nil if they are unknown.
func (m *Member) TagsIn(ctx context.Context, e Trashed) []string {
	if e.Kind != trash.Deleted && e.Kind != trash.Replaced {
		return e.Tags
	}
	ctx, cancel := context.WithTimeout(ctx, agent.SettingsRead)
	defer cancel()
	revival := vm.Revival{From: m.Agent.Bin(e.Volume).Content(e.ID), Name: e.Machine, Folder: m.Agent.Folder(e.Volume, e.Machine)}
	settings, _ := agent.Awaited(ctx, func() (vm.Settings, error) {
		settings, _, err := revival.Settings()
		return settings, err
	})
	return settings.Tags
}

// SettingsIn reads the settings of the VM in a directory, and does not wait for a volume that hangs.
func (m *Member) SettingsIn(ctx context.Context, folder string) (vm.Settings, error) {
	ctx, cancel := context.WithTimeout(ctx, agent.SettingsRead)
	defer cancel()
	return agent.Awaited(ctx, func() (vm.Settings, error) { return vm.Load(folder) })
}

// Made reports whether something was certainly stored by this VM. tenure is what was recorded with it, or 0. name and at are the
// name of the VM and the time then.
func (h Holder) Made(tenure int64, name string, at time.Time) bool {
	switch {
	case h.Tenure == 0, h.Deleted != nil && at.After(h.Deleted.Time):
		return false
	case tenure > cluster.UnknownTenure:
		return tenure == h.Tenure
	case tenure == cluster.UnknownTenure:
		return h.Tenure == tenure && name == h.Name
	}
	return at.UnixMilli() >= h.Tenure && name == h.Name
}

// MakersOf returns the VMs that have certainly made an entry of the trash. There are several only if their tenures are unknown.
func (h Holders) MakersOf(e Trashed) []Holder {
	return slices.DeleteFunc(h.Of(e.UUID), func(holder Holder) bool {
		name := e.Machine
		if e.Kind == trash.Reverted && holder.Tenure > cluster.UnknownTenure { // only a highly available VM reverts, so the time decides
			name = holder.Name
		}
		return !holder.Made(e.Tenure, name, e.Time)
	})
}

// ConfirmedTags returns the earlier tags of a VM without those that would bring back a right. A tag that gives somebody a role is kept
// only if there are holders, and all of them have it. The warning names the tags that were left out.
func (m *Member) ConfirmedTags(name string, earlier []string, holders []Holder) (tags []string, warning message.Text) {
	var dropped []string
	m.DB.View(func(s *pb.State) {
		for _, tag := range earlier {
			lacks := func(h Holder) bool { return !cluster.HasTag(h.Tags, []string{tag}) }
			if givesRole(s, tag) && (len(holders) == 0 || slices.ContainsFunc(holders, lacks)) {
				dropped = append(dropped, tag)
			} else {
				tags = append(tags, tag)
			}
		}
	})
	if len(dropped) > 0 {
		warning = catalog.TagsDropped.With(name, message.ListOf(dropped, ", "))
	}
	return tags, warning
}

// givesRole reports whether a user or a group of a directory has a role for a tag.
func givesRole(s *pb.State, tag string) bool {
	var grants []*pb.Grant
	for _, a := range s.Accounts {
		grants = append(grants, a.Grants...)
	}
	for _, a := range s.GetCluster().GetTrust().GetAdministrators() {
		if a.RevokedMs == 0 {
			grants = append(grants, a.Grants...)
		}
	}
	for _, directory := range s.UserDirectories {
		for _, group := range directory.Groups {
			grants = append(grants, group.Grants...)
		}
	}
	return slices.ContainsFunc(grants, func(g *pb.Grant) bool { return cluster.HasTag([]string{g.Tag}, []string{tag}) })
}

// tenureOf returns the tenure of a VM, or 0 if it is not highly available.
func (m *Member) tenureOf(name string) (tenure int64) {
	m.DB.View(func(s *pb.State) { tenure = cluster.TenureOf(s.Groups[name]) })
	return tenure
}
