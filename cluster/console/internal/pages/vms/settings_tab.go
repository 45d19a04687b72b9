package vms

import (
	"cmp"
	"path/filepath"
	"strconv"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
	"quorate/internal/quantity"
	"quorate/resources/vm"
)

// vmSection is a part of the settings tab.
type vmSection struct {
	ID, Title string
	Links     []ui.Link // to wizards
	Facts     []vmFact
	Devices   []vmDevice
	IsList    bool // the section lists devices, even if there are none
}

// vmFact is a setting. Now is what the running VM has instead, if Pending is set.
type vmFact struct {
	Name, Text, Now string
	Pending         bool
}

// vmDevice is a disk, a NIC or a rule.
type vmDevice struct {
	Name, Text string
	Pending    bool
	Links      []ui.Link
}

// vmPendingChange is a change that a running VM gets at its next start.
type vmPendingChange struct{ Name, Now, Next string }

// vmSettingNames are the names of the keys of a settings file, and the beginnings of those of devices (see VmDifference).
var vmSettingNames = map[string]i18n.Phrase{
	"memory_mib": i18n.Say("Memory"), "cpus": i18n.Say("CPUs"), "sockets": i18n.Say("Sockets"), "max_memory_mib": i18n.Say("Maximum memory"),
	"max_cpus": i18n.Say("Maximum CPUs"), "cpu_model": i18n.Say("CPU model"), "machine_type": i18n.Say("Machine type"),
	"firmware":    i18n.Say("Firmware"),
	"secure_boot": i18n.Say("Secure Boot"), "tpm": i18n.Say("TPM"), "clock": i18n.Say("Hardware clock"), "boot": i18n.Say("Boot from"),
	"iso": i18n.Say("CD drive"), "drivers": i18n.Say("Drivers CD"), "tablet": i18n.Say("USB tablet"),
	"generation_id": i18n.Say("Generation ID"),
	"hyperv":        i18n.Say("Hyper-V enlightenments"), "uuid": i18n.Say("UUID"), "kernel": i18n.Say("Kernel"),
	"initrd": i18n.Say("Initial RAM disk"),
	"append": i18n.Say("Kernel command line"), "disk ": i18n.Say("Disk"), "card ": i18n.Say("NIC"),
	"limits of ": i18n.Say("Limits of the disk"),
}

func vmPendingChanges(p *ui.Page, waits []*apipb.VmDifference) (out []vmPendingChange) {
	for _, d := range waits {
		name := strings.ReplaceAll(d.Setting, "_", " ") // a setting of a later version
		for key, known := range vmSettingNames {
			if rest, is := strings.CutPrefix(d.Setting, key); is && (rest == "" || strings.HasSuffix(key, " ")) {
				name = strings.TrimSpace(known.In(p.Lang) + " " + rest)
			}
		}
		out = append(out, vmPendingChange{name, vmDifferenceText(p, d.Setting, d.Now), vmDifferenceText(p, d.Setting, d.Next)})
	}
	return out
}

func vmDifferenceText(p *ui.Page, setting, value string) string {
	mib, err := strconv.ParseInt(strings.TrimSuffix(value, " MiB"), 10, 64)
	switch {
	case err == nil && strings.HasSuffix(setting, "_mib"):
		return quantity.Text(mib << 20)
	case value == "true":
		return p.T("yes")
	case setting == "secure_boot" || setting == "tpm" || setting == "tablet" || setting == "hyperv":
		return p.T("no")
	case value != "" && (setting == "iso" || setting == "drivers"):
		return filepath.Base(value)
	}
	return cmp.Or(value, p.T("none"))
}

// vmSections builds the settings tab. If changes is set, the sections have links to their wizards.
func vmSections(p *ui.Page, m *vmDetails, changes bool) (out []vmSection) {
	if m.Unreadable == nil {
		out = vmHardwareSections(p, m)
	}
	if m.Group != nil {
		out = append(out, vmFailoverSection(p, m), vmWatchSection(p, m), vmRulesSection(p, m))
	}
	for i := range out {
		if !changes {
			out[i].Links = nil
			for j := range out[i].Devices {
				out[i].Devices[j].Links = nil
			}
		}
	}
	return out
}

// pendingFor returns the change of a setting that waits for the next start, or nil.
func (m *vmDetails) pendingFor(setting string) *apipb.VmDifference {
	for _, d := range m.Waits {
		if d.Setting == setting {
			return d
		}
	}
	return nil
}

// CD returns the name of the ISO image in the CD drive, or "".
func (m *vmDetails) CD() string { return strings.TrimPrefix(filepath.Base(m.Config.ISO), ".") }

func vmHardwareSections(p *ui.Page, m *vmDetails) []vmSection {
	c := m.Config
	setting := func(key, text string) vmFact {
		f := vmFact{Name: vmSettingNames[key].In(p.Lang), Text: cmp.Or(text, p.T("none"))}
		if d := m.pendingFor(key); d != nil {
			f.Pending, f.Now = true, vmDifferenceText(p, key, d.Now)
		}
		return f
	}
	section := func(wizard, title string, facts ...vmFact) vmSection {
		return vmSection{ID: wizard, Title: title, Links: []ui.Link{{Path: m.Wizard(wizard), Text: p.T("Change")}}, Facts: facts}
	}
	general := section("vm-notes", p.T("General"), vmFact{Name: p.T("Name"), Text: m.Name},
		vmFact{Name: p.T("Description"), Text: c.Description}, vmFact{Name: p.T("Tags"), Text: strings.Join(m.Tags, ", ")},
		vmFact{Name: p.T("System"), Text: systemName(p, c.OS)}, vmFact{Name: p.T("Directory"), Text: m.Folder})
	if m.isStopped() {
		general.Links = append(general.Links, ui.Link{Path: m.Wizard("vm-rename"), Text: p.T("Rename")})
	}
	model := c.CPUModel
	if m.CpuNext != "" && m.CpuNext != model {
		model += " (" + m.CpuNext + ")"
	}
	cd := section("vm-cd", p.T("CD drives"), setting("iso", m.CD()))
	if c.Drivers != "" {
		cd.Facts = append(cd.Facts, setting("drivers", filepath.Base(c.Drivers)))
	}
	firmware := section("vm-firmware", p.T("Firmware"), setting("firmware", ui.OptionText(firmwareOptions, cmp.Or(c.Firmware, vm.BIOS))),
		setting("secure_boot", p.YesIf(c.SecureBoot)), setting("tpm", p.YesIf(c.TPM)),
		setting("clock", ui.OptionText(clockOptions(p), c.Clock)), setting("machine_type", c.MachineType),
		vmFact{Name: p.T("Missing devices"), Text: strings.Join(m.Group.GetMissingDevices(), ", ")},
		vmFact{Name: p.T("Missing certificates"), Text: strings.Join(m.Certificates.GetMissing(), ", ")})
	return []vmSection{
		general,
		section("vm-size", p.T("Memory and CPUs"), setting("memory_mib", quantity.Text(c.MemoryMiB<<20)), setting("cpus", strconv.Itoa(c.CPUs)),
			setting("max_memory_mib", sizeOrEmpty(c.MaxMemoryMiB<<20)), setting("max_cpus", numberOrEmpty(int64(c.MaxCPUs))),
			setting("sockets", strconv.Itoa(max(1, c.Sockets))), setting("cpu_model", model)),
		vmDisksSection(p, m), vmNICsSection(p, m), cd,
		section("vm-boot", p.T("Start and stop"), setting("boot", ui.OptionText(bootOptions(p), c.Boot)),
			vmFact{Name: p.T("When the guest shuts down"), Text: ui.OptionText(shutdownOptions(p), c.OnShutdown)},
			vmFact{Name: p.T("Shutdown timeout"), Text: p.SpanText(c.StopTime().Milliseconds())},
			vmFact{Name: p.T("Freeze for backups"), Text: ui.OptionText(freezeOptions(p), c.Freeze)}),
		firmware,
	}
}

func vmDisksSection(p *ui.Page, m *vmDetails) vmSection {
	s := vmSection{
		ID: "vm-disks", Title: p.T("Disks"), IsList: true, Links: []ui.Link{{Path: m.Wizard("vm-disk-add"), Text: p.T("Add a disk")}},
	}
	for _, d := range m.Disks {
		text := []string{quantity.Text(d.Size), d.Bus, d.Format, d.Volume}
		if d.MaxIops > 0 {
			text = append(text, p.T("at most %d IOPS", d.MaxIops))
		}
		if d.MaxThroughput > 0 {
			text = append(text, p.T("at most %s/s", quantity.Text(d.MaxThroughput)))
		}
		if d.NoBackup {
			text = append(text, p.T("not backed up"))
		}
		s.Devices = append(s.Devices, vmDevice{
			Name: d.Path, Text: ui.JoinNonEmpty(text...), Pending: m.pendingFor("disk "+d.Path) != nil || m.pendingFor("limits of "+d.Path) != nil,
			Links: []ui.Link{
				{Path: m.Wizard("vm-disk-grow", "disk", d.Path), Text: p.T("Grow")},
				{Path: m.Wizard("vm-disk-set", "disk", d.Path), Text: p.T("Change")},
				{Path: m.Wizard("vm-disk-remove", "disk", d.Path), Text: p.T("Remove")},
			},
		})
	}
	return s
}

func vmNICsSection(p *ui.Page, m *vmDetails) vmSection {
	s := vmSection{ID: "vm-nics", Title: p.T("NICs"), IsList: true, Links: []ui.Link{{Path: m.Wizard("vm-nic-add"), Text: p.T("Add a NIC")}}}
	for _, n := range m.Cards {
		d := vmDevice{Name: n.Network, Text: ui.JoinNonEmpty(n.Mac, n.Model), Pending: m.pendingFor("card "+n.Mac) != nil, Links: []ui.Link{
			{Path: m.Wizard("vm-nic-set", "nic", n.Mac), Text: p.T("Change")}, {Path: m.Wizard("vm-nic-remove", "nic", n.Mac), Text: p.T("Remove")},
		}}
		if n.Vlan > 0 {
			d.Text += ", VLAN " + numberOrEmpty(int64(n.Vlan))
		}
		if n.Disconnected {
			d.Text += ", " + p.T("disconnected")
		}
		s.Devices = append(s.Devices, d)
	}
	return s
}

func vmFailoverSection(p *ui.Page, m *vmDetails) vmSection {
	policy := m.Group.GetPolicy()
	limit := p.T("no limit")
	if policy.GetMaxFailovers() > 0 {
		limit = p.T("%d in %s, %d used", policy.MaxFailovers, p.SpanText(policy.FailoverPeriodMs), policy.Failovers)
	}
	return vmSection{
		ID: "vm-failover", Title: p.T("Failover"), Links: []ui.Link{{Path: m.Wizard("vm-failover"), Text: p.T("Change")}},
		Facts: []vmFact{
			{Name: p.T("Priority"), Text: vmPriority(p, m.Group)},
			{Name: p.T("Preferred nodes"), Text: cmp.Or(strings.Join(policy.GetPreferred(), ", "), p.T("none"))},
			{Name: p.T("Possible nodes"), Text: cmp.Or(strings.Join(policy.GetPossible(), ", "), p.T("all nodes"))},
			{Name: p.T("Failover limit"), Text: limit},
			{Name: p.T("Failback"), Text: ui.OptionText(failbackOptions(p), policy.GetFailback())},
			{Name: p.T("Starts after"), Text: strings.Join(policy.GetAfter(), ", ")},
		},
	}
}

// vmPriority returns a VM's priority in the page's language.
func vmPriority(p *ui.Page, g *apipb.GroupInfo) string {
	return ui.OptionText(p.PriorityOptions(), cmp.Or(g.GetPolicy().GetPriority(), "medium"))
}

func vmWatchSection(p *ui.Page, m *vmDetails) vmSection {
	s := vmSection{ID: "vm-watch", Title: p.T("Health checks"), Links: []ui.Link{{Path: m.Wizard("vm-watch"), Text: p.T("Change")}}}
	w := m.Group.Watch
	if s.IsList = w == nil; s.IsList {
		return s
	}
	for _, item := range w.Items {
		state := map[string]string{"well": p.T("healthy"), "not heard yet": p.T("no response yet")}[item.State]
		s.Facts = append(s.Facts, vmFact{Name: item.What, Text: cmp.Or(state, p.Word(item.State))})
	}
	s.Facts = append(s.Facts, vmFact{Name: p.T("On failure"), Text: ui.OptionText(watchActionOptions(p), w.Action)},
		vmFact{Name: p.T("Tolerate a failure for"), Text: p.SpanText(w.AfterMs)}, vmFact{Name: p.T("Reason"), Text: w.Detail})
	return s
}

func vmRulesSection(p *ui.Page, m *vmDetails) vmSection {
	s := vmSection{ID: "vm-rules", Title: p.T("Placement rules"), IsList: true}
	if p.Administers() {
		s.Links = []ui.Link{{Path: "/wizard?do=rule&groups=" + ui.Escape(m.Name), Text: p.T("Add a rule")}}
	}
	for _, r := range p.Status.Rules {
		for _, member := range r.Groups {
			if member != m.Name {
				continue
			}
			text := p.T("on one node: %s", strings.Join(r.Groups, ", "))
			if r.Kind == "apart" {
				text = p.T("on different nodes: %s", strings.Join(r.Groups, ", "))
			}
			rule := vmDevice{Name: r.Name, Text: ui.JoinNonEmpty(text, r.Broken)}
			if p.Administers() {
				rule.Links = []ui.Link{
					{Path: "/wizard?do=rule&rule=" + ui.Escape(r.Name), Text: p.T("Change")},
					{Path: "/wizard?do=rule-remove&rule=" + ui.Escape(r.Name), Text: p.T("Remove")},
				}
			}
			s.Devices = append(s.Devices, rule)
		}
	}
	return s
}

func numberOrEmpty(n int64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatInt(n, 10)
}

// sizeOrEmpty formats a size for a form, without rounding it.
func sizeOrEmpty(bytes int64) string {
	if bytes == 0 {
		return ""
	}
	text := ui.ExactSize(bytes)
	digits := strings.TrimRight(text, "GMiB")
	return digits + " " + text[len(digits):]
}
