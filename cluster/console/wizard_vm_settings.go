package console

import (
	"cmp"
	"slices"
	"strconv"

	"quorate/cluster/api/apipb"
	"quorate/internal/shell"
	"quorate/resources/vm"
)

// setting completes a form for `clusterctl vm set`.
func (f vmForm) setting(settings func(a viewRequest, m *vmDetails, set *apipb.VmSet) []vmSetting) wizard {
	return f.editing(func(a viewRequest, _ input, m *vmDetails) (vmEdit, error) {
		set := &apipb.VmSet{Hardware: &apipb.VmSetHardware{}}
		return vmEdit{
			settings(a, m, set),
			[]string{"vm set", shell.Quote(m.Name)},
			changingVM(&apipb.VmChangeRequest{Name: m.Name, Change: &apipb.VmChangeRequest_Set{Set: set}}),
		}, m.Unreadable
	})
}

// into returns a function that sets an optional field of a request.
func into[T any](optional **T) func(T) { return func(value T) { *optional = &value } }

// intoNumber is into for a narrower number. Number fields accept only what fits 32 bits.
func intoNumber[T int32 | uint32](optional **T) func(int64) {
	return func(n int64) { *optional = new(T(n)) }
}

// storeIn returns a function that sets a field of a request.
func storeIn[T any](to *T) func(T) { return func(value T) { *to = value } }

var cpuModelOptions = names([]string{"cluster", "host", "x86-64-v2", "x86-64-v3"})

var setVMSize = vmForm{
	title: "Memory and CPUs",
	intro: "A running VM gets more memory and CPUs at once, up to the maximums that it was started with. " +
		"Other changes apply at its next start.",
}.setting(func(_ viewRequest, m *vmDetails, set *apipb.VmSet) []vmSetting {
	c := m.Config
	return []vmSetting{
		memorySetting(field{Name: "memory", Label: "Memory", Value: sizeOrEmpty(c.MemoryMiB << 20), Must: true}, into(&set.MemoryMib)),
		numberSetting(field{Name: "cpus", Label: "CPUs", Value: strconv.Itoa(c.CPUs), Must: true}, "0", intoNumber(&set.Cpus)),
		memorySetting(field{
			Name: "max-memory", Label: "Maximum memory", Hint: "Empty: none can be added while the VM runs.",
			Value: sizeOrEmpty(c.MaxMemoryMiB << 20),
		}, into(&set.MaxMemoryMib)),
		numberSetting(field{
			Name: "max-cpus", Label: "Maximum CPUs", Hint: "Empty: none can be added while the VM runs.", Value: numberOrEmpty(int64(c.MaxCPUs)),
		}, "none", intoNumber(&set.MaxCpus)),
		numberSetting(field{Name: "sockets", Label: "Sockets", Value: strconv.Itoa(max(1, c.Sockets)), Advanced: true}, "0",
			intoNumber(&set.Sockets)),
		textSetting(field{Name: "cpu-model", Label: "CPU model", Value: c.CPUModel, Options: cpuModelOptions, Must: true, Advanced: true},
			into(&set.CpuModel)),
	}
})

var setVMNotes = vmForm{
	title: "Description and tags", intro: "Tags select VMs for searches, backup schedules and the rights of users.",
}.setting(func(_ viewRequest, m *vmDetails, set *apipb.VmSet) []vmSetting {
	return []vmSetting{
		textSetting(field{Name: "description", Label: "Description", Kind: "lines", Value: m.Config.Description}, into(&set.Description)),
		tagsSetting(field{Hint: "Separate them with commas."}, m.Config.Tags, func(all []string) { set.Tags = &apipb.VmTags{All: all} }),
	}
})

var setVMBoot = vmForm{
	title: "Start and stop", intro: "The boot device applies from the next start, and the other settings at once.",
}.setting(func(a viewRequest, m *vmDetails, set *apipb.VmSet) []vmSetting {
	c := m.Config
	return []vmSetting{
		textSetting(choose(field{Name: "boot", Label: "Boot from", Value: c.Boot}, a.bootOptions()...), into(&set.Boot)),
		textSetting(choose(field{Name: "on-shutdown", Label: "When the guest shuts down", Value: c.OnShutdown}, a.shutdownOptions()...),
			into(&set.OnShutdown)),
		durationSetting(field{
			Name: "stop-timeout", Label: "Shutdown timeout", Hint: "After this time the power is cut.", Value: shortDuration(c.StopTime()),
		}, into(&set.StopTimeoutMs)),
		textSetting(choose(field{
			Name: "freeze", Label: "Freeze for backups", Hint: "The guest agent freezes the file systems for backups and replicas.", Value: c.Freeze,
		}, a.freezeOptions()...), into(&set.Hardware.Freeze)),
		durationSetting(field{
			Name: "freeze-every", Label: "Freeze for a replica every", Hint: "Empty: one hour.", Advanced: true,
			Value: shortMilliseconds(c.FreezeEvery.Milliseconds()),
		}, into(&set.Hardware.FreezeEveryMs)),
	}
})

var setVMFirmware = vmForm{
	title: "Firmware",
	intro: "The firmware, Secure Boot, its certificates and the TPM can be changed only while the VM is off. " +
		"The rest applies at its next start.",
}.setting(func(a viewRequest, m *vmDetails, set *apipb.VmSet) []vmSetting {
	c, h := m.Config, set.Hardware
	return []vmSetting{
		textSetting(choose(field{
			Name: "firmware", Label: "Firmware", Hint: "A guest boots only with the firmware for which it was installed.", Value: c.Firmware,
		}, firmwareOptions...), into(&h.Firmware)),
		booleanSetting(choose(field{Name: "secure-boot", Label: "Secure Boot", Value: strconv.FormatBool(c.SecureBoot)}, a.booleanOptions()...),
			into(&h.SecureBoot)),
		booleanSetting(choose(field{Name: "tpm", Label: "TPM", Value: strconv.FormatBool(c.TPM)}, a.booleanOptions()...), into(&h.Tpm)),
		textSetting(choose(field{Name: "clock", Label: "Hardware clock", Value: c.Clock}, a.clockOptions()...), into(&h.Clock)),
		textSetting(field{Name: "machine-type", Label: "Machine type", Value: c.MachineType, Options: names([]string{"latest"}), Must: true},
			into(&h.MachineType)),
		booleanSetting(tick(field{Name: "upgrade-devices", Label: "Add the devices that new VMs get"}, false), storeIn(&h.UpgradeDevices)),
		booleanSetting(tick(field{Name: "update-certificates", Label: "Add the Secure Boot certificates that new VMs get"}, false),
			storeIn(&h.UpdateCertificates)),
	}
})

// policy completes a form for `clusterctl group set`.
func (f vmForm) policy(settings func(a viewRequest, g *apipb.GroupInfo, r *apipb.GroupSetRequest) []vmSetting) wizard {
	return f.editing(func(a viewRequest, _ input, m *vmDetails) (vmEdit, error) {
		if m.Group == nil {
			return vmEdit{}, fault("%s is not highly available.", m.Name)
		}
		r := &apipb.GroupSetRequest{Name: m.Name}
		return vmEdit{
			settings(a, m.Group, r), []string{"group set", shell.Quote(m.Name)}, calling(service.GroupSet, r, say("%s was changed.", m.Name)),
		}, nil
	})
}

var setVMFailover = vmForm{
	title: "Failover", intro: "These settings decide where and in which order the cluster starts the VM. They apply at once.",
}.policy(func(a viewRequest, g *apipb.GroupInfo, r *apipb.GroupSetRequest) []vmSetting {
	p := g.GetPolicy()
	var nodes []option
	for _, n := range a.Status.Nodes {
		nodes = append(nodes, option{Value: n.Name})
	}
	return []vmSetting{
		textSetting(choose(field{Name: "priority", Label: "Priority", Value: cmp.Or(p.GetPriority(), "medium")}, a.vmPriorityOptions()...),
			into(&r.Priority)),
		namesSetting(field{Name: "preferred", Label: "Preferred nodes", Hint: "Separated by commas, the most preferred first.", Options: nodes},
			p.GetPreferred(), "none", func(all []string) { r.Preferred = &apipb.NodeNames{Names: all} }),
		namesSetting(field{Name: "possible", Label: "Possible nodes", Hint: "Separated by commas. Empty: all nodes.", Options: nodes},
			p.GetPossible(), "any", func(all []string) { r.Possible = &apipb.NodeNames{Names: all} }),
		textSetting(field{
			Name: "failback", Label: "Failback", Hint: "`never`, `at-once`, or hours of the day in UTC, as in `22-6`.", Must: true,
			Value: cmp.Or(p.GetFailback(), "never"), Options: a.failbackOptions(),
		}, into(&r.Failback)),
		numberSetting(field{
			Name: "failovers", Label: "Failover limit", Hint: "Empty: no limit.", Value: numberOrEmpty(int64(p.GetMaxFailovers())),
		}, "unlimited", intoNumber(&r.MaxFailovers)),
		durationSetting(field{Name: "failover-period", Label: "Period of the limit", Value: shortMilliseconds(p.GetFailoverPeriodMs())},
			into(&r.FailoverPeriodMs)),
		namesSetting(field{Name: "after", Label: "Starts after", Hint: "VMs that must run first, separated by commas."},
			p.GetAfter(), "none", func(all []string) { r.After = &apipb.GroupNames{Names: all} }),
		durationSetting(field{
			Name: "after-delay", Label: "Start delay", Hint: "How long those VMs must have run.", Value: shortMilliseconds(p.GetAfterDelayMs()),
		}, into(&r.AfterDelayMs)),
	}
})

var setVMWatch = vmForm{
	title: "Health checks", intro: "The cluster can act if a VM hangs although its node is healthy.",
}.policy(func(a viewRequest, g *apipb.GroupInfo, r *apipb.GroupSetRequest) []vmSetting {
	w, checks, unit := g.GetWatch(), "none", ""
	for _, item := range w.GetItems() {
		switch before := map[string]string{"agent": "agent,"}[checks]; item.What {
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
	watch := choose(field{Name: "watch", Label: "Check", Value: checks}, option{Value: "none", Text: a.T("none")},
		option{Value: "qemu", Text: "QEMU"}, option{Value: "agent", Text: a.T("QEMU and the guest agent")},
		option{Value: "disk", Text: a.T("QEMU and the disks")}, option{Value: "agent,disk", Text: a.T("QEMU, the guest agent and the disks")})
	inGuest := field{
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
		textSetting(choose(field{Name: "watch-action", Label: "On failure", Value: w.GetAction()}, a.watchActionOptions()...),
			into(&r.WatchAction)),
		durationSetting(field{
			Name: "watch-after", Label: "Tolerate a failure for", Hint: "Empty: the default.", Value: shortMilliseconds(w.GetAfterMs()),
		}, into(&r.WatchAfterMs)),
		numberSetting(field{
			Name: "watch-limit", Label: "Limit of actions", Hint: "Empty: the default.", Value: numberOrEmpty(int64(w.GetLimit())), Advanced: true,
		}, "0", intoNumber(&r.WatchLimit)),
		durationSetting(field{
			Name: "watch-period", Label: "Period of the limit", Hint: "Empty: the default.", Value: shortMilliseconds(w.GetPeriodMs()),
			Advanced: true,
		}, into(&r.WatchPeriodMs)),
	}
})

var (
	diskBusOptions  = names(vm.DiskBuses)
	nicModelOptions = names(vm.CardModels)
)
