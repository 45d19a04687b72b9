package vms

import (
	"cmp"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/internal/message"
	"quorate/resources/vm/vmsetting"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// vmSection is a part of the settings tab.
type vmSection struct {
	ID, Title string
	Links     []kit.Link // to wizards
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
	Links      []kit.Link
}

// vmPendingChange is a change that a running VM gets at its next start.
type vmPendingChange struct{ Name, Now, Next string }

// vmDeviceNames are the names for the beginnings of the differences of devices (see VmDifference).
var vmDeviceNames = map[string]i18n.Phrase{
	"disk ": i18n.Say("Disk"), "card ": i18n.Say("NIC"), "limits of ": i18n.Say("Limits of the disk"),
}

func vmPendingChanges(p *kit.Page, waits []*apipb.VmDifference) (out []vmPendingChange) {
	for _, d := range waits {
		out = append(out, vmPendingChange{
			vmDifferenceName(p, d.Setting), vmDifferenceText(p, d.Setting, d.Now), vmDifferenceText(p, d.Setting, d.Next),
		})
	}
	return out
}

func vmDifferenceName(p *kit.Page, setting string) string {
	if row, has := vmsetting.ByKey(setting); has {
		return p.T(row.Label)
	}
	for prefix, name := range vmDeviceNames {
		if device, is := strings.CutPrefix(setting, prefix); is {
			return name.In(p.Lang) + " " + device
		}
	}
	return strings.ReplaceAll(setting, "_", " ") // a setting of a later version
}

func vmDifferenceText(p *kit.Page, setting, text string) string {
	if row, has := vmsetting.ByKey(setting); has {
		if value, err := row.ParseDifference(text); err == nil {
			text = rowText(p, row, value)
		}
	}
	return cmp.Or(text, p.T("none"))
}

// vmSections builds the settings tab. If changes is set, the sections have links to their wizards.
func vmSections(p *kit.Page, m *vmDetails, changes bool) (out []vmSection) {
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

func vmHardwareSections(p *kit.Page, m *vmDetails) []vmSection {
	values := vmsetting.Of(m.Config)
	values["tags"] = m.Tags
	if m.CpuNext != "" && m.CpuNext != m.Config.CPUModel {
		values["cpu_model"] = m.Config.CPUModel + " (" + m.CpuNext + ")"
	}
	fact := func(key string) vmFact {
		row, _ := vmsetting.ByKey(key)
		f := vmFact{Name: p.T(row.Label), Text: rowText(p, row, values[key])}
		if d := m.pendingFor(key); d != nil {
			f.Pending, f.Now = true, vmDifferenceText(p, key, d.Now)
		}
		return f
	}
	section := func(form vmsetting.Form, title string, others ...vmFact) vmSection {
		s := vmSection{ID: string(form), Title: title, Links: []kit.Link{{Path: m.Wizard(string(form)), Text: p.T("Change")}}}
		for _, row := range rowsOfForm(form) {
			s.Facts = append(s.Facts, fact(row.Key))
		}
		s.Facts = append(s.Facts, others...)
		return s
	}
	general := section("vm-notes", p.T("General"),
		vmFact{Name: p.T("System"), Text: systemName(p, m.Config.OS)}, vmFact{Name: p.T("Directory"), Text: m.Folder})
	general.Facts = slices.Insert(general.Facts, 0, vmFact{Name: p.T("Name"), Text: m.Name})
	if m.isStopped() {
		general.Links = append(general.Links, kit.Link{Path: m.Wizard("vm-rename"), Text: p.T("Rename")})
	}
	cd := section("vm-cd", p.T("CD drives"), fact("iso"))
	if m.Config.Drivers != "" {
		cd.Facts = append(cd.Facts, fact("drivers"))
	}
	return []vmSection{
		general,
		section("vm-size", p.T("Memory and CPUs")),
		vmDisksSection(p, m), vmNICsSection(p, m), cd,
		section("vm-boot", p.T("Start and stop")),
		section("vm-firmware", p.T("Firmware"),
			vmFact{Name: p.T("Missing devices"), Text: strings.Join(m.Group.GetMissingDevices(), ", ")},
			vmFact{Name: p.T("Missing certificates"), Text: strings.Join(m.Certificates.GetMissing(), ", ")}),
	}
}

func vmDisksSection(p *kit.Page, m *vmDetails) vmSection {
	s := vmSection{
		ID: "vm-disks", Title: p.T("Disks"), IsList: true, Links: []kit.Link{{Path: m.Wizard("vm-disk-add"), Text: p.T("Add a disk")}},
	}
	for _, d := range m.Disks {
		text := []string{kit.DiskSizeText(d.Size), d.Bus, d.Format, d.Volume}
		if d.MaxIops > 0 {
			text = append(text, p.T("at most %d IOPS", d.MaxIops))
		}
		if d.MaxThroughput > 0 {
			text = append(text, p.T("at most %s/s", message.SizeText(d.MaxThroughput)))
		}
		if d.NoBackup {
			text = append(text, p.T("not backed up"))
		}
		s.Devices = append(s.Devices, vmDevice{
			Name: d.Path, Text: kit.JoinNonEmpty(text...), Pending: m.pendingFor("disk "+d.Path) != nil || m.pendingFor("limits of "+d.Path) != nil,
			Links: []kit.Link{
				{Path: m.Wizard("vm-disk-grow", "disk", d.Path), Text: p.T("Grow")},
				{Path: m.Wizard("vm-disk-set", "disk", d.Path), Text: p.T("Change")},
				{Path: m.Wizard("vm-disk-move", "disk", d.Path), Text: p.T("Move to another volume")},
				{Path: m.Wizard("vm-disk-remove", "disk", d.Path), Text: p.T("Remove")},
			},
		})
	}
	return s
}

func vmNICsSection(p *kit.Page, m *vmDetails) vmSection {
	s := vmSection{ID: "vm-nics", Title: p.T("NICs"), IsList: true, Links: []kit.Link{{Path: m.Wizard("vm-nic-add"), Text: p.T("Add a NIC")}}}
	for _, n := range m.Cards {
		d := vmDevice{Name: n.Network, Text: kit.JoinNonEmpty(n.Mac, n.Model), Pending: m.pendingFor("card "+n.Mac) != nil, Links: []kit.Link{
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

func vmFailoverSection(p *kit.Page, m *vmDetails) vmSection {
	policy := m.Group.GetPolicy()
	limit := p.T("no limit")
	if policy.GetMaxFailovers() > 0 {
		limit = p.T("%d in %s, %d used", policy.MaxFailovers, p.SpanText(policy.FailoverPeriodMs), policy.Failovers)
	}
	return vmSection{
		ID: "vm-failover", Title: p.T("Failover"), Links: []kit.Link{{Path: m.Wizard("vm-failover"), Text: p.T("Change")}},
		Facts: []vmFact{
			{Name: p.T("Priority"), Text: vmPriority(p, m.Group)},
			{Name: p.T("Preferred nodes"), Text: cmp.Or(strings.Join(policy.GetPreferred(), ", "), p.T("none"))},
			{Name: p.T("Possible nodes"), Text: cmp.Or(strings.Join(policy.GetPossible(), ", "), p.T("all nodes"))},
			{Name: p.T("Failover limit"), Text: limit},
			{Name: p.T("Failback"), Text: kit.OptionText(p.FailbackField("").Options, policy.GetFailback())},
			{Name: p.T("Starts after"), Text: strings.Join(policy.GetAfter(), ", ")},
		},
	}
}

// vmPriority returns a VM's priority in the page's language.
func vmPriority(p *kit.Page, g *apipb.GroupInfo) string {
	return kit.OptionText(p.PriorityOptions(), cmp.Or(g.GetPolicy().GetPriority(), "medium"))
}

func vmWatchSection(p *kit.Page, m *vmDetails) vmSection {
	s := vmSection{ID: "vm-watch", Title: p.T("Health checks"), Links: []kit.Link{{Path: m.Wizard("vm-watch"), Text: p.T("Change")}}}
	w := m.Group.Watch
	if s.IsList = w == nil; s.IsList {
		return s
	}
	for _, item := range w.Items {
		state := map[string]string{"well": p.T("healthy"), "not heard yet": p.T("no response yet")}[item.State]
		s.Facts = append(s.Facts, vmFact{Name: item.What, Text: cmp.Or(state, p.Word(item.State))})
	}
	s.Facts = append(s.Facts, vmFact{Name: p.T("On failure"), Text: kit.OptionText(watchActionOptions(p), w.Action)},
		vmFact{Name: p.T("Tolerate a failure for"), Text: p.SpanText(w.AfterMs)}, vmFact{Name: p.T("Reason"), Text: w.Detail})
	return s
}

func vmRulesSection(p *kit.Page, m *vmDetails) vmSection {
	s := vmSection{ID: "vm-rules", Title: p.T("Placement rules"), IsList: true}
	if p.Administers() {
		s.Links = []kit.Link{{Path: "/wizard?do=rule&groups=" + kit.Escape(m.Name), Text: p.T("Add a rule")}}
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
			rule := vmDevice{Name: r.Name, Text: kit.JoinNonEmpty(text, r.Broken)}
			if p.Administers() {
				rule.Links = []kit.Link{
					{Path: "/wizard?do=rule&rule=" + kit.Escape(r.Name), Text: p.T("Change")},
					{Path: "/wizard?do=rule-remove&rule=" + kit.Escape(r.Name), Text: p.T("Remove")},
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
	text := kit.ExactSize(bytes)
	digits := strings.TrimRight(text, "GMiB")
	return digits + " " + text[len(digits):]
}
