package netplan

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/bits"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"

	"quorate/internal/catalog"
	"quorate/internal/input/quantity"
	"quorate/internal/message"
)

// Settings returns the settings that the network with a name has.
func Settings(name string) []string {
	switch UseOf(name) {
	case VMs:
		return []string{"nics", "bond", "bridge", "vlans", "mtu"}
	case Management:
		return []string{"nics", "bond", "subnet", "gateway", "vlan", "mtu"}
	}
	return []string{"nics", "bond", "subnet", "vlan", "mtu"}
}

// Get returns a setting of a network as Set reads it, or "".
func Get(n *Network, setting string) string {
	number := func(value uint32) string { return strings.TrimPrefix(fmt.Sprint(value), "0") }
	return map[string]string{
		"nics": strings.Join(n.GetNics(), ","), "bond": n.GetBond(), "bridge": n.GetBridge(), "subnet": n.GetSubnet(), "gateway": n.GetGateway(),
		"vlan": number(n.GetVlan()), "mtu": number(n.GetMtu()), "vlans": quantity.VLANText(n.GetVmVlans()),
	}[setting]
}

// Set reads one setting of a network. Check validates its value.
func Set(n *Network, setting, value string) (err error) {
	switch {
	case !slices.Contains(Settings(n.Name), setting):
		return unknownSetting(n, setting).Err()
	case value == "":
		return nil
	}
	switch setting {
	case "nics":
		n.Nics = strings.FieldsFunc(value, func(r rune) bool { return strings.ContainsRune(",;+", r) })
	case "bond":
		n.Bond = value
	case "bridge":
		n.Bridge = value
	case "subnet":
		n.Subnet = value
	case "gateway":
		n.Gateway = value
	case "vlans":
		n.VmVlans, err = quantity.VLANs(value)
	case "vlan":
		if value != "0" && !strings.EqualFold(value, "none") {
			n.Vlan, err = quantity.VLAN(value)
		}
	case "mtu":
		mtu, err := strconv.ParseUint(withoutSpaces(value), 10, 32)
		if err != nil {
			return catalog.PlanNumberInvalid.Err("MTU", n.Name, value, MinMTU, MaxMTU)
		}
		n.Mtu = uint32(mtu)
	}
	return err
}

func unknownSetting(n *Network, setting string) message.Text {
	return catalog.PlanSettingUnknown.With(n.Name, setting, strings.Join(Settings(n.Name), ", "))
}

var spacedSeparator = regexp.MustCompile(`\s*([=,;+/])\s*`)

// splitLine returns the first word of a line, and the words that follow.
func splitLine(line string) (name string, pairs []string) {
	words := strings.Fields(spacedSeparator.ReplaceAllString(norm.NFKC.String(line), "$1"))
	if len(words) == 0 {
		return "", nil
	}
	return strings.TrimSuffix(words[0], ":"), words[1:]
}

// ParseNetwork reads a line such as "storage nics=eno3 subnet=10.0.0.0/24 mtu=9000".
func ParseNetwork(line string) (*Network, error) {
	name, pairs := splitLine(line)
	n := &Network{Name: strings.ToLower(name)}
	if !slices.Contains(Names, n.Name) {
		return nil, catalog.PlanNetworkUnknown.Err(name)
	}
	for _, pair := range pairs {
		setting, value, isPair := strings.Cut(pair, "=")
		setting = strings.ToLower(setting)
		if !isPair {
			return nil, unknownSetting(n, pair).Err()
		}
		if Get(n, setting) != "" {
			return nil, catalog.PlanNamesTwice.Err(n.Name + " " + setting)
		}
		if err := Set(n, setting, value); err != nil {
			return nil, err
		}
	}
	return n, nil
}

// NetworkLine is the inverse of ParseNetwork.
func NetworkLine(n *Network) string {
	words := []string{n.Name}
	for _, setting := range Settings(n.Name) {
		if value := Get(n, setting); value != "" {
			words = append(words, setting+"="+value)
		}
	}
	return strings.Join(words, " ")
}

// ParseServer reads a line such as "s2 storage=10.0.0.22 eno3=ens1f0": addresses by network, and NICs in place of those of the plan.
func ParseServer(line string) (*Server, error) {
	name, pairs := splitLine(line)
	s := &Server{Name: name, Nics: map[string]string{}, Addresses: map[string]string{}}
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		values := s.Nics
		if slices.Contains(Names, strings.ToLower(key)) {
			key, values = strings.ToLower(key), s.Addresses
		}
		if key == "" || value == "" {
			return nil, catalog.PlanSettingUnknown.Err(name, pair, "NETWORK, NIC")
		}
		if values[key] != "" {
			return nil, catalog.PlanNamesTwice.Err(name + " " + key)
		}
		values[key] = value
	}
	return s, nil
}

// ServerLine is the inverse of ParseServer.
func ServerLine(s *Server) string {
	words := []string{s.Name}
	for _, values := range []map[string]string{s.Addresses, s.Nics} {
		for _, key := range slices.Sorted(maps.Keys(values)) {
			words = append(words, key+"="+values[key])
		}
	}
	return strings.Join(words, " ")
}

func withoutSpaces(text string) string {
	return strings.Join(strings.Fields(norm.NFKC.String(text)), "")
}

var leadingZeros = regexp.MustCompile(`\b0+(\d)`)

// readAddress reads an IPv4 address. Leading zeros are padding, as in the dialogs of Windows.
func readAddress(text string) (netip.Addr, bool) {
	address, err := netip.ParseAddr(leadingZeros.ReplaceAllString(withoutSpaces(text), "$1"))
	return address, err == nil && address.Is4()
}

// readSubnet reads any address of a subnet, followed by its length or its mask.
func readSubnet(text string) (netip.Prefix, bool) {
	host, size, hasSlash := strings.Cut(withoutSpaces(text), "/")
	if words := strings.Fields(text); !hasSlash && len(words) == 2 {
		host, size = words[0], words[1]
	}
	length, _ := strconv.Atoi(size)
	if mask, isMask := readAddress(size); isMask && bits.OnesCount32(numberOf(mask)) == bits.LeadingZeros32(^numberOf(mask)) {
		length = bits.OnesCount32(numberOf(mask))
	}
	address, valid := readAddress(host)
	return netip.PrefixFrom(address, length).Masked(), valid && address.IsGlobalUnicast() && length >= 8 && length <= 30
}

// readHost reads the address of a host in a subnet. It may be followed by the length of that subnet.
func readHost(text string, subnet netip.Prefix) (netip.Addr, bool) {
	address, valid := readAddress(strings.TrimSuffix(withoutSpaces(text), fmt.Sprintf("/%d", subnet.Bits())))
	return address, valid && subnet.Contains(address.Prev()) && subnet.Contains(address.Next())
}

func numberOf(address netip.Addr) uint32 { return binary.BigEndian.Uint32(address.AsSlice()) }
