package api

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/cluster/agent"
	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/trash"
	"quorate/resources"
	"quorate/resources/vm"
)

// Restore points and entries of the trash outlive their VMs, and another VM can take the name. So they belong to a user by the
// UUID of their VM.

// checkProtection is check for backups and the trash.
func (c *tagChecker) checkProtection(ctx context.Context, request any) error {
	switch r := request.(type) {
	case *apipb.BackupRunRequest:
		if r.All {
			return needsClusterRole("a backup of all VMs")
		}
		return c.checkEach(ctx, r.Machines)
	case *apipb.BackupCancelRequest:
		return c.checkBackupCancel(ctx, r)
	case *apipb.BackupShowRequest:
		return c.checkPoint(ctx, r.Point)
	case *apipb.BackupVerifyRequest:
		return c.checkPoint(ctx, r.Point)
	case *apipb.BackupRemoveRequest:
		if strings.TrimSpace(r.Point.GetPoint()) == "" { // the handler asks for one
			return c.checkHighlyAvailable(ctx, r.Point.GetMachine())
		}
		return c.checkPoint(ctx, r.Point)
	case *apipb.BackupRestoreRequest:
		if err := c.checkPoint(ctx, r.Point); err != nil || r.NewName == "" {
			return err
		} else if r.Disk != "" {
			return c.checkHighlyAvailable(ctx, r.NewName)
		}
		return c.checkFreeName(ctx, r.NewName)
	case *apipb.BackupAttachRequest:
		if err := c.checkPoint(ctx, r.Point); err != nil || r.Machine == "" {
			return err
		}
		return c.checkHighlyAvailable(ctx, r.Machine)
	case *apipb.TrashRestoreRequest:
		return c.checkTrashRestore(ctx, r)
	}
	return needsClusterRole("this call")
}

func (c *tagChecker) checkBackupCancel(ctx context.Context, r *apipb.BackupCancelRequest) error {
	if r.All {
		return needsClusterRole("cancelling all backups")
	}
	if r.Job == 0 {
		return c.checkHighlyAvailable(ctx, r.Machine)
	}
	view, name := currentView(c.m, c.caller), ""
	c.m.DB.View(func(s *pb.State) {
		for _, j := range answer.BackupJobs(s, time.Now()) {
			if j.Id == r.Job && view.Shows(j) {
				name = j.Machine
			}
		}
	})
	if name == "" {
		return refuseByTag(connect.CodeNotFound, "there is no backup job %d: see `clusterctl backup jobs`", r.Job)
	}
	return c.checkEach(ctx, []string{name, cmp.Or(r.Machine, name)})
}

// uuidOf returns the UUID of a highly available VM, or "" if its settings cannot be read.
func (c *tagChecker) uuidOf(ctx context.Context, name string) string {
	reading, cancel := context.WithTimeout(ctx, agent.SettingsRead)
	defer cancel()
	folder := c.m.HomeOf(name)
	settings, _ := agent.Awaited(reading, func() (vm.Settings, error) { return vm.Load(folder) })
	return settings.UUID
}

// checkPoint also writes the restore point that it has checked into the request, so that the handler finds no other.
func (c *tagChecker) checkPoint(ctx context.Context, choice *apipb.BackupChoice) error {
	name := choice.GetMachine()
	if err := c.checkHighlyAvailable(ctx, name); err != nil {
		return err
	}
	res, err := c.h.BackupShow(ctx, connect.NewRequest(&apipb.BackupShowRequest{Point: choice}))
	if err != nil && connect.CodeOf(err) != connect.CodeNotFound {
		return err
	}
	if err != nil || res.Msg.Uuid == "" || res.Msg.Uuid != c.uuidOf(ctx, name) {
		return refuseByTag(connect.CodeNotFound, "%s has no restore point %q: see `clusterctl backup list`", name, cmp.Or(choice.Point, "latest"))
	}
	choice.Point, choice.Target = res.Msg.Id, res.Msg.Target
	return nil
}

// trashTags returns the tags that decide who has an entry: those of the VM to which it belongs, and those in the entry itself if it
// is a whole VM.
func (c *tagChecker) trashTags(ctx context.Context, e *apipb.TrashEntry, vms []vm.Place) (each [][]string) {
	for _, p := range vms {
		if e.Uuid != "" && strings.EqualFold(p.UUID, e.Uuid) {
			each = append(each, p.Tags)
		}
	}
	if e.Kind == trash.Deleted || e.Kind == trash.Replaced {
		reading, cancel := context.WithTimeout(ctx, agent.SettingsRead)
		defer cancel()
		content := c.m.Bin(e.Volume).Content(e.Id)
		settings, _ := agent.Awaited(reading, func() (vm.Settings, error) {
			settings, _, err := vm.Revival{From: content, Name: e.Machine, Folder: c.m.Folder(e.Volume, e.Machine)}.Settings()
			return settings, err
		})
		each = append(each, settings.Tags)
	}
	return each
}

// ownTrash returns the entries that the caller may see.
func (c *tagChecker) ownTrash(ctx context.Context, entries []*apipb.TrashEntry, vms []vm.Place) []*apipb.TrashEntry {
	return slices.DeleteFunc(entries, func(e *apipb.TrashEntry) bool {
		return c.checkRole(e.Machine, c.trashTags(ctx, e, vms), access.Reader) != nil
	})
}

// checkTrashRestore also writes the entry that it has checked into the request, so that the handler finds no other.
func (c *tagChecker) checkTrashRestore(ctx context.Context, r *apipb.TrashRestoreRequest) error {
	list, err := c.h.TrashList(ctx, connect.NewRequest(&apipb.TrashListRequest{Volume: r.Volume}))
	if err != nil {
		return err
	}
	named, vms := strings.TrimSpace(r.Entry), c.m.PlacesOnVolumes()
	meant := c.ownTrash(ctx, slices.DeleteFunc(list.Msg.Entries, func(e *apipb.TrashEntry) bool {
		return !strings.EqualFold(e.Id, named) && !resources.SameLabel(e.Machine, named)
	}), vms)
	switch len(meant) {
	case 0:
		return refuseByTag(connect.CodeNotFound, "the trash has no entry %q: see `clusterctl trash list`", named)
	case 1:
	default:
		return refuseByTag(connect.CodeInvalidArgument,
			"the trash has several entries for %q: name one by its ID, from `clusterctl trash list`", named)
	}
	e := meant[0]
	r.Entry, r.Volume = e.Id, e.Volume
	if err := c.checkRole(e.Machine, c.trashTags(ctx, e, vms), c.needed); err != nil || e.Kind != trash.Deleted && e.Kind != trash.Replaced {
		return err
	}
	return c.checkFreeName(ctx, cmp.Or(r.NewName, e.Machine))
}

// filterStored removes the restore points and the entries of the trash of other VMs from a response.
func (c *tagChecker) filterStored(ctx context.Context, response any) {
	switch res := response.(type) {
	case *apipb.TrashListResponse:
		res.Entries = c.ownTrash(ctx, res.Entries, c.m.PlacesOnVolumes())
	case *apipb.BackupListResponse:
		view, uuids := currentView(c.m, c.caller), map[string]string{}
		res.Points = slices.DeleteFunc(res.Points, func(p *apipb.BackupPointInfo) bool {
			if _, read := uuids[p.Machine]; !read && view.Sees(p.Machine) {
				uuids[p.Machine] = c.uuidOf(ctx, p.Machine)
			}
			return p.Uuid == "" || p.Uuid != uuids[p.Machine]
		})
		if len(res.Faults) > 0 { // they may name deleted VMs
			res.Faults = []string{"not all restore points can be read: an administrator of the cluster sees the details"}
		}
	}
}
