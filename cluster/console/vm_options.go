package console

import (
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/quantity"
)

// The choices of the forms for VMs. The first option of a setting is its default.

var firmwareOptions = []option{{Value: "bios", Text: "BIOS"}, {Value: "uefi", Text: "UEFI"}}

func (p page) systemOptions() []option {
	return []option{{Value: "linux", Text: "Linux"}, {Value: "windows", Text: "Windows"}, {Value: "other", Text: p.T("another one")}}
}

// SystemName returns the name of a guest's operating system, or "" if that is not set.
func (p page) SystemName(os string) string {
	if os == "" {
		return ""
	}
	return optionText(p.systemOptions(), os)
}

func (p page) booleanOptions() []option {
	return []option{{Value: "false", Text: p.T("no")}, {Value: "true", Text: p.T("yes")}}
}

func (p page) clockOptions() []option {
	return []option{{Value: "utc", Text: "UTC"}, {Value: "local", Text: p.T("local time")}}
}

func (p page) bootOptions() []option {
	return []option{{Value: "disk", Text: p.T("Disk")}, {Value: "cd", Text: p.T("CD drive")}, {Value: "network", Text: p.T("Network")}}
}

func (p page) shutdownOptions() []option {
	return []option{{Value: "restart", Text: p.T("start it again")}, {Value: "stay-off", Text: p.T("leave it off")}}
}

func (p page) freezeOptions() []option {
	return []option{{Value: "auto", Text: p.T("automatically")}, {Value: "always", Text: p.T("always")}, {Value: "never", Text: p.T("never")}}
}

func (p page) failbackOptions() []option {
	return []option{{Value: "never", Text: p.T("never")}, {Value: "at-once", Text: p.T("immediately")}}
}

func (p page) vmPriorityOptions() []option {
	return []option{
		{Value: "high", Text: p.T("high")},
		{Value: "medium", Text: p.T("medium")},
		{Value: "low", Text: p.T("low")},
		{Value: "no-auto-start", Text: p.T("no automatic start")},
	}
}

func (p page) watchActionOptions() []option {
	return []option{
		{Value: "event", Text: p.T("record an event")},
		{Value: "reset", Text: p.T("reset the VM")},
		{Value: "move", Text: p.T("restart it on another node")},
	}
}

// orDefault puts an option with an empty value before the others.
func orDefault(text string, options ...option) []option {
	return append([]option{{Text: text}}, options...)
}

// nicNetworks returns the virtual networks, and the bridges that all nodes that are up have.
func (p page) nicNetworks() (out []option) {
	for _, n := range p.Status.VirtualNetworks {
		out = append(out, option{Value: n.Name, Text: n.Name})
	}
	up := slices.DeleteFunc(slices.Clone(p.Status.Nodes), func(n *apipb.NodeInfo) bool { return n.State != "up" })
	for _, n := range up {
		for _, bridge := range n.Bridges {
			lacks := func(other *apipb.NodeInfo) bool { return !slices.Contains(other.Bridges, bridge) }
			if !(field{Options: out}).offers(bridge) && !slices.ContainsFunc(up, lacks) {
				out = append(out, option{Value: bridge, Text: bridge, Hint: p.T("a bridge of the nodes")})
			}
		}
	}
	return out
}

// libraryOptions returns the images of the media library whose kind is wanted.
func libraryOptions(all []*apipb.MediumInfo, wanted func(kind string) bool) (out []option) {
	for _, m := range all {
		if wanted(strings.ToLower(m.Kind)) {
			name := libraryName(all, m)
			out = append(out, option{Value: name, Text: name, Hint: quantity.Text(m.Size)})
		}
	}
	return out
}

// libraryName returns an image's name, or its path if several volumes have an image with that name.
func libraryName(all []*apipb.MediumInfo, m *apipb.MediumInfo) string {
	if slices.ContainsFunc(all, func(other *apipb.MediumInfo) bool { return other != m && strings.EqualFold(other.Name, m.Name) }) {
		return m.Path
	}
	return m.Name
}

func isISO(kind string) bool { return kind == "iso" }

func isDiskImage(kind string) bool {
	return slices.Contains([]string{"qcow2", "raw", "vmdk", "vhdx", "vpc", "vhd", "vdi"}, kind)
}

// isImportable reports whether an image may be a part of a VM to import, such as its description, a disk or an archive.
func isImportable(kind string) bool { return kind != "iso" && kind != "empty" }

// libraryTime limits a form's wait for the media library. A form may read it twice within viewTime.
const libraryTime = 3 * time.Second

// mediaLibrary returns no images while a volume stalls, such as after the loss of its coordinator. The form then says
// so, and still works without an image.
func (a viewRequest) mediaLibrary() ([]*apipb.MediumInfo, error) {
	res, err := readWithin(a, libraryTime, service.MediaList, &apipb.MediaListRequest{})
	if connect.CodeOf(err) == connect.CodeDeadlineExceeded {
		a.Said = a.T("A volume does not respond, so no images are offered. Reload the page to try again.")
		return nil, nil
	}
	return res.GetMedia(), err
}
