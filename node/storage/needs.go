package storage

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/depend"
	"quorate/host/disk/iscsi"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/localdb"
	"quorate/node/member"
	"quorate/resources/vm"
)

// NeedsShow implements the service.
func (h *Handlers) NeedsShow(
	ctx context.Context, r *connect.Request[apipb.NeedsShowRequest],
) (*connect.Response[apipb.NeedsShowResponse], error) {
	return h.member.Respond(func(m *member.Member) (*apipb.NeedsShowResponse, error) {
		s := m.DB.Clone()
		all, kind := depend.All(s), depend.Kind(strings.ToLower(strings.TrimSpace(r.Msg.Kind)))
		res := &apipb.NeedsShowResponse{}
		var stored StoredNeeds
		if slices.Contains([]depend.Kind{depend.Volume, depend.VM, depend.Network, depend.Image}, kind) {
			stored = ReadStoredNeeds(ctx, m)
			all = slices.Concat(all, stored.contents, stored.Others)
			res.Unreadable = stored.unreadable
		}
		object, err := findObject(m, s, kind, r.Msg, stored.machines)
		if err != nil {
			return nil, err
		}
		if kind == depend.Image && m.VolumeOf(object.Name) != "" {
			all = append(all, depend.Need{User: object, Used: depend.Object{Kind: depend.Volume, Name: m.VolumeOf(object.Name)}})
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

// findObject returns the object that a request names. stored are the names of the VMs and templates on the volumes.
func findObject(m *member.Member, s *pb.State, kind depend.Kind, r *apipb.NeedsShowRequest, stored []string) (depend.Object, error) {
	typed := strings.TrimSpace(r.Name)
	names, listed := depend.Names(s, kind)
	switch {
	case kind == depend.Image:
		place, one, err := m.Agent.MediumNamed(typed, "")
		if err != nil && filepath.IsAbs(typed) { // a VM may use a file outside the library
			return depend.Object{Kind: kind, Name: filepath.Clean(typed)}, nil
		}
		return depend.Object{Kind: kind, Name: filepath.Join(place.Folder, one.Name)}, err
	case kind == depend.Point:
		parts := strings.Split(typed, "/")
		if len(parts) != 3 {
			return depend.Object{}, rpcerr.Invalid(catalog.PointNameInvalid.Err(r.Name))
		}
		stores := slices.AppendSeq(slices.Collect(maps.Keys(s.BackupTargets)), maps.Keys(s.Peers))
		store, err := objectNamed(depend.Target, stores, parts[0])
		return depend.PointNamed(store.Name, parts[1], parts[2]), err
	case !listed:
		return depend.Object{}, rpcerr.Invalid(catalog.ObjectKindUnknown.Err(r.Kind))
	case kind == depend.VM:
		names = append(names, stored...)
	}
	return objectNamed(kind, names, r.Name)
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

// StoredNeeds are the needs that only the volumes record.
type StoredNeeds struct {
	// contents are those of VMs, templates and the trash for the volume that has their directory. Others are those for networks, for
	// files outside the directory, and for the volumes of these.
	contents, Others []depend.Need
	// machines are the names of the VMs and templates, and unreadable those of the volumes that this node cannot read now.
	machines, unreadable []string
}

// ReadStoredNeeds reads all volumes at once, so that those that hang delay it by one timeout.
func ReadStoredNeeds(ctx context.Context, m *member.Member) (all StoredNeeds) {
	var volumes []string
	states := map[string]string{}
	m.Agent.ViewAfterHandovers(func(s *pb.State) {
		volumes, _ = depend.Names(s, depend.Volume)
		for name, v := range s.Volumes {
			states[name] = v.Status[m.ID.NodeID].GetState()
		}
	})
	ctx, cancel := context.WithTimeout(ctx, storedNeedsTimeout)
	defer cancel()
	each := make([]StoredNeeds, len(volumes))
	var readers sync.WaitGroup
	for i, name := range volumes {
		each[i].unreadable = []string{name}
		if states[name] != "direct" && states[name] != "redirected" {
			continue
		}
		readers.Go(func() {
			if n, err := agent.Awaited(ctx, func() (StoredNeeds, error) { return readNeedsOn(m, name) }); err == nil {
				each[i] = n
			}
		})
	}
	readers.Wait()
	for _, n := range each {
		all.contents, all.Others = append(all.contents, n.contents...), append(all.Others, n.Others...)
		all.machines, all.unreadable = append(all.machines, n.machines...), append(all.unreadable, n.unreadable...)
	}
	return all
}

// storedNeedsTimeout is how long a busy volume may take to be read. One that hangs is given up after agent.ReadTimeout.
const storedNeedsTimeout = 2 * time.Minute

func readNeedsOn(m *member.Member, volume string) (n StoredNeeds, err error) {
	places, err := m.Agent.PlacesOn(volume)
	if err != nil {
		return n, err
	}
	home := depend.Object{Kind: depend.Volume, Name: volume}
	for _, p := range places {
		user := depend.Object{Kind: depend.VM, Name: p.Name}
		if p.Template {
			user.Kind = depend.Template
		}
		n.machines = append(n.machines, p.Name)
		n.contents = append(n.contents, depend.Need{User: user, Used: home})
		for _, used := range referencesOf(p, m.VolumeOf) {
			if used != home {
				n.Others = append(n.Others, depend.Need{User: user, Used: used})
			}
		}
	}
	entries, _ := m.Agent.Bin(volume).List() // nothing can be restored from a trash that is unreadable
	for _, e := range entries {
		n.contents = append(n.contents, depend.Need{User: depend.Object{Kind: depend.Trash, Name: e.Machine}, Used: home})
	}
	return n, nil
}

// referencesOf returns what a VM's settings and the headers of its disks name. volumeOf returns the volume of a path, or "".
func referencesOf(p vm.Place, volumeOf func(string) string) (used []depend.Object) {
	for _, network := range agent.NetworksOf(p.Settings) {
		used = append(used, depend.Object{Kind: depend.Network, Name: network})
	}
	for _, path := range append(p.Files(), p.Bases()...) {
		if !agent.IsBelow(p.Folder, path) && !vm.IsAnnexed(p.Folder, path) {
			used = append(used, depend.Object{Kind: depend.Image, Name: path})
		}
		if volume := volumeOf(path); volume != "" {
			used = append(used, depend.Object{Kind: depend.Volume, Name: volume})
		}
	}
	return used
}

// CheckImageRemoval refuses an image that a VM needs, or that one on an unreadable volume may need.
func CheckImageRemoval(ctx context.Context, m *member.Member, path string) error {
	importing := ""
	m.DB.View(func(s *pb.State) { importing = cluster.ImportingFrom(s, path) })
	if importing != "" {
		return rpcerr.Refused(catalog.ImageBeingCopied.Err(importing, path))
	}
	image, stored := depend.Object{Kind: depend.Image, Name: path}, ReadStoredNeeds(ctx, m)
	if err := RefuseNeeded(image, depend.UsersOf(stored.Others, image)); err != nil {
		return err
	}
	// Unused also refuses if the settings or disks of a VM could not be read.
	if err := m.Agent.Unused(path); len(stored.unreadable) == 0 || catalog.ImageMaybeInUseOnNode.Is(rpcerr.TextOf(err)) {
		return err
	}
	return rpcerr.Refused(catalog.ImageMaybeInUse.Err(message.ListOf(stored.unreadable, ", "), path))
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
		return nil, &localdb.RefusedError{Result: tried}
	}
	users := depend.UsersOf(depend.All(s), volume)
	stored := ReadStoredNeeds(ctx, m)
	if !slices.Contains(stored.unreadable, volume.Name) {
		users = append(users, depend.UsersOf(stored.Others, volume)...)
	}
	return depend.UsersOf(stored.contents, volume), RefuseNeeded(volume, users)
}

// noteContentsGone records the VMs and templates that have left the cluster with a volume.
func noteContentsGone(ctx context.Context, m *member.Member, volume string, contents []depend.Object) {
	var names []string
	for _, o := range contents {
		if o.Kind != depend.Trash {
			names = append(names, o.Name)
		}
	}
	if len(names) > 0 {
		first := names[:min(len(names), member.MaxNamedInEvent)]
		m.NoteAs(ctx, volume, catalog.VolumeRemovedWithVMs.With(len(names), volume, message.ListOf(first, ", ")))
	}
}
