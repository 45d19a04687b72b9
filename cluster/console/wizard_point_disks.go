package console

import (
	"cmp"
	"context"
	"strings"

	"quorate/cluster/api/apipb"
)

// pointDiskOptions offers the disks of a restore point that its guest had.
func pointDiskOptions(a viewRequest, in input) (out []option, _ error) {
	p, err := readNow(a, service.BackupShow, &apipb.BackupShowRequest{Point: in.point()})
	for _, d := range p.GetDisks() {
		if !strings.HasSuffix(d.Name, ".fd") { // the UEFI variables
			out = append(out, option{Value: d.Name, Text: d.Name})
		}
	}
	return out, err
}

var attachPoint = wizard{
	title: "Get files from a restore point", byTag: true, back: backToNamed("/points"),
	intro: "A running VM gets the disks of the restore point, and its guest mounts them. What it writes to them is discarded.",
	fields: func(a viewRequest, in input) ([]field, error) {
		disks, err := pointDiskOptions(a, in)
		return append(pointFields(a, in),
			choose(field{Name: "to", Label: "VM", Value: in.get("name")}, vmOptions(a.Status)...),
			field{Name: "disks", Label: "Disks", Kind: "several", Options: disks, Hint: "If you select none, all are attached."},
			durationField(field{Name: "for", Label: "Detach them after", Hint: "Empty: 8 hours."}, 0),
			choose(field{Name: "controller", Label: "Bus", Advanced: true},
				orDefault(a.T("USB for Windows, otherwise SCSI"), option{Value: "usb", Text: "USB"}, option{Value: "scsi", Text: "SCSI"})...),
		), err
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		point, p, err := pointPlan(a, in)
		if err != nil {
			return p, err
		}
		r := &apipb.BackupAttachRequest{
			Point: in.point(), Key: in.secret("key"), Machine: cmp.Or(in.get("to"), point.Machine), Disks: in.all("disks"),
			Bus: in.get("controller"), ForMs: in.millis("for"),
		}
		flags := commandLine{}.with("--to", r.Machine).withEach("--disk", r.Disks).with("--controller", r.Bus)
		if r.ForMs > 0 {
			flags = flags.with("--for", durationValue(r.ForMs))
		}
		p.Title, p.Command = a.T("Attach the disks of this backup to %s?", r.Machine), pointCommand("attach", point, flags...)
		p.run = reporting(service.BackupAttach, r, func(res *apipb.BackupAttachResponse) outcome {
			return outcome{Text: say("%s has the disks. When you have the files, detach the disks under Tasks.", r.Machine)}
		})
		return p, nil
	},
}

var restorePointDisk = wizard{
	title: "Restore one disk", intro: "The VM must be off. Its other disks and its settings stay as they are.",
	byTag: true, back: backToNamed("/points"),
	fields: func(a viewRequest, in input) ([]field, error) {
		disks, err := pointDiskOptions(a, in)
		return append(pointFields(a, in),
			choose(field{Name: "disk", Label: "Disk"}, disks...),
			choose(field{Name: "to", Label: "VM", Value: in.get("name")}, vmOptions(a.Status)...),
			field{Name: "replace", Label: "Replace its disk with that name", Kind: "tick", Hint: "Otherwise the disk is added."},
		), err
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		point, p, err := pointPlan(a, in)
		if err != nil {
			return p, err
		}
		disk, vm := in.get("disk"), cmp.Or(in.get("to"), point.Machine)
		if disk == "" { // the API would restore the whole VM
			return p, fault("choose a disk")
		}
		request := func() *apipb.BackupRestoreRequest {
			return &apipb.BackupRestoreRequest{Point: in.point(), Key: in.secret("key"), Disk: disk, NewName: vm, Replace: in.ticked("replace")}
		}
		to, err := checkRestore(a, point, request())
		if err != nil {
			return p, err
		}
		if to.Replaces || point.Encrypted && in.ticked("replace") {
			p.Warning = a.T("All data that %s wrote to this disk since the restore point will be lost.", vm)
		}
		p.Title = a.T("Restore the disk %s to %s?", disk, vm)
		p.Command = pointCommand("restore", point, commandLine{}.with("--disk", disk).with("--as", vm).when(in.ticked("replace"), "--replace")...)
		p.run = func(ctx context.Context, api service, tell func(phrase)) (outcome, error) {
			to, err := restore(ctx, api, request(), tell)
			return outcome{Text: say("The disk %s of %s was restored.", to.GetDisk(), vm), Made: vm, ShowsPage: true}, err
		}
		return p, nil
	},
}

var unlockPoint = wizard{
	title: "Give the key again", intro: "The VM runs from an encrypted restore point, and its new node does not have the key.",
	atOnce: true, back: backTo("/tasks"),
	fields: func(_ viewRequest, in input) ([]field, error) {
		return []field{subjectField(in, "name"), privateKeyField}, nil
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		name := in.get("name")
		return plan{
			Title: a.T("Give the key to the node of %s?", name), Command: clusterctl("backup unlock", name).String() + " --key-file FILE",
			run: calling(service.BackupUnlock, &apipb.BackupUnlockRequest{Machine: name, Key: in.secret("key")},
				say("The node of %s has the key. If it is the right one, the copy continues.", name)),
		}, nil
	},
}
