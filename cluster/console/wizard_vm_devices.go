package console

import (
	"path/filepath"
	"slices"
	"strconv"

	"quorate/cluster/api/apipb"
	"quorate/internal/quantity"
	"quorate/internal/shell"
)

// adding completes a form that adds a device. The form carries the number of devices, so that it adds only one even if the
// browser sends it to a second node.
func (f vmForm) adding(edit func(a viewRequest, m *vmDetails) (vmEdit, error)) wizard {
	count := func(m *vmDetails) string { return strconv.Itoa(len(m.Disks)) + "/" + strconv.Itoa(len(m.Cards)) }
	f.atOnce, f.tab = true, "settings"
	f.fields = func(a viewRequest, _ input, m *vmDetails) ([]field, error) {
		e, err := edit(a, m)
		return append(fieldsOfSettings(e.settings), field{Name: "was", Kind: "hidden", Value: count(m)}), err
	}
	f.prepare = func(a viewRequest, in input, m *vmDetails) (plan, error) {
		if was := in.get("was"); was != "" && was != count(m) {
			return plan{}, fault("the devices of %s have changed since this form was shown: check them before you apply it again", m.Name)
		}
		e, err := edit(a, m)
		if err != nil {
			return plan{}, err
		}
		flags, facts, err := readSettings(a.page, e.settings, in, nil)
		return plan{Facts: facts, Command: command(append(e.command, flags...)...), run: e.run}, err
	}
	return f.wizard()
}

func diskLimitSettings(d *apipb.VmDiskInfo, advanced bool, iops, throughput func(int64)) []vmSetting {
	rate := field{Name: "max-throughput", Label: "Throughput limit", Hint: "As in 100 MiB/s. Empty: no limit.", Advanced: advanced}
	if d.GetMaxThroughput() > 0 {
		rate.Value = sizeOrEmpty(d.MaxThroughput) + "/s"
	}
	return []vmSetting{
		numberSetting(field{
			Name: "max-iops", Label: "IOPS limit", Hint: "Empty: no limit.", Value: numberOrEmpty(d.GetMaxIops()), Advanced: advanced,
		}, "none", iops),
		parsedSetting(rate, "none", quantity.Rate, func(n int64) string { return exactSize(n) + "/s" }, throughput),
	}
}

var addVMDisk = vmForm{
	title: "Add a disk", intro: "The disk is thin provisioned.",
}.adding(func(a viewRequest, m *vmDetails) (vmEdit, error) {
	d := &apipb.VmDiskAdd{}
	settings := append([]vmSetting{
		diskSizeSetting(field{Name: "size", Label: "Size", Hint: "As in 40 GiB.", Must: !a.Administers()}, storeIn(&d.Size)),
		textSetting(choose(field{Name: "volume", Label: "Volume"}, orDefault(a.T("that of the VM"), volumesOf(a)...)...), storeIn(&d.Volume)),
		textSetting(choose(field{Name: "bus", Label: "Bus"}, orDefault(a.T("like the first one"), diskBusOptions...)...), storeIn(&d.Bus)),
	}, diskLimitSettings(nil, true, storeIn(&d.MaxIops), storeIn(&d.MaxThroughput))...)
	if a.Administers() {
		settings = append(settings,
			textSetting(field{Name: "file", Label: "Existing file", Hint: "A file in the VM's directory, instead of a size.", Advanced: true},
				storeIn(&d.Path)),
			textSetting(choose(field{Name: "format", Label: "Format of the file", Advanced: true},
				orDefault(a.T("by its name"), names([]string{"raw", "qcow2"})...)...), storeIn(&d.Format)))
	}
	return vmEdit{
		settings,
		[]string{"vm disk add", shell.Quote(m.Name)},
		changingVM(&apipb.VmChangeRequest{Name: m.Name, Change: &apipb.VmChangeRequest_AddDisk{AddDisk: d}}),
	}, nil
})

// chosenDisk returns the disk in the field "disk".
func chosenDisk(in input, m *vmDetails) (*apipb.VmDiskInfo, error) {
	i := slices.IndexFunc(m.Disks, func(d *apipb.VmDiskInfo) bool { return d.Path == in.get("disk") })
	if i < 0 {
		return nil, fault("%s has no disk %q", m.Name, in.get("disk"))
	}
	return m.Disks[i], nil
}

// deviceHeading names the device of a form in its heading.
func (a viewRequest) deviceHeading(m *vmDetails, title, device string) {
	a.Health.Title = m.Name + ": " + title + " (" + device + ")"
}

var growVMDisk = vmForm{
	title: "Grow a disk", intro: "A disk cannot shrink again. Afterwards, extend the partition in the guest.",
}.editing(func(a viewRequest, in input, m *vmDetails) (vmEdit, error) {
	d, err := chosenDisk(in, m)
	if err != nil {
		return vmEdit{}, err
	}
	a.deviceHeading(m, a.T("Grow a disk"), d.Path)
	grow := &apipb.VmDiskGrow{Disk: d.Path}
	return vmEdit{
		[]vmSetting{diskSizeSetting(field{Name: "size", Label: "Size", Value: sizeOrEmpty(d.Size), Must: true}, storeIn(&grow.Size))},
		[]string{"vm disk grow", shell.Quote(m.Name), shell.Quote(d.Path)},
		changingVM(&apipb.VmChangeRequest{Name: m.Name, Change: &apipb.VmChangeRequest_GrowDisk{GrowDisk: grow}}),
	}, nil
}, "disk")

var setVMDisk = vmForm{
	title: "Change a disk", intro: "Limits apply at once. Another bus applies at the next start, and the guest needs a driver for it.",
}.editing(func(a viewRequest, in input, m *vmDetails) (vmEdit, error) {
	d, err := chosenDisk(in, m)
	if err != nil {
		return vmEdit{}, err
	}
	a.deviceHeading(m, a.T("Change a disk"), d.Path)
	set := &apipb.VmDiskSet{Disk: d.Path}
	return vmEdit{
		append(diskLimitSettings(d, false, into(&set.MaxIops), into(&set.MaxThroughput)),
			textSetting(choose(field{Name: "bus", Label: "Bus", Value: d.Bus}, diskBusOptions...), storeIn(&set.Bus)),
			booleanSetting(tick(field{Name: "backup", Label: "Include it in backups and replicas", Hint: "Otherwise a restored VM gets it empty."},
				!d.NoBackup), func(on bool) { set.NoBackup = new(!on) })),
		[]string{"vm disk set", shell.Quote(m.Name), shell.Quote(d.Path)},
		changingVM(&apipb.VmChangeRequest{Name: m.Name, Change: &apipb.VmChangeRequest_SetDisk{SetDisk: set}}),
	}, nil
}, "disk")

var removeVMDisk = vmForm{
	title: "Remove a disk", intro: "The guest loses the disk. Its file stays on the volume unless you delete it.", tab: "settings",
	fields: func(a viewRequest, in input, m *vmDetails) ([]field, error) {
		_, err := chosenDisk(in, m)
		a.deviceHeading(m, a.T("Remove a disk"), in.get("disk"))
		return []field{carried(in, "disk"), tick(field{Name: "delete", Label: "Delete its file too"}, false)}, err
	},
	prepare: func(a viewRequest, in input, m *vmDetails) (plan, error) {
		d, err := chosenDisk(in, m)
		if err != nil {
			return plan{}, err
		}
		remove := &apipb.VmDiskRemove{Disk: d.Path, Delete: in.ticked("delete")}
		p := plan{
			Facts: []fact{
				{a.T("Disk"), d.Path}, {a.T("Size"), quantity.Text(d.Size)}, {a.T("Delete its file too"), a.yesOrNo(in.get("delete"))},
			},
			Command: command("vm disk remove", shell.Quote(m.Name), shell.Quote(d.Path)),
			run:     changingVM(&apipb.VmChangeRequest{Name: m.Name, Change: &apipb.VmChangeRequest_RemoveDisk{RemoveDisk: remove}}),
		}
		if remove.Delete {
			p.Command += " --delete"
			p.Warning = a.T("The data on this disk is lost when the trash drops it, or at once if the trash is off.")
		}
		return p, nil
	},
}.wizard()

func vlanSetting(current uint32, set func(int64)) vmSetting {
	const highestVLAN = 4094
	return numberSetting(field{Name: "vlan", Label: "VLAN", Hint: "Empty: untagged.", Value: numberOrEmpty(int64(current)), Max: highestVLAN},
		"0", set)
}

var addVMNIC = vmForm{
	title: "Add a NIC", intro: "A NIC connects to a virtual network, or to a bridge that all nodes have.",
}.adding(func(a viewRequest, m *vmDetails) (e vmEdit, err error) {
	n, networks := &apipb.VmCardAdd{}, a.nicNetworks()
	if len(networks) == 0 {
		err = fault("there is no virtual network, and no bridge that all nodes have: add one under Networks")
	}
	return vmEdit{
		[]vmSetting{
			textSetting(choose(field{Name: "network", Label: "Network", Must: true}, networks...), storeIn(&n.Network)),
			vlanSetting(0, func(id int64) { n.Vlan = uint32(id) }),
			textSetting(choose(field{Name: "model", Label: "NIC model"}, orDefault(a.T("like the first one"), nicModelOptions...)...),
				storeIn(&n.Model)),
			textSetting(field{Name: "mac", Label: "MAC address", Hint: "Empty: a new one."}, storeIn(&n.Mac)),
		},
		[]string{"vm nic add", shell.Quote(m.Name)},
		changingVM(&apipb.VmChangeRequest{Name: m.Name, Change: &apipb.VmChangeRequest_AddCard{AddCard: n}}),
	}, err
})

// chosenNIC returns the NIC whose MAC address is in the field "nic".
func chosenNIC(in input, m *vmDetails) (*apipb.VmCardInfo, error) {
	i := slices.IndexFunc(m.Cards, func(n *apipb.VmCardInfo) bool { return n.Mac == in.get("nic") })
	if i < 0 {
		return nil, fault("%s has no NIC %q", m.Name, in.get("nic"))
	}
	return m.Cards[i], nil
}

var setVMNIC = vmForm{
	title: "Change a NIC", intro: "A NIC connects to a virtual network, or to a bridge that all nodes have.",
}.editing(func(a viewRequest, in input, m *vmDetails) (vmEdit, error) {
	n, err := chosenNIC(in, m)
	if err != nil {
		return vmEdit{}, err
	}
	a.deviceHeading(m, a.T("Change a NIC"), n.Mac)
	set, network := &apipb.VmCardSet{Card: n.Mac}, choose(field{Name: "network", Label: "Network", Value: n.Network}, a.nicNetworks()...)
	if !network.offers(n.Network) {
		network.Options = append(network.Options, option{Value: n.Network, Text: n.Network})
	}
	return vmEdit{
		[]vmSetting{
			textSetting(network, into(&set.Network)), vlanSetting(n.Vlan, intoNumber(&set.Vlan)),
			textSetting(choose(field{Name: "model", Label: "NIC model", Value: n.Model}, nicModelOptions...), into(&set.Model)),
			booleanSetting(tick(field{Name: "disconnected", Label: "Disconnected: the guest sees no cable"}, n.Disconnected),
				into(&set.Disconnected)),
		},
		[]string{"vm nic set", shell.Quote(m.Name), shell.Quote(n.Mac)},
		changingVM(&apipb.VmChangeRequest{Name: m.Name, Change: &apipb.VmChangeRequest_SetCard{SetCard: set}}),
	}, nil
}, "nic")

var removeVMNIC = vmForm{
	title: "Remove a NIC", intro: "The guest loses its connection to this network.", tab: "settings",
	fields: func(_ viewRequest, in input, _ *vmDetails) ([]field, error) { return []field{carried(in, "nic")}, nil },
	prepare: func(a viewRequest, in input, m *vmDetails) (plan, error) {
		n, err := chosenNIC(in, m)
		remove := &apipb.VmChangeRequest_RemoveCard{RemoveCard: &apipb.VmCardRemove{Card: n.GetMac()}}
		return plan{
			Facts:   []fact{{a.T("Network"), n.GetNetwork()}, {a.T("MAC address"), n.GetMac()}},
			Command: command("vm nic remove", shell.Quote(m.Name), shell.Quote(n.GetMac())),
			run:     changingVM(&apipb.VmChangeRequest{Name: m.Name, Change: remove}),
		}, err
	},
}.wizard()

var changeVMCD = vmForm{
	title: "CD drive", intro: "A running VM gets the ISO image at once. Upload images under Media.", atOnce: true, tab: "settings",
	fields: func(a viewRequest, _ input, m *vmDetails) ([]field, error) {
		library, err := a.mediaLibrary()
		iso := choose(field{Name: "iso", Label: "ISO image"}, orDefault(a.T("none"), libraryOptions(library, isISO)...)...)
		if iso.Value = m.CD(); !iso.offers(iso.Value) {
			if iso.Value = m.Config.ISO; !iso.offers(iso.Value) {
				iso.Options = append(iso.Options, option{Value: iso.Value, Text: m.CD()})
			}
		}
		return []field{iso, tick(field{Name: "force", Label: "Even if the guest has locked the drive"}, false)}, err
	},
	prepare: func(_ viewRequest, in input, m *vmDetails) (plan, error) {
		r := &apipb.VmMediumRequest{Name: m.Name, Iso: in.get("iso"), Force: in.ticked("force")}
		words, done := []string{"vm eject", shell.Quote(m.Name)}, say("The CD drive of %s is empty.", m.Name)
		if r.Iso != "" {
			words = []string{"vm insert", shell.Quote(m.Name), shell.Quote(r.Iso)}
			done = say("%s is in the CD drive of %s.", filepath.Base(r.Iso), m.Name)
		}
		return plan{Command: command(withSwitches(words, in, "force")...), run: calling(service.VmMedium, r, done)}, nil
	},
}.wizard()

// withSwitches appends a flag for each of the named boxes that is ticked.
func withSwitches(words []string, in input, boxes ...string) []string {
	for _, name := range boxes {
		if in.ticked(name) {
			words = append(words, "--"+name)
		}
	}
	return words
}
