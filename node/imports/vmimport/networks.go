package vmimport

import (
	"cmp"
	"fmt"
	"slices"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/input/quantity"
	"quorate/internal/rpcerr"
	"quorate/internal/shell"
	"quorate/node/member"
	"quorate/resources"
	"quorate/resources/vm"
	"quorate/resources/vm/foreign"
)

// connectCards assigns a cluster network to each NIC: the caller's choice for its former network or for all
// NICs, or else the network with the same name. The choices are for all VMs of the appliance.
func connectCards(m *member.Member, s *vm.Settings, r *apipb.VmImportRequest, all []foreign.Machine, res *apipb.VmImportResponse) error {
	if err := checkChoices(r.Networks, all); err != nil {
		return err
	}
	if len(r.Vlans) > len(s.Networks) {
		return rpcerr.Invalid(catalog.MoreVLANsThanNICs.Err(len(r.Vlans), len(s.Networks)))
	}
	for i := range s.Networks {
		card := &s.Networks[i]
		out := &apipb.ImportedCard{From: card.Name, FromVlan: uint32(card.VLAN), Mac: card.MAC, Model: card.Model}
		res.Cards = append(res.Cards, out)
		choice := chosenFor(out, r.Networks, res.Source != "")
		if err := findNetwork(m, out, choice.Network, res); err != nil {
			return err
		}
		var ofNetwork uint32
		m.DB.View(func(st *pb.State) { ofNetwork = st.VirtualNetworks[out.Network].GetVlan() })
		own := ownVLAN(out.FromVlan, ofNetwork, choice)
		if i < len(r.Vlans) && !isKeep(r.Vlans[i]) {
			var err error
			if own, err = quantity.VLAN(r.Vlans[i]); err != nil {
				return rpcerr.Invalid(err)
			}
		} else if own != 0 && ofNetwork != 0 {
			res.Left = slices.Insert(res.Left, 0, fmt.Sprintf("VLAN %d of the network %q: NIC %d stays in its VLAN %d, unless you add --network %s",
				ofNetwork, out.Network, i+1, own, shell.Quote(formerNetwork(out)+"="+out.Network)))
		}
		card.Name = cmp.Or(out.Network, card.Name)
		card.VLAN = int(own)
		out.Vlan = cmp.Or(own, ofNetwork)
	}
	return nil
}

// ownVLAN returns the VLAN in the settings of a NIC, which replaces that of its network. A NIC leaves its former VLAN only for a network
// that has a VLAN and was chosen for exactly the former one, so that a choice for a whole switch does not join its VLANs.
func ownVLAN(former, ofNetwork uint32, choice *apipb.ImportNetwork) uint32 {
	if former == ofNetwork || ofNetwork != 0 && choice.FromVlan != nil {
		return 0
	}
	return former
}

// findNetwork sets the network of a NIC, or adds to res.Needs that the caller must choose one.
func findNetwork(m *member.Member, card *apipb.ImportedCard, chosen string, res *apipb.VmImportResponse) (err error) {
	to := cmp.Or(chosen, card.From)
	if card.Network, err = m.NetworkFor(to); err == nil || to != card.From || res.Source == "" {
		return err
	}
	need := fmt.Sprintf("the cluster has no network %q: choose one for its NIC, as in --network %s",
		card.From, shell.Quote(formerNetwork(card)+"=br0"))
	if !slices.Contains(res.Needs, need) {
		res.Needs = append(res.Needs, need)
	}
	return nil
}

// formerNetwork returns the former network of a NIC as --network takes it.
func formerNetwork(card *apipb.ImportedCard) string {
	if card.FromVlan == 0 {
		return card.From
	}
	return fmt.Sprintf("%s@%d", card.From, card.FromVlan)
}

// checkChoices refuses a choice for a former network on which none of the VMs has a NIC.
func checkChoices(chosen []*apipb.ImportNetwork, all []foreign.Machine) error {
	var cards []foreign.Card
	for _, one := range all {
		cards = append(cards, one.Cards...)
	}
	for _, c := range chosen {
		isUsed := slices.ContainsFunc(cards, func(n foreign.Card) bool { return appliesTo(c, n.Network, uint32(n.VLAN)) })
		switch {
		case isUsed:
		case c.FromVlan != nil:
			return rpcerr.Invalid(catalog.NoNICOnNetwork.Err(fmt.Sprintf("%s@%d", c.From, *c.FromVlan)))
		case c.From != "":
			return rpcerr.Invalid(catalog.NoNICOnNetwork.Err(c.From))
		}
	}
	return nil
}

// appliesTo reports whether a choice includes the NICs on a former network and VLAN.
func appliesTo(c *apipb.ImportNetwork, network string, vlan uint32) bool {
	return (c.From == "" || resources.SameLabel(c.From, network)) && (c.FromVlan == nil || *c.FromVlan == vlan)
}

// chosenFor returns the most specific of the caller's choices for a NIC, or an empty one. Without a description, each choice has made a
// NIC of its own.
func chosenFor(card *apipb.ImportedCard, chosen []*apipb.ImportNetwork, described bool) *apipb.ImportNetwork {
	best := &apipb.ImportNetwork{}
	for _, c := range chosen {
		if described && appliesTo(c, card.From, card.FromVlan) && (specificity(c) > specificity(best) || specificity(best) == 0) {
			best = c
		}
	}
	return best
}

func specificity(c *apipb.ImportNetwork) (n int) {
	if c.From != "" {
		n++
	}
	if c.FromVlan != nil {
		n += 2
	}
	return n
}
