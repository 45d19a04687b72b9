package record

import (
	"cmp"
	"hash/maphash"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"quorate/cluster/api/apipb"
	"quorate/internal/catalog"
)

// The types of entries.
const (
	Call    = "call"
	SignIn  = "sign-in"
	SignOut = "sign-out"
	Event   = "event"
)

// Types lists the types of entries.
var Types = []string{Call, SignIn, SignOut, Event}

// The outcomes of entries other than events.
const (
	OK      = "ok"
	Refused = "refused"
	Failed  = "failed"
	Started = "started"
)

// The ways by which a request reaches a node.
const (
	ViaSocket  = "socket"
	ViaConsole = "console"
	ViaAPI     = "api"
)

// Position is the place of an entry in the record. It is the same on all nodes.
type Position struct{ Incarnation, Event, Step, Origin uint64 }

// PositionOf returns the position of an entry.
func PositionOf(e *apipb.RecordEntry) Position {
	return Position{e.Incarnation, e.Event, e.Step, e.Origin}
}

// Compare returns a negative number if p is before other, and a positive one if it is after it.
func (p Position) Compare(other Position) int {
	switch {
	case p.Incarnation != other.Incarnation:
		return cmp.Compare(p.Incarnation, other.Incarnation)
	case p.Event != other.Event:
		return cmp.Compare(p.Event, other.Event)
	case p.Step != other.Step:
		return cmp.Compare(p.Step, other.Step)
	}
	return cmp.Compare(p.Origin, other.Origin)
}

// fold returns the spelling in which names are compared.
func fold(name string) string { return strings.ToLower(norm.NFC.String(name)) }

// signature is a Bloom filter of names. It has a fixed size, however many names users invent.
type signature [2]uint64

var signatureSeed = maphash.MakeSeed()

func signatureOf(name string) (s signature) {
	hash := maphash.String(signatureSeed, fold(name))
	for range 5 {
		s[hash>>6&1] |= 1 << (hash & 63)
		hash >>= 7
	}
	return s
}

func (s signature) mayContain(name signature) bool {
	return s[0]&name[0] == name[0] && s[1]&name[1] == name[1]
}

// item is what a search, a copy and a deletion need to know about an entry. It has no pointers, so that the garbage collector skips
// the index.
type item struct {
	Position
	sequence uint64
	arrival  uint64 // counts the entries that this run of the store has seen
	atMs     int64
	born     int64 // see frameHeader
	objects  signature
	user     uint32 // an index into index.users
	share    uint32 // an index into index.users: see shareOf
	segment  uint32 // 0: the frame is in Store.unwritten
	offset   uint32
	size     uint32
	kind     int8 // an index into Types, or -1
	naming   bool // an event by which a VM gets or loses its name
	deleted  bool
}

// index lists the entries of a store.
type index struct {
	items  []item   // in the order of their arrival
	sorted []uint32 // indexes into items, by position
	seen   idSet    // also has the entries that this run has deleted, so that they are not copied back
	users  []string // folded
	userID map[string]uint32
	// named has for each name of a VM the latest event at which a VM got it.
	named    map[string]Position
	arrivals uint64
}

func newIndex() index {
	return index{seen: idSet{}, userID: map[string]uint32{}, named: map[string]Position{}}
}

func (x *index) intern(user string) uint32 {
	id, known := x.userID[user]
	if !known {
		id = uint32(len(x.users))
		x.users = append(x.users, user)
		x.userID[user] = id
	}
	return id
}

// shareOf returns who pays for the space of an entry. Anybody can cause a failed sign-in in a user's name, and the user of a VM can
// cause its automatic events, so these have shares of their own. No name of a user has a control character.
func shareOf(e *apipb.RecordEntry) string {
	switch {
	case e.Type == SignIn && e.Outcome != OK:
		return "\x00failed sign-ins"
	case e.User == "" && catalog.ScopeOf(e.Action) == catalog.OfVM:
		return "\x00events of VMs"
	}
	return fold(e.User)
}

// add appends an entry, and returns nil if the index has seen it before. The caller adds it to sorted.
func (x *index) add(e *apipb.RecordEntry, born int64, size int) *item {
	if !x.seen.add(e.Origin, span{e.Sequence, e.Sequence}) {
		return nil
	}
	x.arrivals++
	it := item{
		Position: PositionOf(e), sequence: e.Sequence, arrival: x.arrivals, atMs: e.AtMs, born: born, size: uint32(size),
		user: x.intern(fold(e.User)), share: x.intern(shareOf(e)), kind: int8(slices.Index(Types, e.Type)),
	}
	for _, object := range e.Objects {
		one := signatureOf(object.Name)
		it.objects = signature{it.objects[0] | one[0], it.objects[1] | one[1]}
	}
	if e.Type == Event {
		getsName := e.Action == "group-added" || e.Action == "group-renamed"
		it.naming = getsName || e.Action == "group-removed"
		if getsName && it.Compare(x.named[e.Subject]) > 0 {
			x.named[e.Subject] = it.Position
		}
	}
	x.items = append(x.items, it)
	return &x.items[len(x.items)-1]
}

// rank returns the number of entries before a position, and whether one has it.
func (x *index) rank(p Position) (int, bool) {
	return slices.BinarySearchFunc(x.sorted, p, func(i uint32, p Position) int { return x.items[i].Compare(p) })
}

// sortNew adds to sorted the items that it lacks. Most belong at its end, so it merges from there.
func (x *index) sortNew() {
	old := len(x.sorted)
	var added []uint32
	for i := old; i < len(x.items); i++ {
		added = append(added, uint32(i))
	}
	slices.SortFunc(added, func(a, b uint32) int { return x.items[a].Compare(x.items[b].Position) })
	x.sorted = append(x.sorted, added...)
	for to := len(x.sorted) - 1; len(added) > 0; to-- {
		last := added[len(added)-1]
		if old > 0 && x.items[x.sorted[old-1]].Compare(x.items[last].Position) > 0 {
			old--
			x.sorted[to] = x.sorted[old]
		} else {
			added = added[:len(added)-1]
			x.sorted[to] = last
		}
	}
}

// after returns the index in items of the first entry that arrived after another one.
func (x *index) after(arrival uint64) int {
	i, _ := slices.BinarySearchFunc(x.items, arrival+1, func(it item, n uint64) int { return cmp.Compare(it.arrival, n) })
	return i
}

// dropDeleted removes the items that are marked as deleted.
func (x *index) dropDeleted() {
	moved, kept := make([]uint32, len(x.items)), uint32(0)
	for i := range x.items {
		moved[i] = kept
		if !x.items[i].deleted {
			kept++
		}
	}
	x.sorted = slices.DeleteFunc(x.sorted, func(i uint32) bool { return x.items[i].deleted })
	for i, old := range x.sorted {
		x.sorted[i] = moved[old]
	}
	x.items = slices.DeleteFunc(x.items, func(it item) bool { return it.deleted })
	for name, at := range x.named {
		if _, exists := x.rank(at); !exists {
			delete(x.named, name)
		}
	}
}
