package vms

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/pages/media"
	"quorate/cluster/console/internal/ui"
	"quorate/cluster/console/internal/vmstart"
	"quorate/internal/quantity"
)

var importMachine = ui.Wizard{
	Title: "Import a VM",
	Intro: "From VMware, Hyper-V, VirtualBox or KVM: an OVA, or the disks. First upload the files under Media.",
	Back:  ui.BackTo("/machines"), ShowsJob: true,
	Fields: func(a ui.Request, _ ui.Input) ([]ui.Field, error) {
		library, err := media.Library(a)
		files := media.Options(library, media.IsImportable)
		if err == nil && len(files) == 0 {
			err = i18n.Fault("there is nothing to import: upload the files under Media")
		}
		if err == nil && len(ui.VolumesOf(a)) == 0 {
			err = ui.ErrNoVolume
		}
		settings := importSettings(a, &apipb.VmImportRequest{Hardware: &apipb.VmHardware{}}, media.Options(library, media.IsISO))
		return append([]ui.Field{
			{Name: "files", Label: "Files", Hint: "All selected disks become part of one VM.", Kind: "several", Options: files, Must: true},
			{Name: "name", Label: "Name", Hint: "Empty: as in the files.", Kind: "text"},
		}, append(fieldsOfSettings(settings), vmstart.Field(a.Page, false), vmstart.EarlyField, vmstart.BandwidthField)...), err
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		r := &apipb.VmImportRequest{Name: in.Get("name"), Files: in.All("files"), Hardware: &apipb.VmHardware{}}
		flags, _, err := readSettings(a.Page, importSettings(a, r, nil), in, nil)
		if err != nil {
			return ui.Plan{}, err
		}
		if proto.Size(r.Hardware) == 0 {
			r.Hardware = nil // a cluster in an earlier format refuses even an empty one
		}
		early, earlyFlags := vmstart.Early(in)
		r.Start = early
		if early != nil {
			r.Place = vmstart.Place(in)
			earlyFlags = earlyFlags.And(vmstart.Flag(r.Place))
		}
		check := proto.CloneOf(r)
		check.Check, check.SkipManifest = true, true // reading all disks takes long, and the import does it
		m, err := ui.Message(a.API.VmImport(a.Ctx, connect.NewRequest(check)))
		if err != nil {
			return ui.Plan{}, err
		}
		if len(m.Needs) > 0 {
			return ui.Plan{}, errors.New(strings.Join(m.Needs, "; "))
		}
		r.Name = m.Name // the name that the user confirms
		line := ui.Clusterctl("vm import", r.Files...).With("--name", r.Name).And(flags).And(earlyFlags)
		if early == nil {
			line = line.Then(protectCommands(&apipb.VmAddRequest{Name: m.Name, Volume: m.Volume, Place: vmstart.Place(in)}, false))
		}
		return ui.Plan{
			Title: a.T("Import %s?", m.Name), Warning: strings.Join(m.Left, "; "), Command: line,
			Facts: append(importFacts(a.Page, m), vmstart.Fact(a.Page, in), vmstart.EarlyFact(a.Page, early)),
			Run: func(ctx context.Context, api ui.Service, tell func(i18n.Phrase)) (ui.Outcome, error) {
				tell(i18n.Say("The disks are being copied."))
				stop := reportCopy(ctx, api, m.Name, tell)
				res, err := ui.Message(api.VmImport(ctx, connect.NewRequest(r)))
				stop()
				if err != nil {
					return ui.Outcome{}, err
				} else if res.Warning != "" {
					return vmstart.LeftOff(res.Name, res.Warning, r.Place), nil
				} else if res.Started {
					return ui.Outcome{Text: i18n.Say("%s runs, and its disks are being copied.", res.Name), Made: res.Name, ShowsPage: true}, nil
				}
				return protect(ctx, api, &apipb.VmAddRequest{Name: res.Name, Volume: res.Volume, Place: vmstart.Place(in)}, false, tell)
			},
		}, nil
	},
}

// importFacts describes the VM that an import would create.
func importFacts(p *ui.Page, m *apipb.VmImportResponse) []ui.Fact {
	var disks, nics []string
	for _, d := range m.Disks {
		disks = append(disks, quantity.Text(d.Size)+", "+d.Bus)
	}
	for _, c := range m.Cards {
		nics = append(nics, c.Network+", "+c.Model)
	}
	return []ui.Fact{
		{Name: p.T("Memory"), Text: quantity.Text(m.MemoryMib << 20)},
		{Name: p.T("CPUs"), Text: strconv.Itoa(int(m.Cpus))},
		{Name: p.T("System"), Text: systemName(p, m.Os)},
		{Name: p.T("Firmware"), Text: strings.ToUpper(m.Firmware)},
		{Name: p.T("Disks"), Text: strings.Join(disks, "; ")},
		{Name: p.T("NICs"), Text: cmp.Or(strings.Join(nics, "; "), p.T("none"))},
		{Name: p.T("Directory"), Text: m.Folder},
	}
}

// importSettings returns the settings of an import, which write to r.
func importSettings(a ui.Request, r *apipb.VmImportRequest, isos []ui.Option) []vmSetting {
	unchanged := a.T("as the files say")
	rows := &newVMRows{page: a.Page, request: r, isos: isos, imports: true}
	basic := []vmSetting{
		textSetting(ui.Choose(ui.Field{Name: "volume", Label: "Volume"}, ui.VolumesOf(a)...), storeIn(&r.Volume)),
		rows.take("memory_mib", nil),
		rows.take("cpus", nil),
		textSetting(ui.Choose(ui.Field{Name: "network", Label: "Network"}, ui.OrDefault(unchanged, a.NicNetworks()...)...),
			func(network string) { r.Networks = []*apipb.ImportNetwork{{Network: network}} }),
		rows.take("os", nil),
		rows.take("firmware", nil),
	}
	return slices.Concat(basic, rows.rest(), deviceKindSettings(unchanged, r.Hardware), []vmSetting{
		textSetting(ui.Field{Name: "vm", Label: "VM of the appliance", Hint: "Needed if the appliance has several.", Advanced: true},
			storeIn(&r.Vm)),
		textSetting(ui.Field{Name: "boot-disk", Label: "File of the boot disk", Hint: "Empty: as in the files.", Advanced: true},
			storeIn(&r.BootDisk)),
		booleanSetting(ui.Tick(ui.Field{Name: "discard-state", Label: "Import a suspended VM without its memory", Advanced: true}, false),
			storeIn(&r.DiscardState)),
		booleanSetting(ui.Tick(ui.Field{Name: "skip-manifest", Label: "Do not compare the files with their manifest", Advanced: true}, false),
			storeIn(&r.SkipManifest)),
	})
}
