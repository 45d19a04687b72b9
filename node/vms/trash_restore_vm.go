package vms

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/names"
	"quorate/host/files/trash"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
	"quorate/node/member"
	"quorate/node/provision"
	"quorate/node/provision/provisioner"
	"quorate/node/provision/quota"
	"quorate/resources/vm"
)

// machine moves a VM's directory out of the trash, and makes the VM highly available if it was before.
func (t trashRestore) machine(ctx context.Context) error {
	name := cmp.Or(names.Clean(t.req.NewName), t.entry.Machine)
	present, exists := t.owner()
	if exists && t.req.NewName == "" && (t.entry.Kind == trash.Replaced || t.req.Replace) {
		name = present.Name // the VM may have been renamed since
	}
	if err := cmp.Or(vm.CheckName(name), vm.CheckName(t.entry.Machine)); err != nil {
		return connect.NewError(connect.CodeInvalidArgument, err)
	}
	t.out.Name = t.m.MachineNamed(ctx, names.Among(slices.Collect(maps.Keys(t.m.DB.Clone().Groups)), 0, name))
	if err := t.m.Agent.Claims.Refusal(ctx, pb.Operation_OPERATION_RESTORE, t.out.Name); err != nil {
		return err
	}
	node := &provisioner.Node{Member: t.m, Place: t.req.Place}
	request := t.request()
	source := &revival{trashRestore: t}
	// Check before the claim too, because the claim interrupts a backup.
	if err := provision.Check(ctx, node, request, source); err != nil {
		return err
	}
	settings, _, _ := source.Settings() // a VM with invalid settings cannot start
	tags, _ := t.currentTags(ctx, source.Revival, settings.Tags)
	size, err := quota.SizeIn(ctx, source.From, settings)
	if err != nil {
		return err
	}
	demand := quota.Demand{Machine: t.out.Name, Tags: tags, Size: size}
	if err := quota.Admit(ctx, demand); err != nil || t.req.Check {
		return err
	}
	joins := request.HighlyAvailable && !t.m.Agent.Known(t.out.Name)
	result, err := provision.Run(ctx, node, request, source)
	if err != nil {
		return err
	}
	t.report(source.Revival, result)
	if joins && result.NotAdded == nil {
		t.restorePolicy(context.WithoutCancel(ctx))
	}
	return nil
}

// request returns the wish for the VM. What a restore has replaced takes the place of its successor without --replace.
func (t trashRestore) request() provision.Request {
	name, volume := t.out.Name, t.entry.Volume
	present, _ := vm.Load(t.m.Agent.Folder(volume, name))
	same := present.UUID != "" && strings.EqualFold(present.UUID, t.entry.UUID)
	r := provision.Request{
		Task: t.task(pb.Operation_OPERATION_RESTORE), Name: name, Volume: volume, HighlyAvailable: t.entry.Group != nil,
		Replace: t.req.Replace || same && t.entry.Kind == trash.Replaced && t.req.NewName == "",
		IfTaken: catalog.AsOrReplaceAdvice.With(),
	}
	_, absent := os.Lstat(t.m.Agent.Folder(volume, name))
	elsewhere, _ := t.m.Find(name, "")
	overlays, _ := vm.OverlaysIn(t.content())
	t.m.DB.View(func(s *pb.State) {
		g := s.Groups[name]
		if g.GetType() == cluster.TypeVM && absent != nil { // its directory is lost, so nothing is replaced
			r.Replace = true
		}
		// An entry cannot leave its volume, and the database would not adopt checkpoints that are older than its own.
		if cmp.Or(g.GetVolume(), elsewhere, volume) != volume || g != nil && len(overlays) > 0 {
			r.Replace = false
			r.IfTaken = catalog.AsOrDeleteAdvice.With(name)
		}
	})
	return r
}

// revival is the provision.Source of a VM in the trash.
type revival struct {
	trashRestore
	vm.Revival
}

// Plan implements provision.Source.
func (r *revival) Plan(ctx context.Context, to provision.Target) (provision.Plan, error) {
	r.Revival = vm.Revival{From: r.content(), Name: r.entry.Machine, Folder: to.Folder}
	_, absent := os.Lstat(to.Folder)
	r.out.Replaces = to.Replaces && absent == nil
	if r.out.Replaces {
		r.Discard = r.discardPresent
	}
	plan := provision.Plan{
		Origin: message.Plain(r.entry.String()), Existing: r.From, IfShared: catalog.OwnIdentityAdvice.With(),
	}
	settings, _, err := r.Settings()
	if err != nil && to.Name == r.Name {
		return plan, nil // the VM is restored as it was deleted, with invalid settings
	} else if err != nil {
		return plan, rpcerr.Refused(catalog.TrashEntryNotRenamable.Err(r.entry.Entry, err))
	}
	lost, err := lostAnnexed(ctx, r.m, vm.Place{Settings: settings, Folder: to.Folder})
	if err != nil {
		return plan, err
	}
	if len(lost) > 0 && !r.req.Incomplete {
		return plan, rpcerr.Refused(catalog.TrashedDisksLost.Err(r.Name, message.ListOf(lost, ", ")))
	}
	rival := r.rivalFor(ctx, r.Revival)
	if r.req.NewName != "" && to.Name != r.Name {
		other, _, err := r.m.SharedWithOthers(vm.Place{Settings: settings, Folder: to.Folder}, to.Name)
		if err != nil {
			return plan, err
		}
		r.Renew = other != "" || rival != ""
	} else if rival != "" {
		return plan, rpcerr.Refused(catalog.UUIDTaken.Err(plan.Origin, rival, plan.IfShared))
	}
	r.out.NewIdentity = r.Renew
	if !r.Renew {
		plan.Identity = &settings
	}
	return plan, nil
}

// discardPresent moves the VM that is in the way to the trash. Unlike a restore from a backup, this never deletes it.
func (r *revival) discardPresent(folder string) (movedTo string, err error) {
	name, volume := r.out.Name, r.entry.Volume
	movedTo, err = r.m.ReplaceVia(volume, name, &r.out.Trash)(folder)
	if movedTo == "" && err == nil {
		err = rpcerr.Refused(catalog.TrashCannotAccept.Err(volume, name))
	}
	return movedTo, err
}

// Build implements provision.Source.
func (r *revival) Build(ctx context.Context, to provision.Target, commit func() error) error {
	if err := commit(); err != nil {
		return err
	}
	ctx = context.WithoutCancel(ctx)
	if settings, _, invalid := r.Settings(); invalid == nil {
		if err := reviveAnnexed(ctx, r.m, vm.Place{Settings: settings, Folder: to.Folder}); err != nil {
			return err
		}
	}
	if err := r.retag(ctx, r.Revival); err != nil {
		return err
	}
	switch err := r.Do(); {
	case errors.Is(err, vm.ErrExists), errors.Is(err, vm.ErrLocked):
		return connect.NewError(connect.CodeFailedPrecondition, err)
	case err != nil:
		return err
	}
	if err := r.m.Agent.Bin(r.entry.Volume).Forget(r.entry.ID); err != nil {
		r.warn(catalog.DescriptionStaysInTrash.With(), err)
	}
	return nil
}

// report adds the warnings about a VM that is back.
func (t trashRestore) report(r vm.Revival, result provision.Result) {
	if result.Leftover != nil {
		t.warn(catalog.ReplacedDisksRemain.With(), result.Leftover)
	}
	t.addWarnings(message.Plains(r.Warnings(t.entry.Time))...)
	if t.out.NewIdentity && len(member.PlaceOf(r.Folder).Networks) > 0 {
		t.addWarnings(catalog.CopyHasSameAddresses.With())
	}
	if result.NotAdded != nil {
		t.warn(catalog.NotHighlyAvailableUntil.With(t.out.Name), result.NotAdded)
	}
	if result.NotHeld != nil {
		t.addWarnings(message.OfError(result.NotHeld))
	}
}

// restorePolicy gives a VM that is highly available again its previous policy and rules.
func (t trashRestore) restorePolicy(ctx context.Context) {
	had := &pb.State{}
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(t.entry.Group, had); err != nil {
		t.warn(catalog.PolicyNotRestored.With(), err)
		return
	}
	if t.out.NewIdentity { // a copy does not inherit the rules of the original VM
		had = &pb.State{Groups: map[string]*pb.Group{t.entry.Machine: had.Groups[t.entry.Machine]}}
	}
	for _, cmd := range cluster.Rejoin(t.m.DB.Clone(), had, t.entry.Machine, t.out.Name) {
		if _, err := t.m.Propose(ctx, cmd); err != nil {
			t.warn(catalog.PolicyPartlyRestored.With(), err)
		}
	}
}
