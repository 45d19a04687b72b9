package appliance

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/encoding/htmlindex"
)

// vmxLine is a line of a VMX file. VMware writes no specification of it; its programs write each
// key with its value in quotation marks, and `|22` for a quotation mark within it.
var vmxLine = regexp.MustCompile(`^\s*([A-Za-z0-9_.:]+)\s*=\s*"(.*)"\s*$`)

// vmxDisk is the key of a device on a controller, such as scsi0:1.filename.
var vmxDisk = regexp.MustCompile(`^((ide|sata|scsi|nvme)([0-9]+)):([0-9]+)\.filename$`)

// isVMX recognises a VMX file by a key that every VMX file has.
func isVMX(text []byte) bool {
	lower := bytes.ToLower(text)
	return bytes.Contains(lower, []byte("virtualhw.version")) || bytes.Contains(lower, []byte("config.version"))
}

// vmx has the keys of a VMX file in lower case.
type vmx map[string]string

func readVMX(text []byte) (vmx, error) {
	out := vmx{}
	for line := range bytes.Lines(text) {
		if part := vmxLine.FindSubmatch(bytes.TrimRight(line, "\r\n")); part != nil {
			if out[strings.ToLower(string(part[1]))] = string(part[2]); len(out) > 100*maxItems {
				return nil, errors.New("the VMX file has too many lines")
			}
		}
	}
	label := cmp.Or(out[".encoding"], "UTF-8")
	from, err := htmlindex.Get(label)
	if err != nil {
		return nil, fmt.Errorf("the encoding %q of the VMX file is not known: save the file as UTF-8", label)
	}
	for key, value := range out {
		if value, err = from.NewDecoder().String(value); err != nil {
			return nil, fmt.Errorf("the value of %s in the VMX file is damaged: %w", key, err)
		}
		out[key] = unescape(value)
	}
	return out, nil
}

// unescape replaces `|` and two hexadecimal digits by the byte that they mean.
func unescape(text string) string {
	before, after, found := strings.Cut(text, "|")
	for found {
		n, err := strconv.ParseUint(after[:min(2, len(after))], 16, 8)
		if err != nil || len(after) < 2 {
			before += "|"
		} else {
			before, after = before+string([]byte{byte(n)}), after[2:]
		}
		var more string
		more, after, found = strings.Cut(after, "|")
		before += more
	}
	return before
}

func (v vmx) is(key string) bool { return strings.EqualFold(v[key], "true") }

// count parses a number, and returns the default for a missing key.
func (v vmx) count(key string, otherwise int64) int64 {
	if v[key] == "" {
		return otherwise
	}
	return number(v[key])
}

// parseVMX parses the settings of a VMware VM.
func parseVMX(text []byte) (Machine, error) {
	v, err := readVMX(text)
	if err != nil {
		return Machine{}, err
	}
	if v["encryption.data"] != "" {
		return Machine{}, errors.New("the VMX file is encrypted: remove the encryption in VMware first (VM, Settings, Options, Access Control)")
	}
	m := Machine{
		Source: "VMware", Name: strings.TrimSpace(v["displayname"]), Description: strings.TrimSpace(v["annotation"]),
		MemoryMiB: v.count("memsize", 0), CPUs: int(v.count("numvcpus", 1)), System: systemOf(v["guestos"]),
		UEFI: strings.EqualFold(v["firmware"], "efi"), SecureBoot: v.is("uefi.secureboot.enabled"),
	}
	m.LocalClock = m.System == Windows
	if cores := int(v.count("cpuid.corespersocket", 1)); cores > 0 {
		m.Sockets = m.CPUs / cores
	}
	if v.is("vtpm.present") {
		m.leaveTPM()
	}
	if err := v.addDisks(&m); err != nil {
		return Machine{}, err
	}
	v.addCards(&m)
	for key := range v {
		if device, is := strings.CutSuffix(key, ".present"); is && strings.HasPrefix(device, "pcipassthru") && v.is(key) {
			m.leave("the device of the host that was passed through as %s", device)
		}
	}
	slices.Sort(m.Left)
	return m, nil
}

// addDisks adds the hard disks. VMware's firmware tries those first that bios.hddOrder names.
func (v vmx) addDisks(m *Machine) error {
	type disk struct {
		at          string
		first       int
		bus         string
		host, place int64
	}
	var disks []disk
	order := strings.Split(strings.ReplaceAll(strings.ToLower(v["bios.hddorder"]), " ", ""), ",")
	for key := range maps.Keys(v) {
		part := vmxDisk.FindStringSubmatch(key)
		if part == nil || strings.EqualFold(v[part[1]+".present"], "false") {
			continue
		}
		d := disk{at: strings.TrimSuffix(key, ".filename"), bus: part[2], host: number(part[3]), place: number(part[4])}
		kind := strings.ToLower(v[d.at+".devicetype"])
		if strings.EqualFold(v[d.at+".present"], "false") || v[key] == "" || strings.Contains(kind, "cdrom") {
			continue
		}
		if strings.Contains(kind, "passthru") {
			m.leave("the device of the host that was passed through as %s", d.at)
			continue
		}
		if d.first = slices.Index(order, d.at); d.first < 0 {
			d.first = len(order)
		}
		disks = append(disks, d)
	}
	if len(disks) > maxItems {
		return errors.New("the VMX file has too many disks")
	}
	slices.SortFunc(disks, func(a, b disk) int {
		return cmp.Or(cmp.Compare(a.first, b.first), cmp.Compare(a.bus, b.bus), cmp.Compare(a.host, b.host), cmp.Compare(a.place, b.place))
	})
	for _, d := range disks {
		m.Disks = append(m.Disks, Disk{File: v[d.at+".filename"]})
	}
	return nil
}

// addCards adds the NICs in their order.
func (v vmx) addCards(m *Machine) {
	const most = 10 // vSphere's "Configuration Maximums"
	for i := range most {
		at := fmt.Sprintf("ethernet%d.", i)
		if !v.is(at + "present") {
			continue
		}
		mac := v[at+"generatedaddress"]
		if strings.EqualFold(v[at+"addresstype"], "static") || mac == "" {
			mac = v[at+"address"]
		}
		// vSphere names the network, or its port group on a distributed switch. Workstation has a connection
		// type instead, which defaults to bridged.
		network := cmp.Or(v[at+"networkname"], v[at+"dvs.portgroupid"], v[at+"vnet"], v[at+"connectiontype"], "bridged")
		m.Cards = append(m.Cards, Card{Network: network, MAC: mac})
	}
}
