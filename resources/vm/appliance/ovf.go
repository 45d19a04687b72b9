package appliance

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
)

// envelope is an OVF descriptor (DMTF DSP0243 2.1.1). encoding/xml compares local names alone,
// which suits the programs that differ in their namespaces.
type envelope struct {
	Files []struct {
		ID          string `xml:"id,attr"`
		Href        string `xml:"href,attr"`
		Compression string `xml:"compression,attr"`
	} `xml:"References>File"`
	Disks []struct {
		ID       string `xml:"diskId,attr"`
		File     string `xml:"fileRef,attr"`
		Parent   string `xml:"parentRef,attr"`
		Capacity string `xml:"capacity,attr"`
		Units    string `xml:"capacityAllocationUnits,attr"`
	} `xml:"DiskSection>Disk"`
	// Options are variants of the hardware, of which one is chosen when the VM is created.
	Options []struct {
		ID      string `xml:"id,attr"`
		Default string `xml:"default,attr"`
	} `xml:"DeploymentOptionSection>Configuration"`
	// The VM is in a collection if VMware exported it as a vApp.
	Systems   []virtualSystem `xml:"VirtualSystem"`
	Collected []virtualSystem `xml:"VirtualSystemCollection>VirtualSystem"`
	Nested    []struct{}      `xml:"VirtualSystemCollection>VirtualSystemCollection"`
}

type virtualSystem struct {
	ID         string `xml:"id,attr"`
	Name       string `xml:"Name"`
	Annotation string `xml:"AnnotationSection>Annotation"`
	OS         struct {
		Type        string `xml:"osType,attr"` // a VMware extension
		Description string `xml:"Description"`
		VirtualBox  string `xml:"OSType"`
	} `xml:"OperatingSystemSection"`
	Hardware struct {
		Items  []item `xml:"Item"`
		Disks  []item `xml:"StorageItem"`      // since OVF 2.0
		Cards  []item `xml:"EthernetPortItem"` // also since OVF 2.0
		Config []struct {
			Key   string `xml:"key,attr"`
			Value string `xml:"value,attr"`
		} `xml:"Config"` // a VMware extension
	} `xml:"VirtualHardwareSection"`
	// VirtualBox has its own settings beside the standard's.
	VirtualBox *struct {
		Firmware struct {
			Type string `xml:"type,attr"`
		} `xml:"Hardware>Firmware"`
		TPM struct {
			Type string `xml:"type,attr"`
		} `xml:"Hardware>TrustedPlatformModule"`
		Clock struct {
			Shows string `xml:"localOrUTC,attr"`
		} `xml:"Hardware>RTC"`
		Cards []struct {
			Enabled string `xml:"enabled,attr"`
			MAC     string `xml:"MACAddress,attr"`
			Type    string `xml:"type,attr"`
		} `xml:"Hardware>Network>Adapter"`
	} `xml:"Machine"`
}

// item is a device (DSP0243, 8.3: CIM_ResourceAllocationSettingData).
type item struct {
	Options  string   `xml:"configuration,attr"` // the variants to which the item applies; empty means all
	Bound    string   `xml:"bound,attr"`         // min or max if it is only a limit (8.4)
	ID       string   `xml:"InstanceID"`
	Name     string   `xml:"ElementName"`
	Type     int      `xml:"ResourceType"`
	SubType  string   `xml:"ResourceSubType"`
	Quantity string   `xml:"VirtualQuantity"`
	Units    string   `xml:"AllocationUnits"`
	Parent   string   `xml:"Parent"`
	Place    string   `xml:"AddressOnParent"`
	Host     string   `xml:"HostResource"`
	Address  string   `xml:"Address"`
	Networks []string `xml:"Connection"`
	Cores    int      `xml:"CoresPerSocket"` // a VMware extension
}

// Types of devices (CIM schema, CIM_ResourceAllocationSettingData.ResourceType).
const (
	ofProcessor = 3
	ofMemory    = 4
	ofIDE       = 5
	ofSCSI      = 6
	ofEthernet  = 10
	ofFloppy    = 14
	ofCD        = 15
	ofDVD       = 16
	ofDisk      = 17
	ofStorage   = 20
	ofUSB       = 23
	ofGraphics  = 24
)

// parseOVF reads an OVF descriptor.
func parseOVF(text []byte) (Machine, error) {
	var e envelope
	if err := unmarshal(text, &e); err != nil {
		return Machine{}, err
	}
	systems := append(e.Systems, e.Collected...)
	if len(systems) > 1 || e.Nested != nil {
		return Machine{}, errors.New("the appliance has several VMs: export each of them separately")
	}
	if len(systems) == 0 {
		return Machine{}, errors.New("the OVF descriptor has no VM (VirtualSystem)")
	}
	s := &systems[0]
	m := Machine{
		Source: "OVF", Name: strings.TrimSpace(cmp.Or(s.Name, s.ID)), Description: strings.TrimSpace(s.Annotation),
		System: systemOf(cmp.Or(s.OS.Type, s.OS.VirtualBox, s.OS.Description)),
	}
	m.LocalClock = m.System == Windows // unless VirtualBox's own section overrides this value
	items := slices.Concat(s.Hardware.Items, s.Hardware.Disks, s.Hardware.Cards)
	if max(len(items), len(e.Files), len(e.Disks)) > maxItems {
		return Machine{}, errors.New("the OVF descriptor has too many devices or files")
	}
	items = slices.DeleteFunc(items, func(i item) bool { return !e.counts(i) })
	var disks []item
	for _, i := range items {
		switch i.Type {
		case ofProcessor:
			m.CPUs = int(number(i.Quantity))
			if i.Cores > 0 {
				m.Sockets = m.CPUs / i.Cores
			}
		case ofMemory:
			m.MemoryMiB = bytesOf(i.Quantity, cmp.Or(i.Units, "MegaBytes")) >> 20
		case ofEthernet:
			m.Cards = append(m.Cards, Card{Network: strings.TrimSpace(strings.Join(i.Networks, "")), MAC: i.Address, VirtIO: isVirtIO(i.SubType)})
		case ofDisk:
			disks = append(disks, i)
		case 0, ofIDE, ofSCSI, ofFloppy, ofCD, ofDVD, ofStorage, ofUSB, ofGraphics: // every VM gets its own such devices
		default:
			if i.Type != 1 && i.Type != 35 { // VMCI, which VMware Tools uses, and sound
				m.leave("the device %q", cmp.Or(i.Name, i.SubType))
			}
		}
	}
	if err := e.addDisks(&m, disks, items); err != nil {
		return Machine{}, err
	}
	s.addConfig(&m)
	return m, nil
}

// counts reports whether a device belongs to the default configuration (DSP0243, 8.4 and 9.8). If no variant
// is marked as the default, the first is used.
func (e *envelope) counts(i item) bool {
	if i.Bound != "" && i.Bound != "normal" {
		return false
	}
	if i.Options == "" || len(e.Options) == 0 {
		return true
	}
	chosen := e.Options[0].ID
	for _, o := range e.Options {
		if o.Default == "true" || o.Default == "1" {
			chosen = o.ID
		}
	}
	return slices.Contains(strings.Fields(i.Options), chosen)
}

// addDisks adds the disks, ordered by controller and by address on the controller.
func (e *envelope) addDisks(m *Machine, disks, items []item) error {
	controller := func(i item) int {
		return slices.IndexFunc(items, func(c item) bool { return i.Parent != "" && c.ID == i.Parent })
	}
	slices.SortStableFunc(disks, func(a, b item) int {
		return cmp.Or(cmp.Compare(controller(a), controller(b)), cmp.Compare(number(a.Place), number(b.Place)))
	})
	for _, i := range disks {
		var d Disk
		if at := controller(i); at >= 0 && isVirtIO(items[at].SubType) {
			d.Bus = "virtio"
			if items[at].Type == ofSCSI || strings.Contains(strings.ToLower(items[at].SubType), "scsi") {
				d.Bus = "scsi"
			}
		}
		host := strings.TrimPrefix(strings.TrimSpace(i.Host), "ovf:") // 1.0 wrote it without
		file, direct := strings.CutPrefix(host, "/file/")
		if id, is := strings.CutPrefix(host, "/disk/"); is {
			for _, one := range e.Disks {
				if one.ID != id {
					continue
				}
				if one.Parent != "" {
					return errors.New("the appliance has a disk that is based on another one: export the VM without snapshots")
				}
				file, direct, d.Size = one.File, one.File != "", bytesOf(one.Capacity, one.Units)
			}
		}
		for _, f := range e.Files {
			if direct && f.ID == file {
				d.File, d.Packed = f.Href, f.Compression
				d.Size = max(0, d.Size) // the value is read from the disk's image
			}
		}
		if d.File == "" && (direct || d.Size <= 0) {
			return errors.New("the OVF descriptor has a disk " + strconv.Quote(cmp.Or(i.Name, i.ID)) + " without its image: export the VM again")
		}
		if strings.EqualFold(d.Packed, "identity") {
			d.Packed = ""
		}
		m.Disks = append(m.Disks, d)
	}
	return nil
}

// addConfig adds the vendor extensions of VMware and VirtualBox.
func (s *virtualSystem) addConfig(m *Machine) {
	for _, c := range s.Hardware.Config {
		switch c.Key {
		case "firmware":
			m.Source, m.UEFI = "VMware", strings.EqualFold(c.Value, "efi")
		case "bootOptions.efiSecureBootEnabled":
			m.SecureBoot = strings.EqualFold(c.Value, "true")
		}
	}
	v := s.VirtualBox
	if v == nil {
		return
	}
	m.Source = "VirtualBox"
	m.UEFI = m.UEFI || strings.HasPrefix(strings.ToUpper(v.Firmware.Type), "EFI")
	m.LocalClock = strings.EqualFold(v.Clock.Shows, "local")
	if t := strings.ToLower(v.TPM.Type); t != "" && t != "none" {
		m.leaveTPM()
	}
	at := 0 // the standard's part has only the NICs that are enabled, in the same order
	for _, c := range v.Cards {
		if strings.EqualFold(c.Enabled, "true") && at < len(m.Cards) {
			m.Cards[at].MAC = cmp.Or(m.Cards[at].MAC, c.MAC)
			m.Cards[at].VirtIO = m.Cards[at].VirtIO || isVirtIO(c.Type)
			at++
		}
	}
}

func isVirtIO(model string) bool { return strings.Contains(strings.ToLower(model), "virtio") }

// number parses an integer, and returns -1, which is never valid, if text is not one.
func number(text string) int64 {
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil {
		return -1
	}
	return n
}

// bytesOf reads a size. Units are bytes, MegaBytes, or "byte * 2^20" (DSP0004 2.7, annex C).
func bytesOf(text, unit string) int64 {
	unit = strings.ToLower(strings.Join(strings.Fields(unit), ""))
	if power, is := strings.CutPrefix(unit, "byte*2^"); is {
		if n := number(power); n >= 0 && n < 62 {
			return times(number(text), 1<<n)
		}
		return -1
	}
	if factor, is := strings.CutPrefix(unit, "byte*"); is {
		return times(number(text), number(factor))
	}
	return times(number(text), units[unit])
}
