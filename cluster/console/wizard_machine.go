package console

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/cloudinit"
	"quorate/internal/shell"
)

var newMachine = wizard{
	title: "New VM", intro: "The VM gets a disk on a shared volume. If it is highly available, the cluster keeps it running.", byTag: true,
	from: "/machines",
	fields: func(a viewRequest, in input) ([]field, error) {
		basic, advanced, err := newMachineSettings(a, &apipb.VmCreateRequest{Hardware: &apipb.VmHardware{}})
		fields := slices.Concat([]field{{Name: "name", Label: "Name", Kind: "text", Must: true}}, fieldsOfSettings(basic), a.protectFields(true))
		return slices.Concat(fields, advancedFields(fieldsOfSettings(advanced)...), cloudInitFields(in)), err
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		r := &apipb.VmCreateRequest{Name: in.get("name"), Hardware: &apipb.VmHardware{}}
		basic, advanced, err := newMachineSettings(a, r)
		if err = cmp.Or(checkNewVMName(a.Status, r.Name), err); err != nil {
			return plan{}, err
		}
		flags, facts, err := readSettings(a.page, slices.Concat(basic, advanced), in, nil)
		if err != nil {
			return plan{}, err
		}
		if r.DiskSize == 0 && r.Image == "" { // with an image, the default is its size
			return plan{}, fault("%s: this field is required.", a.T("Disk"))
		}
		if i := slices.Index(flags, "--disk"); i >= 0 {
			flags[i] = "--disk-size"
		}
		seed, seedFlags, err := cloudInitOf(in, len(r.Networks))
		if r.CloudInit = seed; seed != nil {
			facts = append(facts, fact{"cloud-init", a.T("yes")})
		}
		p := plan{
			Title: a.T("Create %s?", r.Name), Facts: facts,
			Command: command(slices.Concat([]string{"vm create", shell.Quote(r.Name)}, flags, seedFlags)...),
		}
		err = cmp.Or(err, p.creates(a, in, r.Name, r.Volume, func(ctx context.Context, api service) (string, error) {
			res, err := message(api.VmCreate(ctx, connect.NewRequest(r)))
			return res.GetVolume(), err
		}))
		return p, err
	},
}

// newMachineSettings returns the settings of a new VM, which write to r.
func newMachineSettings(a viewRequest, r *apipb.VmCreateRequest) (basic, advanced []vmSetting, err error) {
	volumes := volumesOf(a)
	if len(volumes) == 0 {
		return nil, nil, errNoVolume
	}
	library, err := a.mediaLibrary()
	h, none, usual := r.Hardware, a.T("none"), a.T("as usual for the system")
	isos := orDefault(none, libraryOptions(library, isISO)...)
	basic = []vmSetting{
		textSetting(choose(field{Name: "os", Label: "System", Hint: "Determines the hardware defaults."}, a.systemOptions()...), storeIn(&h.Os)),
		textSetting(choose(field{Name: "volume", Label: "Volume"}, volumes...), storeIn(&r.Volume)),
		memorySetting(field{Name: "memory", Label: "Memory", Value: "4 GiB", Must: true}, storeIn(&r.MemoryMib)),
		numberSetting(field{Name: "cpus", Label: "CPUs", Value: "2", Must: true}, "0", func(n int64) { r.Cpus = int32(n) }),
		diskSizeSetting(field{Name: "disk", Label: "Disk", Hint: "The disk is thin provisioned.", Value: "40 GiB"}, storeIn(&r.DiskSize)),
		textSetting(choose(field{Name: "iso", Label: "ISO image", Hint: "Upload images under Media."}, isos...), storeIn(&r.Iso)),
		textSetting(choose(field{Name: "drivers", Label: "Drivers CD", Hint: "A second CD drive, as for virtio-win.iso."}, isos...),
			storeIn(&h.Drivers)),
	}
	if a.Administers() {
		images := orDefault(none, libraryOptions(library, isDiskImage)...)
		basic = append(basic, textSetting(choose(field{Name: "image", Label: "Image for the disk"}, images...), storeIn(&r.Image)))
	}
	basic = append(basic,
		textSetting(choose(field{Name: "network", Label: "Network"}, orDefault(none, a.nicNetworks()...)...),
			func(network string) { r.Networks = []string{network} }),
		tagsSetting(field{Hint: "Separate them with commas.", Must: !a.Administers()}, a.tagsOfNewVM(), storeIn(&h.Tags)))
	choice := func(f field, options ...option) field { return choose(f, orDefault(usual, options...)...) }
	return basic, []vmSetting{
		textSetting(field{Name: "description", Label: "Description", Kind: "lines"}, storeIn(&h.Description)),
		textSetting(choice(field{Name: "firmware", Label: "Firmware"}, firmwareOptions...), storeIn(&h.Firmware)),
		booleanSetting(choice(field{Name: "secure-boot", Label: "Secure Boot"}, a.booleanOptions()...), into(&h.SecureBoot)),
		booleanSetting(choice(field{Name: "tpm", Label: "TPM"}, a.booleanOptions()...), into(&h.Tpm)),
		textSetting(choice(field{Name: "disk-bus", Label: "Disk bus"}, diskBusOptions...), storeIn(&h.DiskBus)),
		textSetting(choice(field{Name: "card", Label: "NIC model"}, nicModelOptions...), storeIn(&h.CardModel)),
		textSetting(choice(field{Name: "boot", Label: "Boot from"}, a.bootOptions()...), storeIn(&h.Boot)),
		memorySetting(field{Name: "max-memory", Label: "Maximum memory", Hint: "Empty: none can be added while the VM runs."},
			storeIn(&h.MaxMemoryMib)),
		numberSetting(field{Name: "max-cpus", Label: "Maximum CPUs", Hint: "Empty: none can be added while the VM runs."}, "none",
			func(n int64) { h.MaxCpus = int32(n) }),
	}, err
}

// tagsOfNewVM returns the tag that a VM needs if an administrator by tag creates it.
func (p page) tagsOfNewVM() []string {
	for _, g := range p.User.grants.All() {
		if tags := []string{g.Tag}; !p.Administers() && p.AdministersVM(tags) {
			return tags
		}
	}
	return nil
}

func advancedFields(fields ...field) []field {
	for i := range fields {
		fields[i].Advanced = true
	}
	return fields
}

func (p page) protectFields(start bool) []field {
	return []field{
		p.placeField(false), tick(field{Name: "protect", Label: "Make it highly available"}, true),
		tick(field{Name: "start", Label: "Start it"}, start),
	}
}

// creates completes the plan of a new VM by what protectFields ask for. create returns the VM's volume.
func (p *plan) creates(a viewRequest, in input, name, volume string, create func(context.Context, service) (string, error)) error {
	if in.ticked("protect") {
		p.Command += "\n" + protectCommands(name, volume, in.place(), in.ticked("start"))
		p.Facts = append(p.Facts, a.placeFact(in))
	} else if in.ticked("start") {
		return fault("the cluster starts only VMs that are highly available: choose both, or do not start it")
	}
	p.Facts = append(p.Facts, fact{a.T("Make it highly available"), a.yesOrNo(in.get("protect"))},
		fact{a.T("Start it"), a.yesOrNo(in.get("start"))})
	p.run = func(ctx context.Context, api service, tell func(phrase)) (outcome, error) {
		tell(say("%s is being created.", name))
		stop := reportCopy(ctx, api, name, tell)
		volume, err := create(ctx, api)
		if stop(); err != nil || !in.ticked("protect") {
			return outcome{
				Text: say("%s was created on %s.", name, volume), Made: name,
				Next: []link{{"/wizard?do=protect&name=" + escape(name), "Make a VM highly available"}},
			}, err
		}
		return protect(ctx, api, &apipb.VmAddRequest{Name: name, Volume: volume, Place: in.place()}, in.ticked("start"), tell)
	}
	return nil
}

// cloudInitFields asks for a cloud-config only in the last step, because it may contain passwords.
func cloudInitFields(in input) []field {
	fields := advancedFields(
		field{Kind: "heading", Label: "cloud-init", Hint: "Configures a cloud image at its first boot. Leave it empty for other guests."},
		field{Name: "ssh-keys", Label: "Public SSH keys", Hint: "One on each line.", Kind: "lines"},
		field{Name: "hostname", Label: "Host name", Hint: "Empty: the name of the VM.", Kind: "text"},
		field{Name: "address", Label: "Static address", Hint: "As in 192.0.2.10/24. Empty: DHCP.", Kind: "text"},
		field{Name: "gateway", Label: "Gateway", Kind: "text"},
		field{Name: "dns", Label: "DNS servers", Hint: "Separate them with commas.", Kind: "text"},
		tick(field{Name: "with-user-data", Label: "Enter a #cloud-config on the next page"}, false),
	)
	if in.ticked("with-user-data") {
		fields = append(fields, field{Name: "user-data", Label: "#cloud-config", Kind: "secret-lines", Must: true})
	}
	return fields
}

// cloudInitOf returns what cloudInitFields were given, or nil, and the flags for the same.
func cloudInitOf(in input, nics int) (*apipb.CloudInit, []string, error) {
	c := cloudinit.Config{
		Keys:     []byte(in.get("ssh-keys")),
		Hostname: in.get("hostname"), Address: in.get("address"), Gateway: in.get("gateway"), DNS: in.list("dns"),
	}
	flags := flagged("--hostname", c.Hostname, "--address", c.Address, "--gateway", c.Gateway, "--dns", strings.Join(c.DNS, ","))
	if len(c.Keys) > 0 {
		flags = append(flags, "--ssh-key", "KEYS-FILE")
	}
	if in.ticked("with-user-data") {
		c.UserData, flags = []byte(strings.ReplaceAll(in.secret("user-data"), "\r\n", "\n")), append(flags, "--cloud-init", "FILE")
	}
	if c.Empty() {
		return nil, flags, nil
	}
	return &apipb.CloudInit{UserData: c.UserData, SshKeys: c.Keys, Hostname: c.Hostname, Address: c.Address, Gateway: c.Gateway, Dns: c.DNS},
		flags, c.Check(nics)
}

// exactSize formats a size for a command, in the largest unit that is exact.
func exactSize(bytes int64) string {
	for _, unit := range []struct {
		name  string
		bytes int64
	}{{"GiB", 1 << 30}, {"MiB", 1 << 20}} {
		if bytes%unit.bytes == 0 {
			return fmt.Sprint(bytes/unit.bytes, unit.name)
		}
	}
	return fmt.Sprint(bytes, "B")
}
