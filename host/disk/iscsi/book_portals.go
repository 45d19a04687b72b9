package iscsi

import (
	"maps"
	"slices"
)

// Portals returns the known portals of a target, whether or not this node reaches them.
func (b *Book) Portals(target string) []string {
	return slices.Sorted(maps.Keys(b.read(target).Portals))
}
