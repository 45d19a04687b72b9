package iscsi

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"quorate/host/files/durable"
	"quorate/internal/bounded"
)

// maxPortals limits the portals of one target that a node keeps and uses.
const maxPortals = 16

// Book stores the target portals that a node knows, in one file per target, so that the node can reach a LUN
// when the portal in its URL is down. Both daemons of a node use the same files. If they write concurrently,
// one change is lost, and is repeated a few seconds later.
type Book struct {
	dir string

	mu    sync.Mutex
	asked map[string]time.Time // when a portal was last asked for a target's other portals; guarded by mu
}

// NewBook returns the Book below a node's state directory.
func NewBook(stateDir string) *Book {
	return &Book{dir: filepath.Join(stateDir, "portals"), asked: map[string]time.Time{}}
}

// entry is a Book's record for one target.
type entry struct {
	Target string `json:"target"`
	// Portals records for each portal whether this node has ever reached a LUN through it.
	Portals map[string]bool `json:"portals"`
	// Units has the identity that each LUN had when it was last used, by its number.
	Units map[int]string `json:"units,omitempty"`
	// Aliases has, by a LUN's number, its URLs at other targets, and for each whether this node has ever reached it.
	Aliases map[int]map[string]bool `json:"aliases,omitempty"`
}

func (b *Book) file(target string) string {
	return filepath.Join(b.dir, fmt.Sprintf("%.12x.json", sha256.Sum256([]byte(strings.ToLower(target)))))
}

// read treats a file that is missing or damaged as empty: discovery fills it again.
func (b *Book) read(target string) entry {
	var stored entry
	if text, err := bounded.ReadFile(b.file(target), bounded.Settings); err != nil || json.Unmarshal(text, &stored) != nil {
		stored = entry{}
	}
	e := entry{Target: target, Portals: map[string]bool{}, Units: map[int]string{}, Aliases: map[int]map[string]bool{}}
	maps.Copy(e.Units, stored.Units)
	for _, portal := range slices.Sorted(maps.Keys(stored.Portals)) {
		e.add(portal, stored.Portals[portal])
	}
	for lun, aliases := range stored.Aliases {
		for _, url := range slices.Sorted(maps.Keys(aliases)) {
			e.addAlias(lun, url, aliases[url])
		}
	}
	return e
}

func (e entry) add(portal string, reached bool) {
	portal, err := ReadPortal(portal)
	if before, has := e.Portals[portal]; err == nil && (has || len(e.Portals) < maxPortals) {
		e.Portals[portal] = before || reached
	}
}

// change modifies and stores a target's entry. It returns the modified entry even if storing fails.
func (b *Book) change(target string, do func(entry)) (entry, error) {
	e := b.read(target)
	before, _ := json.Marshal(e) // the second call reports an error
	do(e)
	text, err := json.Marshal(e)
	if err == nil && bytes.Equal(before, text) {
		return e, nil
	}
	if err == nil {
		err = os.MkdirAll(b.dir, 0o700)
	}
	if err == nil {
		err = durable.Write(b.file(target), text, 0o600)
	}
	if err != nil {
		return e, fmt.Errorf("save the portals of %s: %w", target, err)
	}
	return e, nil
}

// Add adds portals of a target.
func (b *Book) Add(target string, portals ...string) error {
	_, err := b.change(target, func(e entry) {
		for _, p := range portals {
			e.add(p, false)
		}
	})
	return err
}

// Set replaces the portals of a target, and forgets its aliases and which portals were reached, so that a
// portal that was removed from the SAN is no longer considered lost.
func (b *Book) Set(target string, portals ...string) error {
	_, err := b.change(target, func(e entry) {
		clear(e.Portals)
		clear(e.Aliases)
		for _, p := range portals {
			e.add(p, false)
		}
	})
	return err
}

// discoverEvery is how often a process asks one portal for a target's other portals.
const discoverEvery = time.Minute

// due reports whether it is time to repeat discovery at a portal.
func (b *Book) due(target, portal string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return time.Since(b.asked[target+" "+portal]) >= discoverEvery
}

// discovered records the time of a discovery at a portal.
func (b *Book) discovered(target, portal string, at time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.asked[target+" "+portal] = at
}
