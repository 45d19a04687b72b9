package cluster

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// q35Prefix begins the names of the machine types that VMs get.
const q35Prefix = "pc-q35-"

var typeVersion = regexp.MustCompile(`\d+`)

// compareTypes orders machine types by their versions, as in pc-q35-9.2, pc-q35-10.0 and pc-q35-rhel9.6.0.
func compareTypes(a, b string) int {
	version := func(name string) (numbers []int) {
		for _, text := range typeVersion.FindAllString(name, -1) {
			n, _ := strconv.Atoi(text)
			numbers = append(numbers, n)
		}
		return numbers
	}
	return slices.Compare(version(a), version(b))
}

// nodesAgainst returns the nodes whose QEMU has deprecated a machine type, and those whose QEMU lacks it. Nodes that have
// not reported their types are in neither list.
func nodesAgainst(s *pb.State, name string) (deprecated, lacking []string) {
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		switch types := s.Nodes[id].GetFacts().GetMachineTypes(); {
		case types == nil || slices.Contains(types.Current, name):
		case slices.Contains(types.Deprecated, name):
			deprecated = append(deprecated, s.Nodes[id].Name)
		default:
			lacking = append(lacking, s.Nodes[id].Name)
		}
	}
	return deprecated, lacking
}

// MachineTypeFault says on which nodes QEMU lacks a versioned machine type or has deprecated it, or returns "".
func MachineTypeFault(s *pb.State, name string) message.Text {
	if !strings.Contains(name, ".") {
		return message.Text{} // an alias such as q35, which nodes do not report
	}
	switch deprecated, lacking := nodesAgainst(s, name); {
	case len(lacking) > 0:
		return catalog.MachineTypeLacking.With(message.ListOf(lacking, ", "), name)
	case len(deprecated) > 0:
		return catalog.MachineTypeDeprecated.With(message.ListOf(deprecated, ", "), name)
	}
	return message.Text{}
}

// ChooseMachineType returns the q35 machine type that an administrator named, as in pc-q35-9.2 or 9.2, if all nodes have
// it. latest and q35 name the newest such type.
func ChooseMachineType(s *pb.State, text string) (string, error) {
	var known []string
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		types := s.Nodes[id].GetFacts().GetMachineTypes()
		if types == nil {
			return "", catalog.MachineTypesUnreported.Err(s.Nodes[id].Name)
		}
		known = slices.Concat(known, types.Current, types.Deprecated)
	}
	known = slices.DeleteFunc(known, func(name string) bool { return !strings.HasPrefix(name, q35Prefix) })
	common := slices.DeleteFunc(slices.Clone(known), func(name string) bool { _, lacking := nodesAgainst(s, name); return len(lacking) > 0 })
	if len(common) == 0 {
		return "", catalog.NoCommonMachineType.Err(text)
	}
	latest, name := slices.MaxFunc(common, compareTypes), strings.ToLower(strings.TrimSpace(text))
	if name == "latest" || name == "q35" {
		return latest, nil
	}
	name = q35Prefix + strings.TrimPrefix(name, q35Prefix)
	switch {
	case slices.Contains(common, name):
		return name, nil
	case slices.Contains(known, name):
		return "", catalog.MachineTypeNotEverywhere.Err(MachineTypeFault(s, name), latest)
	}
	return "", catalog.NoSuchMachineType.Err(text, latest)
}

// CurrentMachineTypes returns the q35 machine types that all nodes have and none has deprecated, the oldest first. It is empty if
// a node has not reported its types.
func CurrentMachineTypes(s *pb.State) (types []string) {
	for i, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		current := s.Nodes[id].GetFacts().GetMachineTypes().GetCurrent()
		if i == 0 {
			types = slices.Clone(current)
		}
		types = slices.DeleteFunc(types, func(name string) bool { return !strings.HasPrefix(name, q35Prefix) || !slices.Contains(current, name) })
	}
	slices.SortStableFunc(types, compareTypes)
	return types
}

// MachineTypeForNew returns the newest machine type that all nodes and all peers have, which QEMU will support for the longest time.
// If that is unknown, as with a peer of an earlier version, it returns usual, unless the nodes' QEMU has deprecated or removed that type.
func MachineTypeForNew(s *pb.State, usual string) string {
	own := CurrentMachineTypes(s)
	everywhere := slices.Clone(own)
	if _, lacking := nodesAgainst(s, usual); len(own) > 0 && len(lacking) == 0 && !slices.Contains(own, usual) {
		everywhere = slices.Insert(everywhere, 0, usual) // a deprecated type is better than one that a peer lacks
	}
	for _, p := range s.Peers {
		everywhere = slices.DeleteFunc(everywhere, func(name string) bool { return !slices.Contains(p.MachineTypes, name) })
	}
	switch {
	case len(everywhere) > 0:
		return everywhere[len(everywhere)-1]
	case MachineTypeFault(s, usual).IsZero():
		return usual
	case len(s.Peers) > 0 && len(own) > 0:
		return own[0] // the one that a peer's older QEMU most probably has
	}
	if latest, err := ChooseMachineType(s, "latest"); err == nil {
		return latest
	}
	return usual
}
