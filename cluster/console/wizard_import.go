package console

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
	"quorate/internal/quantity"
	"quorate/internal/shell"
)

var importMachine = wizard{
	title: "Import a VM",
	intro: "From VMware, Hyper-V, VirtualBox or KVM: an OVA, or the disks. First upload the files under Media.",
	from:  "/machines",
	fields: func(a viewRequest, _ input) ([]field, error) {
		library, err := a.mediaLibrary()
		files := libraryOptions(library, isImportable)
		if err == nil && len(files) == 0 {
			err = fault("there is nothing to import: upload the files under Media")
		}
		if err == nil && len(volumesOf(a)) == 0 {
			err = errNoVolume
		}
		return append([]field{
			{Name: "files", Label: "Files", Hint: "All selected disks become part of one VM.", Kind: "several", Options: files, Must: true},
			{Name: "name", Label: "Name", Hint: "Empty: as in the files.", Kind: "text"},
		}, append(fieldsOfSettings(importSettings(a, &apipb.VmImportRequest{Hardware: &apipb.VmHardware{}})),
			a.placeField(false), startAtOnce, copyBandwidth)...), err
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		r := &apipb.VmImportRequest{Name: in.get("name"), Files: in.all("files"), Hardware: &apipb.VmHardware{}}
		flags, _, err := readSettings(a.page, importSettings(a, r), in, nil)
		if err != nil {
			return plan{}, err
		}
		if proto.Size(r.Hardware) == 0 {
			r.Hardware = nil // a cluster in an earlier format refuses even an empty one
		}
		early, earlyFlags := in.earlyStart()
		r.Start = early
		if early != nil {
			r.Place = in.place()
			earlyFlags += placeFlag(r.Place)
		}
		check := proto.CloneOf(r)
		check.Check, check.SkipManifest = true, true // reading all disks takes long, and the import does it
		m, err := message(a.api.VmImport(a.ctx, connect.NewRequest(check)))
		if err != nil {
			return plan{}, err
		}
		if len(m.Needs) > 0 {
			return plan{}, errors.New(strings.Join(m.Needs, "; "))
		}
		line := command(slices.Concat([]string{"vm import", quotedWords(r.Files), "--name", shell.Quote(m.Name)}, flags)...) + earlyFlags
		if early == nil {
			line += "\n" + protectCommands(m.Name, m.Volume, in.place(), false)
		}
		return plan{
			Title: a.T("Import %s?", m.Name), Warning: strings.Join(m.Left, "; "), Command: line,
			Facts: append(a.importFacts(m), a.placeFact(in), a.earlyStartFact(early)),
			run: func(ctx context.Context, api service, tell func(phrase)) (outcome, error) {
				tell(say("The disks are being copied."))
				stop := reportCopy(ctx, api, m.Name, tell)
				res, err := message(api.VmImport(ctx, connect.NewRequest(r)))
				if stop(); err != nil {
					return outcome{}, err
				} else if res.Warning != "" {
					return leftOff(res.Name, res.Warning, r.Place), nil
				} else if res.Started {
					return outcome{Text: say("%s runs, and its disks are being copied.", res.Name), Made: res.Name, ShowsPage: true}, nil
				}
				return protect(ctx, api, &apipb.VmAddRequest{Name: res.Name, Volume: res.Volume, Place: in.place()}, false, tell)
			},
		}, nil
	},
}

// importFacts describes the VM that an import would create.
func (p page) importFacts(m *apipb.VmImportResponse) []fact {
	var disks, nics []string
	for _, d := range m.Disks {
		disks = append(disks, quantity.Text(d.Size)+", "+d.Bus)
	}
	for _, c := range m.Cards {
		nics = append(nics, c.Network+", "+c.Model)
	}
	return []fact{
		{p.T("Memory"), quantity.Text(m.MemoryMib << 20)},
		{p.T("CPUs"), strconv.Itoa(int(m.Cpus))},
		{p.T("System"), p.SystemName(m.Os)},
		{p.T("Firmware"), strings.ToUpper(m.Firmware)},
		{p.T("Disks"), strings.Join(disks, "; ")},
		{p.T("NICs"), cmp.Or(strings.Join(nics, "; "), p.T("none"))},
		{p.T("Directory"), m.Folder},
	}
}

// importSettings returns the settings of an import, which write to r.
func importSettings(a viewRequest, r *apipb.VmImportRequest) []vmSetting {
	h, unchanged := r.Hardware, a.T("as the files say")
	advanced := func(f field, options ...option) field {
		f.Advanced = true
		return choose(f, orDefault(unchanged, options...)...)
	}
	return []vmSetting{
		textSetting(choose(field{Name: "volume", Label: "Volume"}, volumesOf(a)...), storeIn(&r.Volume)),
		memorySetting(field{Name: "memory", Label: "Memory", Hint: "Empty: as in the files."}, storeIn(&r.MemoryMib)),
		numberSetting(field{Name: "cpus", Label: "CPUs", Hint: "Empty: as in the files."}, "0", func(n int64) { r.Cpus = int32(n) }),
		textSetting(choose(field{Name: "network", Label: "Network"}, orDefault(unchanged, a.nicNetworks()...)...),
			func(network string) { r.Networks = []*apipb.ImportNetwork{{Network: network}} }),
		textSetting(choose(field{Name: "os", Label: "System"}, orDefault(unchanged, a.systemOptions()...)...), storeIn(&r.Os)),
		textSetting(choose(field{Name: "firmware", Label: "Firmware"}, orDefault(unchanged, firmwareOptions...)...), storeIn(&r.Firmware)),
		booleanSetting(advanced(field{Name: "secure-boot", Label: "Secure Boot"}, a.booleanOptions()...), into(&h.SecureBoot)),
		booleanSetting(advanced(field{Name: "tpm", Label: "TPM"}, a.booleanOptions()...), into(&h.Tpm)),
		textSetting(advanced(field{Name: "disk-bus", Label: "Disk bus"}, diskBusOptions...), storeIn(&h.DiskBus)),
		textSetting(advanced(field{Name: "card", Label: "NIC model"}, nicModelOptions...), storeIn(&h.CardModel)),
		textSetting(field{Name: "vm", Label: "VM of the appliance", Hint: "Needed if the appliance has several.", Advanced: true},
			storeIn(&r.Vm)),
		textSetting(field{Name: "boot-disk", Label: "File of the boot disk", Hint: "Empty: as in the files.", Advanced: true},
			storeIn(&r.BootDisk)),
		booleanSetting(tick(field{Name: "discard-state", Label: "Import a suspended VM without its memory", Advanced: true}, false),
			storeIn(&r.DiscardState)),
		booleanSetting(tick(field{Name: "skip-manifest", Label: "Do not compare the files with their manifest", Advanced: true}, false),
			storeIn(&r.SkipManifest)),
	}
}
