package foreign

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// ovfBookkeeping matches the labels for people, the identifiers within the descriptor, and what it says about the format of its files.
var ovfBookkeeping = regexp.MustCompile(`(?i)(^|/)(Info|Caption|Label|Category|ElementName|Strings|Strings/Msg|` +
	`@(required|msgid|lang|schemaLocation|buildId)|(\w*Item|Network|Configuration|System)/Description|NetworkSection(/Network(/@name)?)?|` +
	`System/(InstanceID|VirtualSystemIdentifier)|OperatingSystemSection/@(id|version)|Disk/@(format|populatedSize|uuid|volume-format|` +
	`volume-type|disk_storage_type)|File/@size)$|^@version$`)

// envelope is an OVF descriptor (DMTF DSP0243, with the schema DSP8023), with the parts that its VMs share.
type envelope struct {
	files, disks map[string]*element // by ID
	// users counts the VMs that use each file and disk.
	users map[*element]int
	// configuration is the variant of the hardware that is imported, and others are the remaining ones (DeploymentOptionSection).
	configuration string
	others        []string
}

// ovfSystem is a VM with the collections that contain it, the innermost first.
type ovfSystem struct {
	*element
	collections []*element
}

// parseOVF reads an OVF descriptor.
func parseOVF(root *element) ([]draft, error) {
	renameSections(root)
	systems := findSystems(root, nil)
	if len(systems) == 0 {
		return nil, errors.New("the OVF descriptor has no VM (VirtualSystem)")
	}
	files, disks := root.child("References").all("File"), root.child("DiskSection").all("Disk")
	if len(systems) > maxVMs || max(len(files), len(disks)) > maxItems {
		return nil, fmt.Errorf("the OVF descriptor has more than %d VMs, or more than %d files or disks", maxVMs, maxItems)
	}
	e := envelope{files: map[string]*element{}, disks: map[string]*element{}, users: map[*element]int{}}
	for _, f := range files { // oVirt refers to a file by its path
		e.files[f.attr("href")] = f
	}
	for _, f := range files {
		e.files[f.attr("id")] = f
	}
	for _, d := range disks {
		e.disks[d.attr("diskId")] = d
	}
	e.chooseConfiguration(root.child("DeploymentOptionSection").all("Configuration"))
	for _, s := range systems {
		e.countUses(s)
	}
	all := make([]draft, len(systems))
	for i, s := range systems {
		var err error
		if all[i], err = e.machine(s); err != nil && len(systems) > 1 {
			all[i] = draft{Name: all[i].Name, Refusal: err.Error()}
			s.settle()
		} else if err != nil {
			return nil, err
		}
	}
	var shared draft
	e.leaveUnused(&shared, files, disks)
	unread := root.unread("", ovfBookkeeping)
	for i := range all {
		for _, text := range shared.Left {
			all[i].leave("%s", text)
		}
		for _, text := range shared.Minor {
			all[i].leaveMinor("%s", text)
		}
		all[i].leaveSettings(unread...)
	}
	return all, nil
}

// renameSections gives the elements of OVF 0.9, <Section xsi:type="ovf:DiskSection_Type"> and <Content>, the names of later versions.
func renameSections(e *element) {
	if e.name == "Section" || e.name == "Content" {
		kind := e.attr("type")
		e.name = cmp.Or(strings.TrimSuffix(kind[strings.LastIndex(kind, ":")+1:], "_Type"), e.name)
	}
	for _, c := range e.children {
		renameSections(c)
	}
}

// findSystems returns the VMs below an element. VMware exports a vApp as a collection, and collections can be nested.
func findSystems(parent *element, collections []*element) (out []ovfSystem) {
	for _, e := range parent.all("VirtualSystem", "VirtualSystemCollection") {
		e.attr("id")
		if strings.EqualFold(e.name, "VirtualSystem") {
			out = append(out, ovfSystem{e, collections})
		} else {
			e.child("Name")
			out = append(out, findSystems(e, slices.Concat([]*element{e}, collections))...)
		}
	}
	return out
}

// chooseConfiguration chooses the default variant, or the first if none is marked (as resolveDeploymentConfiguration of govmomi).
func (e *envelope) chooseConfiguration(all []*element) {
	chosen := max(0, slices.IndexFunc(all, func(c *element) bool { return isTrue(c.attr("default")) }))
	for i, c := range all {
		c.attr("default")
		if i == chosen {
			e.configuration = c.attr("id")
		} else {
			e.others = append(e.others, c.attr("id"))
		}
	}
}

// applies reports whether an item or a value belongs to the chosen variant.
func (e *envelope) applies(item *element) bool {
	variants := item.attr("configuration")
	return variants == "" || e.configuration == "" || slices.Contains(strings.Fields(variants), e.configuration)
}

// countUses counts a VM among the users of the disks and files that any of its variants has.
func (e *envelope) countUses(s ovfSystem) {
	used := map[*element]bool{}
	for _, item := range itemsOf(s.child("VirtualHardwareSection")) {
		disk, file := e.backing(item)
		used[disk], used[file] = true, true
	}
	delete(used, nil)
	for one := range used {
		e.users[one]++
	}
}

// leaveUnused reports the files and disks that no VM has.
func (e *envelope) leaveUnused(m *draft, files, disks []*element) {
	for _, d := range disks {
		if e.users[d] == 0 {
			d.settle()
			m.leave("the disk %q, which is attached to no VM", d.attr("diskId"))
		}
	}
	for _, f := range files {
		if e.users[f] == 0 {
			f.settle()
			m.leaveMinor("the file %q", f.attr("href"))
		}
	}
}

// machine reads one VM.
func (e *envelope) machine(s ovfSystem) (draft, error) {
	m := draft{
		Source: "OVF", Name: cmp.Or(s.value("Name"), s.attr("id")), FirmwareAssumed: true,
		Description: cmp.Or(s.value("AnnotationSection", "Annotation"), s.value("Description")),
	}
	os, box := s.child("OperatingSystemSection"), s.child("Machine")
	if err := checkGuestType(os.attr("osType"), os.value("OSType"), box.attr("OSType")); err != nil {
		return m, err
	}
	m.System = systemOf(os.attr("osType"), os.value("OSType"), box.attr("OSType"), os.value("Description"))
	byID := systemOfCIM(number(os.attr("id")))
	if m.System == "" || m.System == Other && os.attr("osType")+os.value("OSType") == "" {
		m.System = cmp.Or(byID, m.System)
	}
	m.assumeClock()
	if len(e.others) > 0 {
		m.leave("the other sizes of the appliance (%.200s): the VM has the default, %q", strings.Join(e.others, ", "), e.configuration)
	}
	hardware := s.child("VirtualHardwareSection")
	family := strings.ToLower(hardware.value("System", "VirtualSystemType"))
	h := ovfHardware{envelope: e, m: &m, properties: e.propertiesOf(s), keys: keyValues{}, virtualBox: box, isXen: isXen(hardware, family)}
	if err := h.read(hardware, s.all("BootOrderSection")); err != nil {
		return m, err
	}
	h.addConfig(hardware)
	if len(h.keys) > 0 || strings.HasPrefix(family, "vmx-") {
		m.Source = "VMware"
	}
	version, _, _ := strings.Cut(strings.ReplaceAll(strings.TrimPrefix(family, "vmx-"), ",", " "), " ")
	h.keys.addPlatform(&m, number(version))
	if h.keys.get(vmwareTopologyCookie) != "" && (m.Sockets == 0 || m.Sockets == m.CPUs) {
		h.keys.addAutomaticTopology(&m)
	}
	h.keys.leaveUnread(&m)
	nutanix := keyValues{}
	var err error
	switch {
	case box != nil:
		err = addVirtualBox(&m, box)
	case strings.HasPrefix(family, "engine") || s.child("BiosType") != nil:
		addOVirt(&m, s.element)
	case h.isXen:
		err = addXen(&m, hardware, family)
	case collectNutanix(&m, s.element, nutanix):
		err = addNutanix(&m, nutanix)
	}
	h.properties.leaveUnused(&m)
	if s.child("EulaSection").settle() {
		m.leaveMinor("the licence agreement in the descriptor, which was not shown")
	}
	m.leaveSettings(s.unread("", ovfBookkeeping)...)
	s.settle()
	return m, err
}

// ovfProperties are the values with which an appliance is configured when it is deployed, by key (DSP0243, 9.5.1).
type ovfProperties struct {
	values map[string]string
	keys   []string
	used   map[string]bool
}

func (e *envelope) propertiesOf(s ovfSystem) ovfProperties {
	p := ovfProperties{values: map[string]string{}, used: map[string]bool{}}
	for _, owner := range slices.Concat([]*element{s.element}, s.collections) {
		for _, product := range owner.all("ProductSection") {
			class, instance := product.attr("class"), product.attr("instance")
			for _, property := range product.all("Property") {
				value := property.attr("value")
				for _, v := range property.all("Value") {
					if e.applies(v) {
						value = v.attr("value")
					}
				}
				key := strings.Trim(class+"."+property.attr("key")+"."+instance, ".")
				for _, name := range []string{key, property.attr("key")} {
					// A VM's property may refer to the property of its collection that has the same name.
					if old, has := p.values[name]; !has || old == "${"+name+"}" {
						p.values[name] = value
					}
				}
				p.keys = append(p.keys, key)
				property.settle()
			}
		}
	}
	return p
}

// expand replaces a reference such as ${size} by the value of that property (DSP0243, 9.1).
func (p ovfProperties) expand(text string) string {
	for range maxDepth {
		key, is := strings.CutPrefix(text, "${")
		key = strings.TrimSuffix(key, "}")
		value, has := p.values[key]
		if !is || !has {
			break
		}
		text, p.used[key] = value, true
	}
	return text
}

func (p ovfProperties) leaveUnused(m *draft) {
	for keys := range slices.Chunk(slices.DeleteFunc(p.keys, func(key string) bool { return p.used[key] }), 4*namesPerLine) {
		m.leave("the properties with which the appliance configures itself (%s): set them in the guest", strings.Join(keys, ", "))
	}
}
