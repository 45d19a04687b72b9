package backups

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
	"quorate/cluster/console/internal/vmstart"
	"quorate/internal/quantity"
)

// pointFields returns the fields that identify a restore point, and the one for its private key if it is encrypted.
func pointFields(a ui.Request, in ui.Input) []ui.Field {
	fields := []ui.Field{ui.SubjectField(in, "name"), ui.Carried(in, "point"), ui.Carried(in, "target")}
	// The plan reports an error of this call.
	if p, _ := ui.ReadWithin(a, ui.PanelTime, ui.Service.BackupShow, &apipb.BackupShowRequest{Point: chosenPoint(in)}); p.GetEncrypted() {
		fields = append(fields, privateKeyField)
	}
	return fields
}

var privateKeyField = ui.Field{
	Name: "key", Label: "Private key", Kind: "secret-lines", Must: true,
	Hint: "The restore point is encrypted. Paste the content of the key file. It is kept in memory only.",
}

func chosenPoint(in ui.Input) *apipb.BackupChoice {
	return &apipb.BackupChoice{Machine: in.Get("name"), Point: in.Get("point"), Target: in.Get("target")}
}

// pointPlan returns a restore point and the facts about it that all plans show.
func pointPlan(a ui.Request, in ui.Input) (*apipb.BackupPointInfo, ui.Plan, error) {
	p, err := ui.Message(a.API.BackupShow(a.Ctx, connect.NewRequest(&apipb.BackupShowRequest{Point: chosenPoint(in)})))
	if err != nil {
		return nil, ui.Plan{}, err
	}
	return p, ui.Plan{
		PointMs: p.AtMs, Facts: []ui.Fact{
			{Name: a.T("Restore point"), Text: p.Id},
			{Name: a.T("Backup target"), Text: p.Target},
			{Name: a.T("Disks"), Text: quantity.Text(p.Size)},
		},
	}, nil
}

// followPoint reports the progress of reading a restore point, and returns the last update.
func followPoint(stream *connect.ServerStreamForClient[apipb.BackupUpdate], tell func(i18n.Phrase)) (*apipb.BackupUpdate, error) {
	defer stream.Close()
	for stream.Receive() {
		u := stream.Msg()
		if u.Done {
			return u, nil
		}
		tell(i18n.Say("%s of %s are read.", quantity.Text(u.Read), quantity.Text(u.Total)))
	}
	if err := stream.Err(); err != nil {
		return nil, err
	}
	return nil, i18n.Fault("the task has ended without a result")
}

func restore(ctx context.Context, api ui.Service, r *apipb.BackupRestoreRequest, tell func(i18n.Phrase)) (*apipb.BackupUpdate, error) {
	stream, err := api.BackupRestore(ctx, connect.NewRequest(r))
	if err != nil {
		return nil, err
	}
	return followPoint(stream, tell)
}

// checkRestore performs a dry run of a restore.
func checkRestore(a ui.Request, point *apipb.BackupPointInfo, r *apipb.BackupRestoreRequest) (*apipb.BackupUpdate, error) {
	if point.Encrypted && r.Key == "" { // the key is asked for in the last step, which checks again
		return &apipb.BackupUpdate{Name: cmp.Or(r.NewName, point.Machine), Volume: r.Volume}, nil
	}
	r.Check = true
	return restore(a.Ctx, a.API, r, func(i18n.Phrase) {})
}

// copyName returns an unused name for a restored copy of a VM.
func copyName(s *apipb.StatusResponse, machine string) string {
	const kept = 40 // characters, which leaves space for the suffix
	base := string([]rune(machine)[:min(kept, len([]rune(machine)))]) + "-restored"
	name := base
	for n := 2; ui.GroupNamed(s, name) != nil; n++ {
		name = fmt.Sprint(base, "-", n)
	}
	return name
}

var restoreCopy = ui.Wizard{
	Title: "Restore as a new VM", Intro: "The new VM gets its own UUID and MAC addresses.",
	ByTag: true, Back: ui.BackToNamed("/points"), Prepare: prepareRestore,
	Fields: func(a ui.Request, in ui.Input) ([]ui.Field, error) {
		return append(pointFields(a, in),
			ui.Field{Name: "as", Label: "Name of the new VM", Kind: "text", Must: true, Value: copyName(a.Status, in.Get("name"))},
			ui.Choose(ui.Field{Name: "volume", Flag: "to", Label: "Volume"}, append([]ui.Option{{Text: a.T("where it is")}}, ui.VolumesOf(a)...)...),
			copyNICsField(a), vmstart.Field(a.Page, false), vmstart.EarlyField, vmstart.BandwidthField), nil
	},
}

// Values of the field "nics" that are not networks. No network can have a name with a colon.
const (
	nicsDisconnected = ":none"
	nicsAsInBackup   = ":same"
)

func copyNICsField(a ui.Request) ui.Field {
	options := []ui.Option{
		{Value: nicsDisconnected, Text: a.T("disconnected")}, {Value: nicsAsInBackup, Text: a.T("connected as in the backup")},
	}
	for _, network := range a.NicNetworks() {
		options = append(options, ui.Option{Value: network.Value, Text: a.T("connected to %s", network.Text)})
	}
	hint := i18n.Say("The copy has the host name and the static addresses of the original.").Text
	return ui.Choose(ui.Field{Name: "nics", Flag: "disconnected", Label: "NICs of the new VM", Hint: hint}, options...)
}

// chosenNICs reads copyNICsField. A VM that gets its own name back keeps its NICs.
func chosenNICs(in ui.Input) (disconnected bool, network string) {
	switch nics := in.Get("nics"); {
	case in.Get("as") == "", nics == nicsAsInBackup:
		return false, ""
	case nics == nicsDisconnected, nics == "":
		return true, ""
	default:
		return false, nics
	}
}

var restoreDeleted = ui.Wizard{
	Title: "Restore a deleted VM", Intro: "The VM comes back with its name, UUID and MAC addresses. It is highly available.",
	Back: ui.BackToNamed("/points"), Prepare: prepareRestore,
	Fields: func(a ui.Request, in ui.Input) ([]ui.Field, error) {
		return append(pointFields(a, in), ui.Choose(ui.Field{Name: "volume", Flag: "to", Label: "Volume"}, ui.VolumesOf(a)...),
			vmstart.Field(a.Page, false),
			vmstart.EarlyField, vmstart.BandwidthField), nil
	},
}

// prepareRestore plans a restore that replaces nothing.
func prepareRestore(a ui.Request, in ui.Input) (ui.Plan, error) {
	point, p, err := pointPlan(a, in)
	if err != nil {
		return p, err
	}
	early, flags := vmstart.Early(in)
	disconnected, network := chosenNICs(in)
	request := func() *apipb.BackupRestoreRequest {
		return &apipb.BackupRestoreRequest{
			Point: chosenPoint(in), Key: in.Secret("key"), NewName: in.Get("as"), Volume: in.Get("volume"), Start: early, Place: vmstart.Place(in),
			Disconnected: disconnected, Network: network,
		}
	}
	to, err := checkRestore(a, point, request())
	if err != nil {
		return p, err
	}
	p.Title, p.Facts = a.T("Restore %s from this backup?", point.Machine), append(p.Facts, ui.Fact{Name: a.T("Volume"), Text: to.Volume})
	if in.Get("as") != "" {
		p.Title = a.T("Restore %s as the new VM %s?", point.Machine, to.Name)
		p.Facts = append(p.Facts, ui.Fact{Name: a.T("What is lost"), Text: a.T("Nothing: %s stays as it is.", point.Machine)},
			ui.Fact{Name: a.T("NICs"), Text: ui.OptionText(copyNICsField(a).Options, cmp.Or(in.Get("nics"), nicsDisconnected))})
		if !disconnected && network == "" && ui.GroupNamed(a.Status, point.Machine) != nil {
			p.Warning = a.T("The copy has the host name and the static addresses of %s. If both run, they disturb each other on the network.",
				point.Machine)
		}
	}
	p.Command = pointCommand("restore", point).With("--as", in.Get("as")).With("--to", in.Get("volume")).With("--network", network).
		And(vmstart.Flag(vmstart.Place(in))).And(flags).When(disconnected, "--disconnected")
	p.Facts = append(append(p.Facts, vmstart.Fact(a.Page, in), vmstart.EarlyFact(a.Page, early)), emptyDisksFact(a, to)...)
	p.Run = func(ctx context.Context, api ui.Service, tell func(i18n.Phrase)) (ui.Outcome, error) {
		to, err := restore(ctx, api, request(), tell)
		if to.GetOvercommit() != "" {
			return vmstart.LeftOff(to.Name, to.Overcommit, vmstart.Place(in)), err
		}
		return restored(to), err
	}
	return p, nil
}

func emptyDisksFact(a ui.Request, to *apipb.BackupUpdate) []ui.Fact {
	if len(to.GetEmptyDisks()) == 0 {
		return nil
	}
	return []ui.Fact{{Name: a.T("Not backed up, and so empty"), Text: strings.Join(to.EmptyDisks, ", ")}}
}

func restored(to *apipb.BackupUpdate) ui.Outcome {
	if to.GetWarning() != "" {
		return ui.Outcome{
			Text: i18n.Say("%s was restored, but: %s", to.Name, i18n.Reported(to.CodedWarning.Text(to.Warning))), Made: to.Name,
			ShowsPage: true,
		}
	}
	if to.GetStarted() {
		return ui.Outcome{Text: i18n.Say("%s runs, and its disks are being copied.", to.Name), Made: to.Name, ShowsPage: true}
	}
	return ui.Outcome{Text: i18n.Say("%s was restored, and is off.", to.GetName()), Made: to.GetName(), ShowsPage: true}
}

var restoreInPlace = ui.Wizard{
	Title: "Restore a VM", Intro: "The VM's disks and settings are replaced with those of the restore point.",
	Fields: func(a ui.Request, in ui.Input) ([]ui.Field, error) {
		return append(pointFields(a, in), ui.Field{Name: "was", Kind: "hidden", Value: ui.OfGroup(a.Status, in.Get("name"))},
			vmstart.EarlyField, vmstart.BandwidthField), nil
	},
	ByTag: true, Back: ui.BackToNamed("/points"), Prepare: checkReplace,
}

func checkReplace(a ui.Request, in ui.Input) (ui.Plan, error) {
	g := ui.GroupNamed(a.Status, in.Get("name"))
	if g == nil {
		return ui.Plan{}, i18n.Fault("there is no VM %q", in.Get("name"))
	}
	if ui.GroupState(g) != in.Get("was") {
		return ui.Plan{}, i18n.Fault("%s has changed since the button was shown, so nothing more was done.", g.Name)
	}
	if err := refuseCheckpoints(a, g); err != nil {
		return ui.Plan{}, err
	}
	point, p, err := pointPlan(a, in)
	if err != nil {
		return p, err
	}
	if point.Damage != "" {
		return p, i18n.Fault("this restore point is damaged: %s. Choose another one", point.Damage)
	}
	early, flags := vmstart.Early(in)
	p.Title = a.T("Restore %s from this backup?", g.Name)
	p.Command = pointCommand("restore", point).WithFlag("--replace").And(flags)
	p.Warning = a.T("All data that %s wrote since this restore point will be lost, and so will later changes to its settings.", g.Name)
	if !ui.IsOff(g) {
		p.Warning += " " + a.T("Its power is cut, and it starts again.")
		p.Command = ui.Clusterctl("vm stop --hard", g.Name).Then(p.Command)
		if early == nil {
			p.Command = p.Command.Then(ui.Clusterctl("vm start", g.Name))
		}
	}
	p.Run = func(ctx context.Context, api ui.Service, tell func(i18n.Phrase)) (ui.Outcome, error) {
		return replace(ctx, api, in, tell)
	}
	check := &apipb.BackupRestoreRequest{Point: chosenPoint(in), Key: in.Secret("key"), Replace: true, AfterStop: !ui.IsOff(g), Start: early}
	to, err := checkRestore(a, point, check)
	p.Facts = append(append(p.Facts, vmstart.EarlyFact(a.Page, early)), emptyDisksFact(a, to)...)
	if disks := to.GetDroppedDisks(); len(disks) > 0 {
		p.Facts = append(p.Facts, ui.Fact{Name: a.T("What is lost"), Text: strings.Join(disks, ", ")})
	}
	return p, err
}

// refuseCheckpoints rejects a VM with checkpoints. The API's own error would mention clusterctl flags.
func refuseCheckpoints(a ui.Request, g *apipb.GroupInfo) error {
	list, err := ui.ReadNow(a, ui.Service.CheckpointList, &apipb.CheckpointListRequest{Name: g.Name})
	if err == nil && len(list.Checkpoints) > 0 {
		return i18n.Fault("%s has checkpoints, which would not match the restored disks: delete them first, or restore it as a new VM", g.Name)
	}
	return err
}

// replace powers a VM off, restores it, and starts it again if it was running.
func replace(ctx context.Context, api ui.Service, in ui.Input, tell func(i18n.Phrase)) (ui.Outcome, error) {
	s, err := ui.Message(api.Status(ctx, connect.NewRequest(&apipb.StatusRequest{})))
	if err != nil {
		return ui.Outcome{}, err
	}
	g := ui.GroupNamed(s, in.Get("name"))
	if g == nil {
		return ui.Outcome{}, i18n.Fault("there is no VM %q", in.Get("name"))
	}
	ran := !ui.IsOff(g)
	early, _ := vmstart.Early(in)
	if ran {
		// Another operation may have started since the confirmation. Do not cut the power for a restore that
		// would be refused.
		check := &apipb.BackupRestoreRequest{
			Point: chosenPoint(in), Key: in.Secret("key"), Replace: true, Check: true, AfterStop: true, Start: early,
		}
		if _, err := restore(ctx, api, check, func(i18n.Phrase) {}); err != nil {
			return ui.Outcome{}, err
		}
		if _, err := api.VmStop(ctx, connect.NewRequest(&apipb.VmStopRequest{Name: g.Name, Hard: true, Wait: true})); err != nil {
			return ui.Outcome{}, err
		}
	}
	to, err := restore(ctx, api, &apipb.BackupRestoreRequest{Point: chosenPoint(in), Key: in.Secret("key"), Replace: true, Start: early}, tell)
	if err != nil && ran && early == nil {
		return ui.Outcome{}, i18n.Fault("%s is switched off, and was not restored: %s", g.Name, err)
	}
	if err != nil || !ran || early != nil {
		return restored(to), err
	}
	tell(i18n.Say("%s starts.", g.Name))
	if _, err := api.VmStart(ctx, connect.NewRequest(&apipb.VmStartRequest{Name: g.Name})); err != nil {
		return ui.Outcome{}, i18n.Fault("%s was restored, but does not start: %s", g.Name, err)
	}
	if to.Warning != "" {
		return restored(to), nil
	}
	return ui.Outcome{Text: i18n.Say("%s was restored, and was told to start.", g.Name), Made: g.Name, ShowsPage: true}, nil
}
