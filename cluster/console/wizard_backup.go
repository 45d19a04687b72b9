package console

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/quantity"
	"quorate/internal/shell"
)

// pointFields returns the fields that identify a restore point, and the one for its private key if it is encrypted.
func pointFields(a viewRequest, in input) []field {
	fields := []field{subjectField(in, "name"), carried(in, "point"), carried(in, "target")}
	// The plan reports an error of this call.
	if p, _ := readWithin(a, panelTime, service.BackupShow, &apipb.BackupShowRequest{Point: in.point()}); p.GetEncrypted() {
		fields = append(fields, privateKeyField)
	}
	return fields
}

var privateKeyField = field{
	Name: "key", Label: "Private key", Kind: "secret-lines", Must: true,
	Hint: "The restore point is encrypted. Paste the content of the key file. It is kept in memory only.",
}

func (in input) point() *apipb.BackupChoice {
	return &apipb.BackupChoice{Machine: in.get("name"), Point: in.get("point"), Target: in.get("target")}
}

// pointPlan returns a restore point and the facts about it that all plans show.
func pointPlan(a viewRequest, in input) (*apipb.BackupPointInfo, plan, error) {
	p, err := message(a.api.BackupShow(a.ctx, connect.NewRequest(&apipb.BackupShowRequest{Point: in.point()})))
	if err != nil {
		return nil, plan{}, err
	}
	return p, plan{
		PointMs: p.AtMs, Facts: []fact{{a.T("Restore point"), p.Id}, {a.T("Backup target"), p.Target}, {a.T("Disks"), quantity.Text(p.Size)}},
	}, nil
}

// followPoint reports the progress of reading a restore point, and returns the last update.
func followPoint(stream *connect.ServerStreamForClient[apipb.BackupUpdate], tell func(phrase)) (*apipb.BackupUpdate, error) {
	defer stream.Close()
	for stream.Receive() {
		u := stream.Msg()
		if u.Done {
			return u, nil
		}
		tell(say("%s of %s are read.", quantity.Text(u.Read), quantity.Text(u.Total)))
	}
	if err := stream.Err(); err != nil {
		return nil, err
	}
	return nil, fault("the task has ended without a result")
}

func restore(ctx context.Context, api service, r *apipb.BackupRestoreRequest, tell func(phrase)) (*apipb.BackupUpdate, error) {
	stream, err := api.BackupRestore(ctx, connect.NewRequest(r))
	if err != nil {
		return nil, err
	}
	return followPoint(stream, tell)
}

// checkRestore performs a dry run of a restore.
func checkRestore(a viewRequest, point *apipb.BackupPointInfo, r *apipb.BackupRestoreRequest) (*apipb.BackupUpdate, error) {
	if point.Encrypted && r.Key == "" { // the key is asked for in the last step, which checks again
		return &apipb.BackupUpdate{Name: cmp.Or(r.NewName, point.Machine), Volume: r.Volume}, nil
	}
	r.Check = true
	return restore(a.ctx, a.api, r, func(phrase) {})
}

// copyName returns an unused name for a restored copy of a VM.
func copyName(s *apipb.StatusResponse, machine string) string {
	const kept = 40 // characters, which leaves space for the suffix
	base := string([]rune(machine)[:min(kept, len([]rune(machine)))]) + "-restored"
	name := base
	for n := 2; groupNamed(s, name) != nil; n++ {
		name = fmt.Sprint(base, "-", n)
	}
	return name
}

var restoreCopy = wizard{
	title: "Restore as a new VM", intro: "The new VM gets its own UUID and MAC addresses.",
	byTag: true, back: backToNamed("/points"), prepare: prepareRestore,
	fields: func(a viewRequest, in input) ([]field, error) {
		return append(pointFields(a, in),
			field{Name: "as", Label: "Name of the new VM", Kind: "text", Must: true, Value: copyName(a.Status, in.get("name"))},
			choose(field{Name: "volume", Label: "Volume"}, append([]option{{Text: a.T("where it is")}}, volumesOf(a)...)...),
			a.copyNICsField(), a.placeField(false), startAtOnce, copyBandwidth), nil
	},
}

// Values of the field "nics" that are not networks. No network can have a name with a colon.
const (
	nicsDisconnected = ":none"
	nicsAsInBackup   = ":same"
)

func (a viewRequest) copyNICsField() field {
	options := []option{
		{Value: nicsDisconnected, Text: a.T("disconnected")}, {Value: nicsAsInBackup, Text: a.T("connected as in the backup")},
	}
	for _, network := range a.nicNetworks() {
		options = append(options, option{Value: network.Value, Text: a.T("connected to %s", network.Text)})
	}
	hint := say("The copy has the host name and the static addresses of the original.").text
	return choose(field{Name: "nics", Label: "NICs of the new VM", Hint: hint}, options...)
}

// copyNICs reads copyNICsField. A VM that gets its own name back keeps its NICs.
func (in input) copyNICs() (disconnected bool, network string) {
	switch nics := in.get("nics"); {
	case in.get("as") == "", nics == nicsAsInBackup:
		return false, ""
	case nics == nicsDisconnected, nics == "":
		return true, ""
	default:
		return false, nics
	}
}

var startAtOnce = field{
	Name: "start", Label: "Start it at once", Kind: "tick",
	Hint: "Its disks are copied while it runs. Until that ends, it cannot be migrated or backed up.",
}

var copyBandwidth = rateField(field{Name: "bandwidth", Label: "Bandwidth of the copy while it runs", Advanced: true}, 0)

// earlyStart reads startAtOnce and copyBandwidth. The task bar shows the copy, so the job does not wait for it.
func (in input) earlyStart() (how *apipb.EarlyStart, flags string) {
	if !in.ticked("start") {
		return nil, ""
	}
	how, flags = &apipb.EarlyStart{NoWait: true, Bandwidth: int64(in.rate("bandwidth"))}, " --start --no-wait"
	if how.Bandwidth > 0 {
		flags += " --bandwidth " + rateValue(uint64(how.Bandwidth))
	}
	return how, flags
}

// earlyStartFact is empty, and so is not shown, if the VM does not start at once.
func (p page) earlyStartFact(how *apipb.EarlyStart) fact {
	if how == nil {
		return fact{}
	}
	return fact{p.T("Startup"), p.T("at once, while its disks are copied")}
}

var restoreDeleted = wizard{
	title: "Restore a deleted VM", intro: "The VM comes back with its name, UUID and MAC addresses. It is highly available.",
	back: backToNamed("/points"), prepare: prepareRestore,
	fields: func(a viewRequest, in input) ([]field, error) {
		return append(pointFields(a, in), choose(field{Name: "volume", Label: "Volume"}, volumesOf(a)...), a.placeField(false),
			startAtOnce, copyBandwidth), nil
	},
}

// prepareRestore plans a restore that replaces nothing.
func prepareRestore(a viewRequest, in input) (plan, error) {
	point, p, err := pointPlan(a, in)
	if err != nil {
		return p, err
	}
	early, flags := in.earlyStart()
	disconnected, network := in.copyNICs()
	request := func() *apipb.BackupRestoreRequest {
		return &apipb.BackupRestoreRequest{
			Point: in.point(), Key: in.secret("key"), NewName: in.get("as"), Volume: in.get("volume"), Start: early, Place: in.place(),
			Disconnected: disconnected, Network: network,
		}
	}
	to, err := checkRestore(a, point, request())
	if err != nil {
		return p, err
	}
	p.Title, p.Facts = a.T("Restore %s from this backup?", point.Machine), append(p.Facts, fact{a.T("Volume"), to.Volume})
	if in.get("as") != "" {
		p.Title = a.T("Restore %s as the new VM %s?", point.Machine, to.Name)
		p.Facts = append(p.Facts, fact{a.T("What is lost"), a.T("Nothing: %s stays as it is.", point.Machine)},
			fact{a.T("NICs"), optionText(a.copyNICsField().Options, cmp.Or(in.get("nics"), nicsDisconnected))})
		if !disconnected && network == "" && groupNamed(a.Status, point.Machine) != nil {
			p.Warning = a.T("The copy has the host name and the static addresses of %s. If both run, they disturb each other on the network.",
				point.Machine)
		}
	}
	if disconnected {
		flags += " --disconnected"
	}
	p.Command = pointCommand("restore", point, flagged("--as", in.get("as"), "--to", in.get("volume"), "--network", network)...) +
		placeFlag(in.place()) + flags
	p.Facts = append(append(p.Facts, a.placeFact(in), a.earlyStartFact(early)), emptyDisksFact(a, to)...)
	p.run = func(ctx context.Context, api service, tell func(phrase)) (outcome, error) {
		to, err := restore(ctx, api, request(), tell)
		if to.GetOvercommit() != "" {
			return leftOff(to.Name, to.Overcommit, in.place()), err
		}
		return restored(to), err
	}
	return p, nil
}

func emptyDisksFact(a viewRequest, to *apipb.BackupUpdate) []fact {
	if len(to.GetEmptyDisks()) == 0 {
		return nil
	}
	return []fact{{a.T("Not backed up, and so empty"), strings.Join(to.EmptyDisks, ", ")}}
}

func restored(to *apipb.BackupUpdate) outcome {
	if to.GetWarning() != "" {
		return outcome{Text: say("%s was restored, but: %s", to.Name, reported(to.Warning)), Made: to.Name, ShowsPage: true}
	}
	if to.GetStarted() {
		return outcome{Text: say("%s runs, and its disks are being copied.", to.Name), Made: to.Name, ShowsPage: true}
	}
	return outcome{Text: say("%s was restored, and is off.", to.GetName()), Made: to.GetName(), ShowsPage: true}
}

var restoreInPlace = wizard{
	title: "Restore a VM", intro: "The VM's disks and settings are replaced with those of the restore point.",
	fields: func(a viewRequest, in input) ([]field, error) {
		return append(pointFields(a, in), field{Name: "was", Kind: "hidden", Value: ofGroup(a.Status, in.get("name"))},
			startAtOnce, copyBandwidth), nil
	},
	byTag: true, back: backToNamed("/points"), prepare: checkReplace,
}

func checkReplace(a viewRequest, in input) (plan, error) {
	g := groupNamed(a.Status, in.get("name"))
	if g == nil {
		return plan{}, fault("there is no VM %q", in.get("name"))
	}
	if groupState(g) != in.get("was") {
		return plan{}, fault("%s has changed since the button was shown, so nothing more was done.", g.Name)
	}
	if err := refuseCheckpoints(a, g); err != nil {
		return plan{}, err
	}
	point, p, err := pointPlan(a, in)
	if err != nil {
		return p, err
	}
	if point.Damage != "" {
		return p, fault("this restore point is damaged: %s. Choose another one", point.Damage)
	}
	early, flags := in.earlyStart()
	p.Title, p.Command = a.T("Restore %s from this backup?", g.Name), pointCommand("restore", point, "--replace")+flags
	p.Warning = a.T("All data that %s wrote since this restore point will be lost, and so will later changes to its settings.", g.Name)
	if !isOff(g) {
		p.Warning += " " + a.T("Its power is cut, and it starts again.")
		p.Command = command("vm stop --hard", shell.Quote(g.Name)) + "\n" + p.Command
		if early == nil {
			p.Command += "\n" + command("vm start", shell.Quote(g.Name))
		}
	}
	p.run = func(ctx context.Context, api service, tell func(phrase)) (outcome, error) {
		return replace(ctx, api, in, tell)
	}
	check := &apipb.BackupRestoreRequest{Point: in.point(), Key: in.secret("key"), Replace: true, AfterStop: !isOff(g), Start: early}
	to, err := checkRestore(a, point, check)
	p.Facts = append(append(p.Facts, a.earlyStartFact(early)), emptyDisksFact(a, to)...)
	if disks := to.GetDroppedDisks(); len(disks) > 0 {
		p.Facts = append(p.Facts, fact{a.T("What is lost"), strings.Join(disks, ", ")})
	}
	return p, err
}

// refuseCheckpoints rejects a VM with checkpoints. The API's own error would mention clusterctl flags.
func refuseCheckpoints(a viewRequest, g *apipb.GroupInfo) error {
	list, err := listCheckpoints(a.ctx, a.api, g.Name)
	if err == nil && len(list.Checkpoints) > 0 {
		return fault("%s has checkpoints, which would not match the restored disks: delete them first, or restore it as a new VM", g.Name)
	}
	return err
}

// replace powers a VM off, restores it, and starts it again if it was running.
func replace(ctx context.Context, api service, in input, tell func(phrase)) (outcome, error) {
	s, err := message(api.Status(ctx, connect.NewRequest(&apipb.StatusRequest{})))
	if err != nil {
		return outcome{}, err
	}
	g := groupNamed(s, in.get("name"))
	if g == nil {
		return outcome{}, fault("there is no VM %q", in.get("name"))
	}
	ran := !isOff(g)
	early, _ := in.earlyStart()
	if ran {
		// Another operation may have started since the confirmation. Do not cut the power for a restore that
		// would be refused.
		check := &apipb.BackupRestoreRequest{Point: in.point(), Key: in.secret("key"), Replace: true, Check: true, AfterStop: true, Start: early}
		if _, err := restore(ctx, api, check, func(phrase) {}); err != nil {
			return outcome{}, err
		}
		if _, err := api.VmStop(ctx, connect.NewRequest(&apipb.VmStopRequest{Name: g.Name, Hard: true, Wait: true})); err != nil {
			return outcome{}, err
		}
	}
	to, err := restore(ctx, api, &apipb.BackupRestoreRequest{Point: in.point(), Key: in.secret("key"), Replace: true, Start: early}, tell)
	if err != nil && ran && early == nil {
		return outcome{}, fault("%s is switched off, and was not restored: %s", g.Name, err)
	}
	if err != nil || !ran || early != nil {
		return restored(to), err
	}
	tell(say("%s starts.", g.Name))
	if err := start(ctx, api, g.Name, ""); err != nil {
		return outcome{}, fault("%s was restored, but does not start: %s", g.Name, err)
	}
	return outcome{Text: say("%s was restored, and was told to start.", g.Name), Made: g.Name, ShowsPage: true}, nil
}
