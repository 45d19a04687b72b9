package imports

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/internal/input/quantity"
	"quorate/resources/vm/vmsetting"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

func listingOf(a kit.Request, in kit.Input) (*apipb.EstateListing, error) {
	return readListing(a.Ctx, clientOf(a), in.Get("source"))
}

// networkField names the field of a network by its name, because the source may have other networks when the form is submitted.
func networkField(from string) string {
	return fmt.Sprintf("network-%.6x", sha256.Sum256([]byte(from)))
}

func storing(a kit.Request, r *apipb.EstateChooseRequest) kit.Work {
	return kit.ReportingOn(clientOf(a), service.EstateChoose, r, saying[apipb.EstateEmpty](i18n.Say("The decisions were stored.")))
}

var mapNetworks = kit.Wizard{
	Title: "Map the networks", Intro: "A NIC keeps its VLAN, unless its new network has one.", Back: backToSource, AtOnce: true, Edits: true,
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		listing, err := listingOf(a, in)
		fields := []kit.Field{kit.SubjectField(in, "source")}
		options := kit.OrDefault(a.T("not decided"), a.NicNetworks()...)
		for _, n := range listing.GetNetworks() {
			label := "\u2068" + n.From + "\u2069" // isolated, so that no name is translated or changes the direction of the text
			fields = append(fields, kit.Choose(kit.Field{Name: networkField(n.From), Label: label, Value: n.Network}, options...))
		}
		return fields, err
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		listing, err := listingOf(a, in)
		r := &apipb.EstateChooseRequest{Source: in.Get("source")}
		p := kit.Plan{Title: a.T("Change %s?", r.Source), Command: kit.Clusterctl("estate map", r.Source), Run: storing(a, r)}
		for _, n := range listing.GetNetworks() {
			to := in.Get(networkField(n.From))
			r.Networks = append(r.Networks, &apipb.EstateNetwork{From: n.From, Network: to})
			p.Facts = append(p.Facts, kit.Fact{Name: n.From, Text: cmp.Or(to, a.T("not decided"))})
			p.Command = p.Command.WithArguments(n.From + "=" + to)
		}
		return p, err
	},
}

func vmOf(a kit.Request, in kit.Input) (*apipb.EstateVm, error) {
	listing, err := listingOf(a, in)
	at := slices.IndexFunc(listing.GetVms(), func(m *apipb.EstateVm) bool { return m.Id == in.Get("vm") })
	if at < 0 {
		return nil, cmp.Or(err, i18n.Fault("the source has no VM %q", in.Get("vm")))
	}
	return listing.Vms[at], nil
}

func numberOrEmpty[N int32 | uint32](n N) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprint(n)
}

var decide = kit.Wizard{
	Title: "Decide how a VM is imported", Intro: "An empty field leaves the VM as it is at the source.",
	Back: backToSource, AtOnce: true, Edits: true,
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		m, err := vmOf(a, in)
		c := m.GetChoice()
		memory := kit.Field{Name: "memory", Label: "Memory", Hint: "As in 4 GiB.", Kind: "text"}
		if c.GetMemoryMib() != 0 {
			memory.Value = kit.ExactSize(c.MemoryMib * mebibyte)
		}
		without := kit.WithoutDisksField
		without.Value = strings.Join(c.GetWithoutDisks(), "\n")
		return []kit.Field{
			kit.Carried(in, "source"), kit.Carried(in, "vm"),
			{Name: "former", Kind: "hidden", Value: m.GetName(), IsSubject: true},
			{Name: "name", Label: "Name", Kind: "text", Value: c.GetName()},
			kit.Choose(kit.Field{Name: "volume", Label: "Volume", Value: c.GetVolume()}, kit.OrDefault(a.T("not decided"), kit.VolumesOf(a)...)...),
			{
				Name: "order", Label: "Place in the order", Hint: "Lower numbers are imported and started first. Empty: last.", Kind: "number",
				Min: 1, Value: numberOrEmpty(c.GetOrder()),
			},
			memory,
			{Name: "cpus", Label: "vCPUs", Kind: "number", Min: 1, Value: numberOrEmpty(c.GetCpus())},
			kit.Choose(kit.Field{Name: "os", Label: "System", Value: c.GetOs()},
				kit.OrDefault(a.T("not decided"), a.WordOptions(vmsetting.Systems...)...)...),
			kit.Tick(kit.Field{
				Name: "discard-state", Label: "Discard its state",
				Hint: "For a saved VM, or a snapshot of a running one. It starts as after a power failure.",
			}, c.GetDiscardState()),
			kit.Tick(kit.Field{Name: "new-identity", Label: "Give it a new UUID and new MAC addresses"}, c.GetNewIdentity()),
			kit.Tick(kit.AcceptLossesField, c.GetAccept()),
			kit.Tick(kit.Field{Name: "ignore", Label: "Do not import it", Hint: "For an old copy, or a VM that stays behind."}, c.GetIgnore()),
			without,
		}, err
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		memory := cmp.Or(in.Get("memory"), "0")
		bytes, err := quantity.Size(memory, quantity.Memory)
		if err != nil {
			return kit.Plan{}, kit.AtField("memory", err)
		}
		c := &apipb.EstateChoice{
			Vm: in.Get("vm"), Name: in.Get("name"), Volume: in.Get("volume"), Order: uint32(in.Number("order")),
			MemoryMib: (bytes + mebibyte - 1) / mebibyte, Cpus: int32(in.Number("cpus")), Os: in.Get("os"),
			DiscardState: in.Ticked("discard-state"), NewIdentity: in.Ticked("new-identity"), Accept: in.Ticked("accept"),
			Ignore: in.Ticked("ignore"), WithoutDisks: in.Lines("without-disks"),
		}
		m, err := vmOf(a, in)
		p := kit.Plan{
			Title: a.T("Change %s?", m.GetName()),
			Command: kit.Clusterctl("estate set", in.Get("source"), c.Vm).WithValue("--name", c.Name).WithValue("--volume", c.Volume).
				With("--order", fmt.Sprint(c.Order)).With("--memory", memory).With("--cpus", fmt.Sprint(c.Cpus)).WithValue("--os", c.Os).
				WithSwitch("--discard-state", c.DiscardState).WithSwitch("--new-identity", c.NewIdentity).WithSwitch("--accept", c.Accept).
				WithSwitch("--ignore", c.Ignore).WithEach("--without-disk", c.WithoutDisks).
				When(len(c.WithoutDisks) == 0, "--without-disk", "''"), // without the flag, an earlier list would stay
			Run: storing(a, &apipb.EstateChooseRequest{Source: in.Get("source"), Choice: c}),
		}
		if len(m.GetNotTakenOver()) > 0 {
			p.Lists = []kit.PlanList{{Title: a.T("Not taken over"), Items: m.NotTakenOver}}
		}
		return p, err
	},
}
