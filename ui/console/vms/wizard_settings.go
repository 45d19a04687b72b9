package vms

import (
	"cmp"
	"slices"

	"quorate/cluster/api/apipb"
	"quorate/resources/vm"
	"quorate/resources/vm/vmsetting"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// setting completes a form for `clusterctl vm set` with the rows of the table that name it. actions may be nil, or returns further fields.
func (f vmForm) setting(form vmsetting.Form, actions func(set *apipb.VmSet) []vmSetting) kit.Wizard {
	return f.editing(func(a kit.Request, _ kit.Input, m *vmDetails) (vmEdit, error) {
		set := &apipb.VmSet{Hardware: &apipb.VmSetHardware{}}
		r := &apipb.VmChangeRequest{Name: m.Name, Change: &apipb.VmChangeRequest_Set{Set: set}, Expected: &apipb.VmSet{}}
		edit := vmEdit{command: kit.Clusterctl("vm set", m.Name), run: changingVM(r)}
		values := vmsetting.Of(m.Config)
		for _, row := range rowsOfForm(form) {
			s := rowSetting(a.Page, row, shownValue(row, values[row.Key]), set, nil)
			if row.Key == "cpu_model" {
				s.Options = cpuModelOptions(a, s.Options)
			}
			edit.settings = append(edit.settings, vmSetting{s.Field, func(value string) ([]string, error) {
				row.Write(r.Expected, values[row.Key])
				return s.read(value)
			}})
		}
		if actions != nil {
			edit.settings = append(edit.settings, actions(set)...)
		}
		return edit, m.Unreadable
	})
}

// cpuModelOptions adds the models that the nodes support. If they are not known, any name can still be typed.
func cpuModelOptions(a kit.Request, options []kit.Option) []kit.Option {
	res, _ := kit.ReadWithin(a, kit.PartTime, kit.Service.ClusterCpu, &apipb.ClusterCpuRequest{})
	for _, model := range res.GetModels() {
		if !(kit.Field{Options: options}).Offers(model) {
			options = append(options, kit.Option{Value: model, Text: model})
		}
	}
	return options
}

// into returns a function that sets an optional field of a request.
func into[T any](optional **T) func(T) { return func(value T) { *optional = &value } }

// intoNumber is into for a narrower number. Number fields accept only what fits 32 bits.
func intoNumber[T int32 | uint32](optional **T) func(int64) {
	return func(n int64) { *optional = new(T(n)) }
}

// storeIn returns a function that sets a field of a request.
func storeIn[T any](to *T) func(T) { return func(value T) { *to = value } }

var setVMSize = vmForm{
	title: "Memory and CPUs",
	intro: "A running VM gets more memory and CPUs at once, up to the maximums that it was started with. " +
		"Other changes apply at its next start.",
}.setting(vmsetting.SizeForm, nil)

var setVMNotes = vmForm{
	title: "Description and tags", intro: "Tags select VMs for searches, backup schedules and the rights of users.",
}.setting(vmsetting.NotesForm, nil)

var setVMBoot = vmForm{
	title: "Start and stop", intro: "The boot device applies from the next start, and the other settings at once.",
}.setting(vmsetting.BootForm, nil)

var setVMFirmware = vmForm{
	title: "Firmware",
	intro: "The firmware, Secure Boot, its certificates and the TPM can be changed only while the VM is off. " +
		"The rest applies at its next start.",
}.setting(vmsetting.FirmwareForm, func(set *apipb.VmSet) []vmSetting {
	h := set.Hardware
	return []vmSetting{
		booleanSetting(kit.Tick(kit.Field{Name: "upgrade-devices", Label: "Add the devices that new VMs get"}, false),
			storeIn(&h.UpgradeDevices)),
		booleanSetting(kit.Tick(kit.Field{Name: "update-certificates", Label: "Add the Secure Boot certificates that new VMs get"}, false),
			storeIn(&h.UpdateCertificates)),
	}
})

// policy completes a form for `clusterctl group set`.
func (f vmForm) policy(settings func(a kit.Request, g *apipb.GroupInfo, r *apipb.GroupSetRequest) []vmSetting) kit.Wizard {
	return f.editing(func(a kit.Request, _ kit.Input, m *vmDetails) (vmEdit, error) {
		if m.Group == nil {
			return vmEdit{}, i18n.Fault("%s is not highly available.", m.Name)
		}
		r := &apipb.GroupSetRequest{Name: m.Name}
		return vmEdit{
			settings: settings(a, m.Group, r), command: kit.Clusterctl("group set", m.Name),
			run: kit.Calling(kit.Service.GroupSet, r, i18n.Say("%s was changed.", m.Name)),
		}, nil
	})
}

var setVMFailover = vmForm{
	title: "Failover", intro: "These settings decide where and in which order the cluster starts the VM. They apply at once.",
}.policy(func(a kit.Request, g *apipb.GroupInfo, r *apipb.GroupSetRequest) []vmSetting {
	p := g.GetPolicy()
	nodes := kit.NodeOptions(a.Status)
	return []vmSetting{
		textSetting(kit.Choose(kit.Field{Name: "priority", Label: "Priority", Value: cmp.Or(p.GetPriority(), "medium")}, a.PriorityOptions()...),
			into(&r.Priority)),
		namesSetting(kit.Field{
			Name: "preferred", Label: "Preferred nodes", Hint: "In the order of your choice.", Options: nodes,
		},
			p.GetPreferred(), "none", func(all []string) { r.Preferred = &apipb.NodeNames{Names: all} }),
		namesSetting(kit.Field{Name: "possible", Label: "Possible nodes", Hint: "If you select none, it may run on all.", Options: nodes},
			p.GetPossible(), "any", func(all []string) { r.Possible = &apipb.NodeNames{Names: all} }),
		textSetting(a.FailbackField(p.GetFailback()), into(&r.Failback)),
		numberSetting(kit.Field{
			Name: "failovers", Label: "Failover limit", Hint: "Empty: no limit.", Value: numberOrEmpty(int64(p.GetMaxFailovers())),
		}, "unlimited", intoNumber(&r.MaxFailovers)),
		durationSetting(kit.Field{
			Name: "failover-period", Label: "Period of the limit", Value: kit.DurationOrEmpty(p.GetFailoverPeriodMs()),
			Must: p.GetFailoverPeriodMs() > 0,
		},
			into(&r.FailoverPeriodMs)),
		namesSetting(kit.Field{
			Name: "after", Label: "Starts after", Hint: "VMs that must run first.",
			Options: kit.GroupOptions(a.Status, g.Name),
		},
			p.GetAfter(), "none", func(all []string) { r.After = &apipb.GroupNames{Names: all} }),
		durationSetting(kit.Field{
			Name: "after-delay", Label: "Start delay", Hint: "How long those VMs must have run.", Value: kit.DurationOrEmpty(p.GetAfterDelayMs()),
		}, into(&r.AfterDelayMs)),
	}
})

var setVMWatch = vmForm{
	title: "Health checks", intro: "The cluster can act if a VM hangs although its node is healthy.",
}.policy(func(a kit.Request, g *apipb.GroupInfo, r *apipb.GroupSetRequest) []vmSetting {
	w := g.GetWatch()
	checks := "none"
	unit := ""
	for _, item := range w.GetItems() {
		before := map[string]string{"agent": "agent,"}[checks]
		switch item.What {
		case "QEMU": // it is listed first, and whenever anything is checked
			checks = "qemu"
		case "guest agent":
			checks = "agent"
		case "disk":
			checks = before + "disk"
		default:
			unit = item.What
		}
	}
	watch := kit.Choose(kit.Field{Name: "watch", Label: "Check", Value: checks}, kit.Option{Value: "none", Text: a.T("none")},
		kit.Option{Value: "qemu", Text: "QEMU"}, kit.Option{Value: "agent", Text: a.T("QEMU and the guest agent")},
		kit.Option{Value: "disk", Text: a.T("QEMU and the disks")},
		kit.Option{Value: "agent,disk", Text: a.T("QEMU, the guest agent and the disks")})
	inGuest := kit.Field{
		Name: "watch-service", Label: "Service in the guest", Hint: "A systemd unit or a command. Empty: none.", Kind: "text", Value: unit,
	}
	return []vmSetting{
		textSetting(watch, func(value string) {
			r.Watch = &apipb.GroupNames{Names: slices.DeleteFunc(splitAt(value, ","), func(what string) bool { return what == "none" })}
		}),
		{inGuest, func(value string) ([]string, error) {
			r.WatchService = &value
			return []string{cmp.Or(value, "none")}, nil
		}},
		textSetting(kit.Choose(kit.Field{Name: "watch-action", Label: "On failure", Value: w.GetAction()}, watchActionOptions(a.Page)...),
			into(&r.WatchAction)),
		durationSetting(kit.Field{
			Name: "watch-after", Label: "Tolerate a failure for", Hint: "Empty: the default.", Value: kit.DurationOrEmpty(w.GetAfterMs()),
		}, into(&r.WatchAfterMs)),
		numberSetting(kit.Field{
			Name: "watch-limit", Label: "Limit of actions", Hint: "Empty: the default.", Value: numberOrEmpty(int64(w.GetLimit())), Advanced: true,
		}, "0", intoNumber(&r.WatchLimit)),
		durationSetting(kit.Field{
			Name: "watch-period", Label: "Period of the limit", Hint: "Empty: the default.", Value: kit.DurationOrEmpty(w.GetPeriodMs()),
			Advanced: true,
		}, into(&r.WatchPeriodMs)),
	}
})

var (
	diskBusOptions  = kit.NameOptions(vm.DiskBuses)
	nicModelOptions = kit.NameOptions(vm.CardModels)
)
