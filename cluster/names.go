package cluster

import (
	"iter"
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/resources"
)

// formatNames is the first database format in which names may be in any script and have
// spaces, and two things of a kind cannot have names that differ only in case.
const formatNames = 11

// CheckName validates the name of a cluster, a node or a CPU model. These names are used in DNS, certificates
// and command lines.
func CheckName(what message.Text, name string) error {
	if name == "" || len(name) > maxName {
		return catalog.NameLength.Err(what, maxName, name, len(name))
	}
	for i, r := range name {
		letter := r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9'
		if !letter && (i == 0 || r != '-' && r != '_' && r != '.') {
			return catalog.NameCharacters.Err(what, name)
		}
	}
	return nil
}

// CheckLabel validates the name of a VM, group, volume, rule or similar object.
func CheckLabel(s *pb.State, what message.Text, name string) error {
	asBefore, err := CheckName(what, name), resources.CheckLabel(name)
	switch {
	case FormatOf(s) < formatNames && asBefore != nil && err == nil:
		return catalog.TwoClauses.Err(asBefore, tooEarly(s, formatNames))
	case FormatOf(s) < formatNames:
		return asBefore
	case err != nil:
		return catalog.NameInvalid.Err(name, what, err)
	}
	return nil
}

// CheckNewLabel is CheckLabel for a new object: it also refuses a name that is in have, ignoring case.
func CheckNewLabel(s *pb.State, what message.Text, name string, have iter.Seq[string]) error {
	if err := CheckLabel(s, what, name); err != nil {
		return err
	}
	for _, other := range slices.Sorted(have) {
		if other == name || FormatOf(s) >= formatNames && resources.SameLabel(other, name) {
			return catalog.NameExists.Err(what, other)
		}
	}
	return nil
}

// others returns all names except one.
func others[V any](all map[string]V, one string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for name := range all {
			if name != one && !yield(name) {
				return
			}
		}
	}
}

// maxResourceBytes is the longest name of a resource. A file is named after it and its group.
const maxResourceBytes = 100

func checkNewResource(s *pb.State, g *pb.Group, name string) error {
	if len(name) > maxResourceBytes {
		return catalog.ResourceNameTooLong.Err(maxResourceBytes, name, len(name))
	}
	return CheckNewLabel(s, catalog.NounResourceOf.With(g.Name), name, func(yield func(string) bool) {
		for _, r := range g.Resources {
			if !yield(r.Name) {
				return
			}
		}
	})
}
