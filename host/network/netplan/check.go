package netplan

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"quorate/internal/catalog"
	"quorate/internal/input/quantity"
	"quorate/internal/message"
)

const (
	maxNICs = 8
	// MaxTestedVLANs limits the VLANs of one bridge that are tested, and so the rate of broadcasts.
	MaxTestedVLANs = 256
)

var (
	// An interface's name has at most IFNAMSIZ-1 bytes (netdevice(7)). None of these characters is special to systemd.network(5).
	deviceName   = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_.-]{0,14}$`)
	reservedName = regexp.MustCompile(`^(lo|all|default|bond.*|vlan-.*|q[0-9a-f]{12})$`)
	bondModes    = map[string]string{"": ActiveBackup, ActiveBackup: ActiveBackup, "active-standby": ActiveBackup, LACP: LACP, "802.3ad": LACP}
)

// Check returns the networks of a plan in their canonical form and order, and all mistakes that show without the servers.
func Check(typed []*Network) (networks []*Network, faults Faults) {
	for _, n := range typed {
		switch {
		case !slices.Contains(Names, n.GetName()):
			faults.add(catalog.PlanNetworkUnknown.With(n.GetName()))
		case Named(networks, n.Name) != nil:
			faults.add(catalog.PlanNamesTwice.With(n.Name))
		default:
			networks = append(networks, faults.canonical(n))
		}
	}
	slices.SortFunc(networks, func(a, b *Network) int { return slices.Index(Names, a.Name) - slices.Index(Names, b.Name) })
	if Named(networks, Management) == nil {
		faults.add(catalog.PlanNeedsManagement.With().About(Management + "-nics"))
	}
	for i, n := range networks {
		for _, earlier := range networks[:i] {
			faults.checkPair(n, earlier)
		}
	}
	return networks, faults
}

func (f *Faults) about(n *Network, setting string, text message.Text) {
	f.add(text.About(n.Name + "-" + setting))
}

func (f *Faults) canonical(typed *Network) *Network {
	n := proto.CloneOf(typed)
	for _, setting := range []string{"subnet", "gateway", "vlan", "bridge", "vlans"} {
		if Get(n, setting) != "" && !slices.Contains(Settings(n.Name), setting) {
			f.add(unknownSetting(n, setting))
		}
	}
	n.Nics = slices.Compact(slices.Sorted(slices.Values(n.Nics)))
	hasBadName := slices.ContainsFunc(n.Nics, func(name string) bool { return !deviceName.MatchString(name) })
	if hasBadName || len(n.Nics) == 0 || len(n.Nics) > maxNICs || len(n.Nics) != len(typed.Nics) {
		f.about(n, "nics", catalog.PlanNICsInvalid.With(n.Name, Get(typed, "nics")))
	}
	if n.Bond = bondModes[strings.ToLower(n.Bond)]; n.Bond == "" {
		f.about(n, "bond", catalog.PlanBondInvalid.With(n.Name, typed.Bond))
	}
	if len(n.Nics) == 1 && n.Bond == ActiveBackup { // with LACP, the switch expects a bond even of one NIC
		n.Bond = ""
	}
	if n.Mtu = cmp.Or(n.Mtu, DefaultMTU); n.Mtu < MinMTU || n.Mtu > MaxMTU {
		f.about(n, "mtu", catalog.PlanNumberInvalid.With("MTU", n.Name, Get(n, "mtu"), MinMTU, MaxMTU))
	}
	if UseOf(n.Name) == VMs {
		f.checkBridge(n)
	} else {
		f.checkSubnet(n)
	}
	return n
}

func (f *Faults) checkBridge(n *Network) {
	n.Bridge = cmp.Or(n.Bridge, fmt.Sprint("br", slices.Index(Names, n.Name)-slices.Index(Names, VMs)))
	if !deviceName.MatchString(n.Bridge) || reservedName.MatchString(n.Bridge) {
		f.about(n, "bridge", catalog.PlanBridgeInvalid.With(n.Name, n.Bridge))
	}
	n.VmVlans = slices.Compact(slices.Sorted(slices.Values(n.VmVlans)))
	switch {
	case len(n.VmVlans) > MaxTestedVLANs:
		f.about(n, "vlans", catalog.PlanTooManyVLANs.With(n.Name, len(n.VmVlans), MaxTestedVLANs))
	case slices.ContainsFunc(n.VmVlans, func(id uint32) bool { return id == 0 || id > quantity.MaxVLAN }):
		f.about(n, "vlans", catalog.PlanNumberInvalid.With("VLAN", n.Name, Get(n, "vlans"), 1, quantity.MaxVLAN))
	}
}

func (f *Faults) checkSubnet(n *Network) {
	if n.Vlan > quantity.MaxVLAN {
		f.about(n, "vlan", catalog.PlanNumberInvalid.With("VLAN", n.Name, Get(n, "vlan"), 1, quantity.MaxVLAN))
	}
	subnet, valid := readSubnet(n.Subnet)
	if !valid {
		f.about(n, "subnet", catalog.PlanSubnetInvalid.With(n.Name, n.Subnet))
		return
	}
	n.Subnet = subnet.String()
	if gateway, valid := readHost(n.Gateway, subnet); valid {
		n.Gateway = gateway.String()
	} else if n.Gateway != "" {
		f.about(n, "gateway", catalog.PlanAddressInvalid.With(n.Gateway, n.Subnet))
	}
}

func (f *Faults) checkPair(n, other *Network) {
	if prefixOf(n.Subnet).Overlaps(prefixOf(other.Subnet)) {
		f.about(n, "subnet", catalog.PlanSubnetsOverlap.With(n.Name, other.Name))
	}
	sharesNIC := slices.ContainsFunc(n.Nics, func(name string) bool { return slices.Contains(other.Nics, name) })
	switch {
	case n.Bridge != "" && other.Bridge != "" && (sharesNIC || n.Bridge == other.Bridge):
		f.about(n, "bridge", catalog.PlanBridgeShared.With(n.Name, other.Name))
	case !sharesNIC:
	case !slices.Equal(n.Nics, other.Nics) || n.Bond != other.Bond:
		f.about(n, "nics", catalog.PlanNICsOverlap.With(n.Name, other.Name))
	case n.Vlan != 0 && n.Vlan == other.Vlan:
		f.about(n, "vlan", catalog.PlanVLANTaken.With(n.Name, other.Name, n.Vlan))
	default:
		f.checkOnSameNICs(n, other)
		f.checkOnSameNICs(other, n)
	}
}

func (f *Faults) checkOnSameNICs(n, other *Network) {
	if n.Vlan == bridgeVLAN && other.Bridge != "" {
		f.about(n, "vlan", catalog.PlanVLANTaken.With(n.Name, other.Name, n.Vlan))
	}
	if n.Vlan == 0 && n.Mtu < other.Mtu {
		f.about(n, "mtu", catalog.PlanMTUTooSmall.With(n.Name, other.Name, other.Mtu))
	}
}
