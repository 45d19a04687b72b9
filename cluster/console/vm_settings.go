package console

import (
	"cmp"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/internal/quantity"
	"quorate/resources/vm"
)

// vmSection is a part of the settings tab.
type vmSection struct {
	ID, Title string
	Links     []link // to wizards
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
	Links      []link
}

// vmPendingChange is a change that a running VM gets at its next start.
type vmPendingChange struct{ Name, Now, Next string }

// vmSettingNames are the names of the keys of a settings file, and the beginnings of those of devices (see VmDifference).
var vmSettingNames = map[string]phrase{
	"memory_mib": say("Memory"), "cpus": say("CPUs"), "sockets": say("Sockets"), "max_memory_mib": say("Maximum memory"),
	"max_cpus": say("Maximum CPUs"), "cpu_model": say("CPU model"), "machine_type": say("Machine type"), "firmware": say("Firmware"),
	"secure_boot": say("Secure Boot"), "tpm": say("TPM"), "clock": say("Hardware clock"), "boot": say("Boot from"),
	"iso": say("CD drive"), "drivers": say("Drivers CD"), "tablet": say("USB tablet"), "generation_id": say("Generation ID"),
	"hyperv": say("Hyper-V enlightenments"), "uuid": say("UUID"), "kernel": say("Kernel"), "initrd": say("Initial RAM disk"),
	"append": say("Kernel command line"), "disk ": say("Disk"), "card ": say("NIC"), "limits of ": say("Limits of the disk"),
}

func (p page) vmPendingChanges(waits []*apipb.VmDifference) (out []vmPendingChange) {
	for _, d := range waits {
		name := strings.ReplaceAll(d.Setting, "_", " ") // a setting of a later version
		for key, known := range vmSettingNames {
			if rest, is := strings.CutPrefix(d.Setting, key); is && (rest == "" || strings.HasSuffix(key, " ")) {
				name = strings.TrimSpace(known.in(p.Lang) + " " + rest)
			}
		}
		out = append(out, vmPendingChange{name, p.vmDifferenceText(d.Setting, d.Now), p.vmDifferenceText(d.Setting, d.Next)})
	}
	return out
}

func (p page) vmDifferenceText(setting, value string) string {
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
func (p page) vmSections(m *vmDetails, changes bool) (out []vmSection) {
	if m.Unreadable == nil {
		out = p.vmHardwareSections(m)
	}
	if m.Group != nil {
		out = append(out, p.vmFailoverSection(m), p.vmWatchSection(m), p.vmRulesSection(m))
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

func (p page) vmHardwareSections(m *vmDetails) []vmSection {
	c := m.Config
	setting := func(key, text string) vmFact {
		f := vmFact{Name: vmSettingNames[key].in(p.Lang), Text: cmp.Or(text, p.T("none"))}
		if d := m.pendingFor(key); d != nil {
			f.Pending, f.Now = true, p.vmDifferenceText(key, d.Now)
		}
		return f
	}
	section := func(wizard, title string, facts ...vmFact) vmSection {
		return vmSection{ID: wizard, Title: title, Links: []link{{m.Wizard(wizard), p.T("Change")}}, Facts: facts}
	}
	general := section("vm-notes", p.T("General"), vmFact{Name: p.T("Name"), Text: m.Name},
		vmFact{Name: p.T("Description"), Text: c.Description}, vmFact{Name: p.T("Tags"), Text: strings.Join(m.Tags, ", ")},
		vmFact{Name: p.T("System"), Text: p.SystemName(c.OS)}, vmFact{Name: p.T("Directory"), Text: m.Folder})
	if m.isStopped() {
		general.Links = append(general.Links, link{m.Wizard("vm-rename"), p.T("Rename")})
	}
	model := c.CPUModel
	if m.CpuNext != "" && m.CpuNext != model {
		model += " (" + m.CpuNext + ")"
	}
	cd := section("vm-cd", p.T("CD drives"), setting("iso", m.CD()))
	if c.Drivers != "" {
		cd.Facts = append(cd.Facts, setting("drivers", filepath.Base(c.Drivers)))
	}
	firmware := section("vm-firmware", p.T("Firmware"), setting("firmware", optionText(firmwareOptions, cmp.Or(c.Firmware, vm.BIOS))),
		setting("secure_boot", p.yesOrNo(tickValue(c.SecureBoot))), setting("tpm", p.yesOrNo(tickValue(c.TPM))),
		setting("clock", optionText(p.clockOptions(), c.Clock)), setting("machine_type", c.MachineType),
		vmFact{Name: p.T("Missing devices"), Text: strings.Join(m.Group.GetMissingDevices(), ", ")},
		vmFact{Name: p.T("Missing certificates"), Text: strings.Join(m.Certificates.GetMissing(), ", ")})
	return []vmSection{
		general,
		section("vm-size", p.T("Memory and CPUs"), setting("memory_mib", quantity.Text(c.MemoryMiB<<20)), setting("cpus", strconv.Itoa(c.CPUs)),
			setting("max_memory_mib", sizeOrEmpty(c.MaxMemoryMiB<<20)), setting("max_cpus", numberOrEmpty(int64(c.MaxCPUs))),
			setting("sockets", strconv.Itoa(max(1, c.Sockets))), setting("cpu_model", model)),
		p.vmDisksSection(m), p.vmNICsSection(m), cd,
		section("vm-boot", p.T("Start and stop"), setting("boot", optionText(p.bootOptions(), c.Boot)),
			vmFact{Name: p.T("When the guest shuts down"), Text: optionText(p.shutdownOptions(), c.OnShutdown)},
			vmFact{Name: p.T("Shutdown timeout"), Text: shortDuration(c.StopTime())},
			vmFact{Name: p.T("Freeze for backups"), Text: optionText(p.freezeOptions(), c.Freeze)}),
		firmware,
	}
}

func (p page) vmDisksSection(m *vmDetails) vmSection {
	s := vmSection{ID: "vm-disks", Title: p.T("Disks"), IsList: true, Links: []link{{m.Wizard("vm-disk-add"), p.T("Add a disk")}}}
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
			Name: d.Path, Text: joinNonEmpty(text...), Pending: m.pendingFor("disk "+d.Path) != nil || m.pendingFor("limits of "+d.Path) != nil,
			Links: []link{
				{m.Wizard("vm-disk-grow", "disk", d.Path), p.T("Grow")},
				{m.Wizard("vm-disk-set", "disk", d.Path), p.T("Change")},
				{m.Wizard("vm-disk-remove", "disk", d.Path), p.T("Remove")},
			},
		})
	}
	return s
}

func (p page) vmNICsSection(m *vmDetails) vmSection {
	s := vmSection{ID: "vm-nics", Title: p.T("NICs"), IsList: true, Links: []link{{m.Wizard("vm-nic-add"), p.T("Add a NIC")}}}
	for _, n := range m.Cards {
		d := vmDevice{Name: n.Network, Text: joinNonEmpty(n.Mac, n.Model), Pending: m.pendingFor("card "+n.Mac) != nil, Links: []link{
			{m.Wizard("vm-nic-set", "nic", n.Mac), p.T("Change")}, {m.Wizard("vm-nic-remove", "nic", n.Mac), p.T("Remove")},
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

func (p page) vmFailoverSection(m *vmDetails) vmSection {
	policy := m.Group.GetPolicy()
	limit := p.T("no limit")
	if policy.GetMaxFailovers() > 0 {
		limit = p.T("%d in %s, %d used", policy.MaxFailovers, shortMilliseconds(policy.FailoverPeriodMs), policy.Failovers)
	}
	return vmSection{ID: "vm-failover", Title: p.T("Failover"), Links: []link{{m.Wizard("vm-failover"), p.T("Change")}}, Facts: []vmFact{
		{Name: p.T("Priority"), Text: p.VMPriority(m.Group)},
		{Name: p.T("Preferred nodes"), Text: cmp.Or(strings.Join(policy.GetPreferred(), ", "), p.T("none"))},
		{Name: p.T("Possible nodes"), Text: cmp.Or(strings.Join(policy.GetPossible(), ", "), p.T("all nodes"))},
		{Name: p.T("Failover limit"), Text: limit},
		{Name: p.T("Failback"), Text: optionText(p.failbackOptions(), policy.GetFailback())},
		{Name: p.T("Starts after"), Text: strings.Join(policy.GetAfter(), ", ")},
	}}
}

// VMPriority returns a VM's priority in the page's language.
func (p page) VMPriority(g *apipb.GroupInfo) string {
	return optionText(p.vmPriorityOptions(), cmp.Or(g.GetPolicy().GetPriority(), "medium"))
}

func (p page) vmWatchSection(m *vmDetails) vmSection {
	s := vmSection{ID: "vm-watch", Title: p.T("Health checks"), Links: []link{{m.Wizard("vm-watch"), p.T("Change")}}}
	w := m.Group.Watch
	if s.IsList = w == nil; s.IsList {
		return s
	}
	for _, item := range w.Items {
		state := map[string]string{"well": p.T("healthy"), "not heard yet": p.T("no response yet")}[item.State]
		s.Facts = append(s.Facts, vmFact{Name: item.What, Text: cmp.Or(state, p.Word(item.State))})
	}
	s.Facts = append(s.Facts, vmFact{Name: p.T("On failure"), Text: optionText(p.watchActionOptions(), w.Action)},
		vmFact{Name: p.T("Tolerate a failure for"), Text: shortMilliseconds(w.AfterMs)}, vmFact{Name: p.T("Reason"), Text: w.Detail})
	return s
}

func (p page) vmRulesSection(m *vmDetails) vmSection {
	s := vmSection{ID: "vm-rules", Title: p.T("Placement rules"), IsList: true}
	if p.Administers() {
		s.Links = []link{{"/wizard?do=rule&groups=" + escape(m.Name), p.T("Add a rule")}}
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
			rule := vmDevice{Name: r.Name, Text: joinNonEmpty(text, r.Broken)}
			if p.Administers() {
				rule.Links = []link{
					{"/wizard?do=rule&rule=" + escape(r.Name), p.T("Change")}, {"/wizard?do=rule-remove&rule=" + escape(r.Name), p.T("Remove")},
				}
			}
			s.Devices = append(s.Devices, rule)
		}
	}
	return s
}

// optionText returns the text of the option with a value. An empty value means the first option, which is the default.
func optionText(options []option, value string) string {
	for _, o := range options {
		if o.Value == value || value == "" {
			return o.Text
		}
	}
	return value
}

func joinNonEmpty(parts ...string) string { return strings.Join(input{"": parts}.all(""), ", ") }

// tickValue returns what a form sends for a box.
func tickValue(on bool) string {
	if on {
		return "yes"
	}
	return ""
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
	text := exactSize(bytes)
	digits := strings.TrimRight(text, "GMiB")
	return digits + " " + text[len(digits):]
}

// shortDuration formats a duration without units that are zero at its end, as in 1h or 1m30s.
func shortDuration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// shortMilliseconds is shortDuration for a time of the API. It returns "" for 0.
func shortMilliseconds(ms int64) string {
	if ms == 0 {
		return ""
	}
	return shortDuration(time.Duration(ms) * time.Millisecond)
}
