package backups

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	"quorate/internal/message"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
	"quorate/ui/console/vmstart"
)

// pointFields returns the fields that identify a restore point, and the one for its private key if it is encrypted.
func pointFields(a kit.Request, in kit.Input) []kit.Field {
	fields := []kit.Field{kit.SubjectField(in, "name"), kit.Carried(in, "point"), kit.Carried(in, "target")}
	// The plan reports an error of this call.
	if p, _ := kit.ReadWithin(a, kit.PanelTime, kit.Service.BackupShow, &apipb.BackupShowRequest{Point: chosenPoint(in)}); p.GetEncrypted() {
		fields = append(fields, privateKeyField)
	}
	return fields
}

var privateKeyField = kit.Field{
	Name: "key", Label: "Private key", Kind: "secret-lines", Must: true,
	Hint: "The restore point is encrypted. Paste the content of the key file. It is kept in memory only.",
}

func chosenPoint(in kit.Input) *apipb.BackupChoice {
	return &apipb.BackupChoice{Machine: in.Get("name"), Point: in.Get("point"), Target: in.Get("target")}
}

// pointPlan returns a restore point and the facts about it that all plans show.
func pointPlan(a kit.Request, in kit.Input) (*apipb.BackupPointInfo, kit.Plan, error) {
	p, err := kit.Message(a.API.BackupShow(a.Ctx, connect.NewRequest(&apipb.BackupShowRequest{Point: chosenPoint(in)})))
	if err != nil {
		return nil, kit.Plan{}, err
	}
	return p, kit.Plan{
		PointMs: p.AtMs, Facts: []kit.Fact{
			{Name: a.T("Restore point"), Text: p.Id},
			{Name: a.T("Backup target"), Text: p.Target},
			{Name: a.T("Disks"), Text: message.SizeText(p.Size)},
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
		tell(i18n.Say("%s of %s are read.", message.SizeText(u.Read), message.SizeText(u.Total)))
	}
	if err := stream.Err(); err != nil {
		return nil, err
	}
	return nil, i18n.Fault("the task has ended without a result")
}

func restore(ctx context.Context, api kit.Service, r *apipb.BackupRestoreRequest, tell func(i18n.Phrase)) (*apipb.BackupUpdate, error) {
	stream, err := api.BackupRestore(ctx, connect.NewRequest(r))
	if err != nil {
		return nil, err
	}
	return followPoint(stream, tell)
}

// checkRestore performs a dry run of a restore.
func checkRestore(a kit.Request, point *apipb.BackupPointInfo, r *apipb.BackupRestoreRequest) (*apipb.BackupUpdate, error) {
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
	for n := 2; kit.GroupNamed(s, name) != nil; n++ {
		name = fmt.Sprint(base, "-", n)
	}
	return name
}

var restoreCopy = kit.Wizard{
	Title: "Restore as a new VM", Intro: "The new VM gets its own UUID and MAC addresses.",
	ByTag: true, Back: kit.BackToNamed("/points"), Prepare: prepareRestore,
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		return append(pointFields(a, in),
			kit.Field{Name: "as", Label: "Name of the new VM", Kind: "text", Must: true, Value: copyName(a.Status, in.Get("name"))},
			kit.Choose(kit.Field{Name: "volume", Flag: "to", Label: "Volume"},
				append([]kit.Option{{Text: a.T("where it is")}}, kit.VolumesOf(a)...)...),
			copyNICsField(a), vmstart.Field(a.Page, false), vmstart.EarlyField, vmstart.BandwidthField), nil
	},
}

// Values of the field "nics" that are not networks. No network can have a name with a colon.
const (
	nicsDisconnected = ":none"
	nicsAsInBackup   = ":same"
)

func copyNICsField(a kit.Request) kit.Field {
	options := []kit.Option{
		{Value: nicsDisconnected, Text: a.T("disconnected")}, {Value: nicsAsInBackup, Text: a.T("connected as in the backup")},
	}
	for _, network := range a.NicNetworks() {
		options = append(options, kit.Option{Value: network.Value, Text: a.T("connected to %s", network.Text)})
	}
	hint := i18n.Say("The copy has the host name and the static addresses of the original.").Text
	return kit.Choose(kit.Field{Name: "nics", Flag: "disconnected", Label: "NICs of the new VM", Hint: hint}, options...)
}

// chosenNICs reads copyNICsField. A VM that gets its own name back keeps its NICs.
func chosenNICs(in kit.Input) (disconnected bool, network string) {
	switch nics := in.Get("nics"); {
	case in.Get("as") == "", nics == nicsAsInBackup:
		return false, ""
	case nics == nicsDisconnected, nics == "":
		return true, ""
	default:
		return false, nics
	}
}

var restoreDeleted = kit.Wizard{
	Title: "Restore a deleted VM", Intro: "The VM comes back with its name, UUID and MAC addresses. It is highly available.",
	Back: kit.BackToNamed("/points"), Prepare: prepareRestore,
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		return append(pointFields(a, in), kit.Choose(kit.Field{Name: "volume", Flag: "to", Label: "Volume"}, kit.VolumesOf(a)...),
			vmstart.Field(a.Page, false),
			vmstart.EarlyField, vmstart.BandwidthField), nil
	},
}

// prepareRestore plans a restore that replaces nothing.
func prepareRestore(a kit.Request, in kit.Input) (kit.Plan, error) {
	point, p, err := pointPlan(a, in)
	if err != nil {
		return p, err
	}
	early, flags := vmstart.Early(in)
	disconnected, network := chosenNICs(in)
	connected := in.Get("as") != "" && in.Get("nics") == nicsAsInBackup
	request := func() *apipb.BackupRestoreRequest {
		return &apipb.BackupRestoreRequest{
			Point: chosenPoint(in), Key: in.Secret("key"), NewName: in.Get("as"), Volume: in.Get("volume"), Start: early, Place: vmstart.Place(in),
			Connected: connected, Disconnected: disconnected, Network: network,
		}
	}
	to, err := checkRestore(a, point, request())
	if err != nil {
		return p, err
	}
	p.Title, p.Facts = a.T("Restore %s from this backup?", point.Machine), append(p.Facts, kit.Fact{Name: a.T("Volume"), Text: to.Volume})
	if in.Get("as") != "" {
		p.Title = a.T("Restore %s as the new VM %s?", point.Machine, to.Name)
		p.Facts = append(p.Facts, kit.Fact{Name: a.T("What is lost"), Text: a.T("Nothing: %s stays as it is.", point.Machine)},
			kit.Fact{Name: a.T("NICs"), Text: kit.OptionText(copyNICsField(a).Options, cmp.Or(in.Get("nics"), nicsDisconnected))})
	}
	p.Command = pointCommand("restore", point).With("--as", in.Get("as")).With("--to", in.Get("volume")).With("--network", network).
		And(vmstart.Flag(vmstart.Place(in))).And(flags).When(disconnected, "--disconnected").When(connected, "--connected")
	p.Facts = append(append(p.Facts, vmstart.Fact(a.Page, in), vmstart.EarlyFact(a.Page, early)), emptyDisksFact(a, to)...)
	p.Run = func(ctx context.Context, api kit.Service, tell func(i18n.Phrase)) (kit.Outcome, error) {
		to, err := restore(ctx, api, request(), tell)
		if to.GetOvercommit() != "" {
			return vmstart.LeftOff(to.Name, to.CodedOvercommit.Text(to.Overcommit), vmstart.Place(in)), err
		}
		return restored(to), err
	}
	return p, nil
}

func emptyDisksFact(a kit.Request, to *apipb.BackupUpdate) []kit.Fact {
	if len(to.GetEmptyDisks()) == 0 {
		return nil
	}
	return []kit.Fact{{Name: a.T("Not backed up, and so empty"), Text: strings.Join(to.EmptyDisks, ", ")}}
}

func restored(to *apipb.BackupUpdate) kit.Outcome {
	if to.GetWarning() != "" {
		return kit.Outcome{
			Text: i18n.Say("%s was restored, but: %s", to.Name, i18n.Reported(to.CodedWarning.Text(to.Warning))), Made: to.Name,
			ShowsPage: true,
		}
	}
	if to.GetStarted() {
		return kit.Outcome{Text: i18n.Say("%s runs, and its disks are being copied.", to.Name), Made: to.Name, ShowsPage: true}
	}
	return kit.Outcome{Text: i18n.Say("%s was restored, and is off.", to.GetName()), Made: to.GetName(), ShowsPage: true}
}

var restoreInPlace = kit.Wizard{
	Title: "Restore a VM", Intro: "The VM's disks and settings are replaced with those of the restore point.",
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		return append(pointFields(a, in), kit.Field{Name: "was", Kind: "hidden", Value: kit.OfGroup(a.Status, in.Get("name"))},
			vmstart.EarlyField, vmstart.BandwidthField), nil
	},
	ByTag: true, Back: kit.BackToNamed("/points"), Prepare: checkReplace,
}

func checkReplace(a kit.Request, in kit.Input) (kit.Plan, error) {
	g := kit.GroupNamed(a.Status, in.Get("name"))
	if g == nil {
		return kit.Plan{}, i18n.Fault("there is no VM %q", in.Get("name"))
	}
	if kit.GroupState(g) != in.Get("was") {
		return kit.Plan{}, i18n.Fault("%s has changed since the button was shown, so nothing more was done.", g.Name)
	}
	if err := refuseCheckpoints(a, g); err != nil {
		return kit.Plan{}, err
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
	if !kit.IsOff(g) {
		p.Previews = append(p.Previews, kit.Calling(kit.Service.VmStop, &apipb.VmStopRequest{Name: g.Name, Hard: true}, i18n.Phrase{}))
		p.Command = kit.Clusterctl("vm stop --hard", g.Name).Then(p.Command)
		if early == nil {
			p.Command = pointCommand("verify", point).Then(p.Command).Then(kit.Clusterctl("vm start", g.Name))
		}
	}
	p.Run = func(ctx context.Context, api kit.Service, tell func(i18n.Phrase)) (kit.Outcome, error) {
		return replace(ctx, api, in, tell)
	}
	check := &apipb.BackupRestoreRequest{Point: chosenPoint(in), Key: in.Secret("key"), Replace: true, AfterStop: !kit.IsOff(g), Start: early}
	p.Previews = append(p.Previews, func(ctx context.Context, api kit.Service, tell func(i18n.Phrase)) (kit.Outcome, error) {
		request := proto.CloneOf(check)
		request.Check = false
		_, err := restore(ctx, api, request, tell)
		return kit.Outcome{}, err
	})
	_, err = checkRestore(a, point, check)
	p.Facts = append(p.Facts, vmstart.EarlyFact(a.Page, early))
	return p, err
}

// refuseCheckpoints rejects a VM with checkpoints. The API's own error would mention clusterctl flags.
func refuseCheckpoints(a kit.Request, g *apipb.GroupInfo) error {
	list, err := kit.ReadNow(a, kit.Service.CheckpointList, &apipb.CheckpointListRequest{Name: g.Name})
	if err == nil && len(list.Checkpoints) > 0 {
		return i18n.Fault("%s has checkpoints, which would not match the restored disks: delete them first, or restore it as a new VM", g.Name)
	}
	return err
}

// readBeforeCut reads a restore point while its VM still runs, so that damage costs no VM its power. A user who starts at once has
// chosen not to wait for a read.
func readBeforeCut(ctx context.Context, api kit.Service, r *apipb.BackupRestoreRequest, tell func(i18n.Phrase)) error {
	if r.Start != nil {
		return nil
	}
	stream, err := api.BackupVerify(ctx, connect.NewRequest(&apipb.BackupVerifyRequest{Point: r.Point, Key: r.Key}))
	if err == nil {
		_, err = followPoint(stream, tell)
	}
	return err
}

// replace powers a VM off, restores it, and starts it again if it was running.
func replace(ctx context.Context, api kit.Service, in kit.Input, tell func(i18n.Phrase)) (kit.Outcome, error) {
	s, err := kit.Message(api.Status(ctx, connect.NewRequest(&apipb.StatusRequest{})))
	if err != nil {
		return kit.Outcome{}, err
	}
	g := kit.GroupNamed(s, in.Get("name"))
	if g == nil {
		return kit.Outcome{}, i18n.Fault("there is no VM %q", in.Get("name"))
	}
	ran := !kit.IsOff(g)
	early, _ := vmstart.Early(in)
	if ran {
		// Another operation may have started since the confirmation. Do not cut the power for a restore that
		// would be refused.
		check := &apipb.BackupRestoreRequest{
			Point: chosenPoint(in), Key: in.Secret("key"), Replace: true, Check: true, AfterStop: true, Start: early,
		}
		if _, err := restore(ctx, api, check, func(i18n.Phrase) {}); err != nil {
			return kit.Outcome{}, err
		}
		if err := readBeforeCut(ctx, api, check, tell); err != nil {
			return kit.Outcome{}, err
		}
		if _, err := api.VmStop(ctx, connect.NewRequest(&apipb.VmStopRequest{Name: g.Name, Hard: true, Wait: true})); err != nil {
			return kit.Outcome{}, err
		}
	}
	to, err := restore(ctx, api, &apipb.BackupRestoreRequest{Point: chosenPoint(in), Key: in.Secret("key"), Replace: true, Start: early}, tell)
	if err != nil && ran && early == nil {
		return kit.Outcome{}, i18n.Fault("%s is switched off, and was not restored: %s", g.Name, err)
	}
	if err != nil || !ran || early != nil {
		return restored(to), err
	}
	tell(i18n.Say("%s starts.", g.Name))
	if _, err := api.VmStart(ctx, connect.NewRequest(&apipb.VmStartRequest{Name: g.Name})); err != nil {
		return kit.Outcome{}, i18n.Fault("%s was restored, but does not start: %s", g.Name, err)
	}
	if to.Warning != "" {
		return restored(to), nil
	}
	return kit.Outcome{Text: i18n.Say("%s was restored, and was told to start.", g.Name), Made: g.Name, ShowsPage: true}, nil
}
