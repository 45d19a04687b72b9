package backups

import (
	"cmp"
	"context"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
)

// pointDiskOptions offers the disks of a restore point that its guest had.
func pointDiskOptions(a ui.Request, in ui.Input) (out []ui.Option, _ error) {
	p, err := ui.ReadNow(a, ui.Service.BackupShow, &apipb.BackupShowRequest{Point: chosenPoint(in)})
	for _, d := range p.GetDisks() {
		if !strings.HasSuffix(d.Name, ".fd") { // the UEFI variables
			out = append(out, ui.Option{Value: d.Name, Text: d.Name})
		}
	}
	return out, err
}

var attachPoint = ui.Wizard{
	Title: "Get files from a restore point", ByTag: true, Back: ui.BackToNamed("/points"),
	Intro: "A running VM gets the disks of the restore point, and its guest mounts them. What it writes to them is discarded.",
	Fields: func(a ui.Request, in ui.Input) ([]ui.Field, error) {
		disks, err := pointDiskOptions(a, in)
		return append(pointFields(a, in),
			ui.Choose(ui.Field{Name: "to", Label: "VM", Value: in.Get("name")}, ui.VMOptions(a.Status)...),
			ui.Field{Name: "disks", Flag: "disk", Label: "Disks", Kind: "several", Options: disks, Hint: "If you select none, all are attached."},
			ui.DurationField(ui.Field{Name: "for", Label: "Detach them after", Hint: "Empty: 8 hours."}, 0),
			ui.Choose(ui.Field{Name: "controller", Label: "Bus", Advanced: true},
				ui.OrDefault(a.T("USB for Windows, otherwise SCSI"), ui.Option{Value: "usb", Text: "USB"}, ui.Option{Value: "scsi", Text: "SCSI"})...),
		), err
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		point, p, err := pointPlan(a, in)
		if err != nil {
			return p, err
		}
		r := &apipb.BackupAttachRequest{
			Point: chosenPoint(in), Key: in.Secret("key"), Machine: cmp.Or(in.Get("to"), point.Machine), Disks: in.All("disks"),
			Bus: in.Get("controller"), ForMs: in.Millis("for"),
		}
		flags := ui.Command{}.With("--to", r.Machine).WithEach("--disk", r.Disks).With("--controller", r.Bus)
		if r.ForMs > 0 {
			flags = flags.With("--for", ui.DurationValue(r.ForMs))
		}
		p.Title, p.Command = a.T("Attach the disks of this backup to %s?", r.Machine), pointCommand("attach", point).And(flags)
		p.Run = ui.Reporting(ui.Service.BackupAttach, r, func(res *apipb.BackupAttachResponse) ui.Outcome {
			return ui.Outcome{Text: i18n.Say("%s has the disks. When you have the files, detach the disks under Tasks.", r.Machine)}
		})
		return p, nil
	},
}

var restorePointDisk = ui.Wizard{
	Title: "Restore one disk", Intro: "The VM must be off. Its other disks and its settings stay as they are.",
	ByTag: true, Back: ui.BackToNamed("/points"),
	Fields: func(a ui.Request, in ui.Input) ([]ui.Field, error) {
		disks, err := pointDiskOptions(a, in)
		return append(pointFields(a, in),
			ui.Choose(ui.Field{Name: "disk", Label: "Disk"}, disks...),
			ui.Choose(ui.Field{Name: "to", Flag: "as", Label: "VM", Value: in.Get("name")}, ui.VMOptions(a.Status)...),
			ui.Field{Name: "replace", Label: "Replace its disk with that name", Kind: "tick", Hint: "Otherwise the disk is added."},
		), err
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		point, p, err := pointPlan(a, in)
		if err != nil {
			return p, err
		}
		disk, vm := in.Get("disk"), cmp.Or(in.Get("to"), point.Machine)
		if disk == "" { // the API would restore the whole VM
			return p, i18n.Fault("choose a disk")
		}
		request := func() *apipb.BackupRestoreRequest {
			return &apipb.BackupRestoreRequest{Point: chosenPoint(in), Key: in.Secret("key"), Disk: disk, NewName: vm, Replace: in.Ticked("replace")}
		}
		to, err := checkRestore(a, point, request())
		if err != nil {
			return p, err
		}
		if to.Replaces || point.Encrypted && in.Ticked("replace") {
			p.Warning = a.T("All data that %s wrote to this disk since the restore point will be lost.", vm)
		}
		p.Title = a.T("Restore the disk %s to %s?", disk, vm)
		p.Command = pointCommand("restore", point).With("--disk", disk).With("--as", vm).When(in.Ticked("replace"), "--replace")
		p.Run = func(ctx context.Context, api ui.Service, tell func(i18n.Phrase)) (ui.Outcome, error) {
			to, err := restore(ctx, api, request(), tell)
			return ui.Outcome{Text: i18n.Say("The disk %s of %s was restored.", to.GetDisk(), vm), Made: vm, ShowsPage: true}, err
		}
		return p, nil
	},
}

var unlockPoint = ui.Wizard{
	Title: "Give the key again", Intro: "The VM runs from an encrypted restore point, and its new node does not have the key.",
	AtOnce: true, Back: ui.BackTo("/tasks"),
	Fields: func(_ ui.Request, in ui.Input) ([]ui.Field, error) {
		return []ui.Field{ui.SubjectField(in, "name"), privateKeyField}, nil
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		name := in.Get("name")
		return ui.Plan{
			Title: a.T("Give the key to the node of %s?", name), Command: ui.Clusterctl("backup unlock", name).WithFile("--key-file", true),
			Run: ui.Calling(ui.Service.BackupUnlock, &apipb.BackupUnlockRequest{Machine: name, Key: in.Secret("key")},
				i18n.Say("The node of %s has the key. If it is the right one, the copy continues.", name)),
		}, nil
	},
}
