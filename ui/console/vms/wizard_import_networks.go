package vms

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/kit"
)

// formerNetworks returns one NIC for each network and VLAN that the chosen files name. It returns none if the form has an error, which
// the wizard's next step reports.
func formerNetworks(a kit.Request, in kit.Input) (cards []*apipb.ImportedCard) {
	r, _, err := importRequest(a, in, nil)
	if err != nil || len(r.Files) == 0 || in.Ticked("rehearse") { // a rehearsal uses none of the cluster's networks
		return nil
	}
	// An error in one of these must not remove the fields with the user's choices.
	r.Networks = nil
	r.Macs = nil
	r.Vlans = nil
	r.Uuid = ""
	m, _ := checkImport(a, r)
	for _, c := range m.GetCards() {
		if !slices.ContainsFunc(cards, func(other *apipb.ImportedCard) bool { return other.From == c.From && other.FromVlan == c.FromVlan }) {
			cards = append(cards, c)
		}
	}
	return cards
}

// importNetworkSettings returns a choice for each former network. Until the files are known, there is one choice.
func importNetworkSettings(a kit.Request, r *apipb.VmImportRequest, former []*apipb.ImportedCard) (settings []vmSetting) {
	options := kit.OrDefault(a.T("as the files say"), a.NicNetworks()...)
	if len(former) == 0 || len(former) == 1 && former[0].FromVlan == 0 {
		f := kit.Field{Name: "network", Label: "Network", Hint: "If the VM was on several networks or in a VLAN, the form then asks for each."}
		return []vmSetting{textSetting(kit.Choose(f, options...), func(to string) { r.Networks = []*apipb.ImportNetwork{{Network: to}} })}
	}
	options = kit.OrDefault(a.T("choose a network"), a.NicNetworks()...)
	for _, c := range former {
		from := fmt.Sprintf("%s@%d", c.From, c.FromVlan)
		id := sha256.Sum256([]byte(from)) // a choice must not pass to another network when the user selects other files
		f := kit.Field{
			Name: fmt.Sprintf("network-%x", id[:6]), Flag: "network", Kind: "choice", Options: options, Must: true,
			Label: a.T("New network for %s", networkWithVLAN(c.From, c.FromVlan)),
		}
		settings = append(settings, vmSetting{f, func(to string) ([]string, error) {
			r.Networks = append(r.Networks, &apipb.ImportNetwork{From: c.From, FromVlan: new(c.FromVlan), Network: to})
			return []string{from + "=" + to}, nil
		}})
	}
	return settings
}

func networkWithVLAN(name string, vlan uint32) string {
	if vlan == 0 {
		return name
	}
	return fmt.Sprintf("%s (VLAN %d)", name, vlan)
}

// importIdentitySettings returns the settings that replace the MAC addresses, the VLANs and the UUID.
func importIdentitySettings(r *apipb.VmImportRequest) []vmSetting {
	perNIC := func(f kit.Field, values *[]string) vmSetting {
		f.Kind = "text"
		f.Advanced = true
		return vmSetting{f, func(value string) ([]string, error) {
			*values = strings.Split(value, ",")
			return []string{value}, nil
		}}
	}
	return []vmSetting{
		perNIC(kit.Field{Name: "mac", Label: "MAC address", Hint: "For each NIC, separated by commas: an address, `new` or `keep`."}, &r.Macs),
		perNIC(kit.Field{Name: "vlan", Label: "VLAN", Hint: "For each NIC, separated by commas: a number, `none` or `keep`."}, &r.Vlans),
		textSetting(kit.Field{Name: "uuid", Label: "BIOS UUID", Hint: "Empty: as in the files.", Advanced: true}, storeIn(&r.Uuid)),
	}
}
