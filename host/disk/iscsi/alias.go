package iscsi

import (
	"errors"
	"maps"
	"slices"
)

// Some arrays have one target for each port. A path to a LUN then has one of two kinds of address: host:port for a
// portal of the target in the LUN's URL, or an alias, which is the LUN's URL at another target.

// maxAliases limits the aliases of one LUN.
const maxAliases = maxPortals

// at returns the options for the path with the given address.
func (o Options) at(address string) Options {
	if portal, target, lun, err := ParseURL(address); err == nil {
		o.Portal = portal
		o.Target = target
		o.LUN = lun
	} else {
		o.Portal = address
	}
	return o
}

func portalOf(address string) string { return Options{}.at(address).Portal }

func isAlias(address string) bool { return portalOf(address) != address }

// addAlias adds an alias of a LUN, or records that it was reached.
func (e entry) addAlias(lun int, url string, reached bool) {
	before, has := e.Aliases[lun][url]
	if !isAlias(url) || !has && len(e.Aliases[lun]) >= maxAliases {
		return
	}
	if e.Aliases[lun] == nil {
		e.Aliases[lun] = map[string]bool{}
	}
	e.Aliases[lun][url] = before || reached
}

// reached records for the address of each path to a LUN whether this node has ever reached the LUN through it.
func (e entry) reached(lun int) map[string]bool {
	all := maps.Clone(e.Portals)
	maps.Copy(all, e.Aliases[lun])
	return all
}

// Join records that the URLs, which name different targets, lead to one LUN with one set of reservations. Opening one
// of them then uses the portals of all, with the same CHAP secret. The caller must have proven that, because the
// identities of two LUNs on different SANs can be equal.
func (b *Book) Join(urls ...string) (err error) {
	for _, url := range urls {
		own := Options{}.at(url)
		_, failed := b.change(own.Target, func(e entry) {
			for _, url := range urls {
				other := Options{}.at(url)
				if SameName(other.Target, own.Target) {
					continue
				}
				for _, portal := range append([]string{other.Portal}, slices.Sorted(maps.Keys(b.read(other.Target).Portals))...) {
					e.addAlias(own.LUN, URL(portal, other.Target, other.LUN), false)
				}
			}
		})
		err = errors.Join(err, failed)
	}
	return err
}

// Joined reports whether Join has recorded that two URLs lead to one LUN.
func (b *Book) Joined(first, second string) bool {
	has := func(url, alias string) bool {
		o := Options{}.at(url)
		_, has := b.read(o.Target).Aliases[o.LUN][alias]
		return has
	}
	return has(first, second) && has(second, first)
}
