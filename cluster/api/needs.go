package api

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/agent"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/internal/depend"
	"quorate/cluster/member"
	"quorate/cluster/replica"
	"quorate/disk/iscsi"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
)

// NeedsShow implements the service.
func (s removalService) NeedsShow(
	ctx context.Context, r *connect.Request[apipb.NeedsShowRequest],
) (*connect.Response[apipb.NeedsShowResponse], error) {
	return byMember(s.h, func(m *member.Member) (*apipb.NeedsShowResponse, error) {
		var all []depend.Need
		kind := depend.Kind(strings.ToLower(strings.TrimSpace(r.Msg.Kind)))
		var names []string
		listed := false
		m.DB.View(func(s *pb.State) {
			all = depend.All(s)
			names, listed = depend.Names(s, kind)
		})
		if !listed {
			return nil, rpcerr.Invalid(catalog.ObjectKindUnknown.Err(r.Msg.Kind))
		}
		res := &apipb.NeedsShowResponse{}
		if kind == depend.Volume || kind == depend.VM || kind == depend.Network {
			stored := readStoredNeeds(ctx, m)
			all = slices.Concat(all, stored.contents, stored.others)
			res.Unreadable = stored.unreadable
			if kind == depend.VM {
				names = append(names, stored.machines...)
			}
		}
		object, err := objectNamed(kind, names, r.Msg.Name)
		if err != nil {
			return nil, err
		}
		res.Object = &apipb.ObjectInfo{Kind: string(kind), Name: object.Name}
		res.NeededBy = objectInfos(depend.UsersOf(all, object))
		used := depend.UsedBy(all, object)
		if kind == depend.VM {
			used = append(used, depend.UsedBy(all, depend.Object{Kind: depend.Template, Name: object.Name})...)
		}
		res.Needs = objectInfos(used)
		return res, nil
	})
}

// objectNamed returns the object that a user means, among the names of its kind.
func objectNamed(kind depend.Kind, names []string, typed string) (depend.Object, error) {
	name := strings.TrimSpace(typed)
	if portal, err := iscsi.ReadPortal(name); kind == depend.Portal && err == nil {
		name = portal
	}
	i := slices.Index(names, name)
	if i < 0 {
		i = slices.IndexFunc(names, func(have string) bool { return strings.EqualFold(have, name) })
	}
	if i < 0 {
		return depend.Object{}, rpcerr.NotFound(catalog.NoSuchObject.Err(string(kind), typed))
	}
	return depend.Object{Kind: kind, Name: names[i]}, nil
}

func objectInfos(objects []depend.Object) (infos []*apipb.ObjectInfo) {
	for _, o := range objects {
		infos = append(infos, &apipb.ObjectInfo{Kind: string(o.Kind), Name: o.Name})
	}
	return infos
}

// storedNeeds are the needs that only the volumes record.
type storedNeeds struct {
	// contents are those of VMs, templates and the trash for the volume that has their directory. others are those for networks, and
	// for files on other volumes.
	contents, others []depend.Need
	// machines are the names of the VMs and templates, and unreadable those of the volumes that this node cannot read now.
	machines, unreadable []string
}

func readStoredNeeds(ctx context.Context, m *member.Member) (n storedNeeds) {
	volume := func(name string) depend.Object { return depend.Object{Kind: depend.Volume, Name: name} }
	users, homes := map[string]depend.Object{}, map[string][]string{}
	for _, p := range m.PlacesOnVolumes() {
		user, home := depend.Object{Kind: depend.VM, Name: p.Name}, filepath.Base(filepath.Dir(p.Folder))
		if p.Template {
			user.Kind = depend.Template
		}
		users[p.Name] = user
		homes[p.Name] = append(homes[p.Name], home)
		n.machines = append(n.machines, p.Name)
		n.contents = append(n.contents, depend.Need{User: user, Used: volume(home)})
		for _, card := range p.Networks {
			n.others = append(n.others, depend.Need{User: user, Used: depend.Object{Kind: depend.Network, Name: card.Name}})
		}
	}
	var byFile map[string][]string
	byFile, n.unreadable = m.MediaUsers()
	for path, names := range byFile {
		on := m.VolumeOf(path)
		for _, name := range names {
			if user, found := users[name]; found && on != "" && !slices.Contains(homes[name], on) {
				n.others = append(n.others, depend.Need{User: user, Used: volume(on)})
			}
		}
	}
	var volumes []string
	m.DB.View(func(s *pb.State) { volumes, _ = depend.Names(s, depend.Volume) })
	ctx, cancel := context.WithTimeout(ctx, agent.SettingsRead)
	defer cancel()
	for _, name := range volumes {
		if slices.Contains(n.unreadable, name) {
			continue
		}
		entries, err := agent.Awaited(ctx, m.Bin(name).List)
		if err != nil {
			n.unreadable = append(n.unreadable, name)
		}
		for _, e := range entries {
			n.contents = append(n.contents, depend.Need{User: depend.Object{Kind: depend.Trash, Name: e.Machine}, Used: volume(name)})
		}
	}
	return n
}

// checkVolumeRemoval refuses a volume that something elsewhere needs, and returns what leaves the cluster with it. A volume that
// cannot be read holds nothing up.
func checkVolumeRemoval(ctx context.Context, m *member.Member, remove *pb.Command) (contents []depend.Object, err error) {
	volume := depend.Object{Kind: depend.Volume, Name: remove.GetVolumeRemove().Name}
	if err := m.Barrier(ctx); err != nil {
		return nil, err
	}
	s := m.DB.Clone()
	if tried := cluster.Try(s, remove); tried.Code != pb.Code_CODE_OK {
		return nil, &replica.RefusedError{Result: tried}
	}
	users := depend.UsersOf(depend.All(s), volume)
	stored := readStoredNeeds(ctx, m)
	if !slices.Contains(stored.unreadable, volume.Name) {
		users = append(users, depend.UsersOf(stored.others, volume)...)
	}
	return depend.UsersOf(stored.contents, volume), refuseNeeded(volume, users)
}

// noteContentsGone records the VMs and templates that have left the cluster with a volume.
func noteContentsGone(ctx context.Context, m *member.Member, volume string, contents []depend.Object) {
	const maxNamed = 20
	var names []string
	for _, o := range contents {
		if o.Kind != depend.Trash {
			names = append(names, o.Name)
		}
	}
	if len(names) > 0 {
		first := names[:min(len(names), maxNamed)]
		m.NoteAs(ctx, volume, catalog.VolumeRemovedWithVMs.With(len(names), volume, message.ListOf(first, ", ")))
	}
}
