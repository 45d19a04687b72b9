package vmimport

import (
	"slices"
	"testing"

	"quorate/cluster/api/apipb"
)

func TestNICLeavesItsVLANOnlyByAChoiceForThatVLAN(t *testing.T) {
	vlans := map[string]uint32{"Office": 10, "DMZ": 30}
	choices := []*apipb.ImportNetwork{
		{Network: "br0"},
		{From: "SW", Network: "Office"},
		{From: "sw", FromVlan: new(uint32(20)), Network: "DMZ"},
		{From: "sw", FromVlan: new(uint32(21)), Network: "br1"},
	}
	for _, c := range []struct {
		from, to    string
		former, own uint32
	}{
		{"sw", "Office", 0, 0},
		{"sw", "Office", 10, 0},
		{"sw", "Office", 11, 11},
		{"sw", "DMZ", 20, 0},
		{"sw", "br1", 21, 21},
		{"other", "br0", 20, 20},
	} {
		for range 2 {
			slices.Reverse(choices)
			choice := chosenFor(&apipb.ImportedCard{From: c.from, FromVlan: c.former}, choices, true)
			if own := ownVLAN(c.former, vlans[choice.Network], choice); choice.Network != c.to || own != c.own {
				t.Errorf("%s@%d is on %s with its own VLAN %d, want %s and %d", c.from, c.former, choice.Network, own, c.to, c.own)
			}
		}
	}
}
