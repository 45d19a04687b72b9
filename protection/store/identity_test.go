package store_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"quorate/protection"
	"quorate/protection/store"
)

// sourceOf is like source, for a VM with a UUID.
func (g *target) sourceOf(uuid, id string) protection.Source {
	return func(ctx context.Context, base protection.Base) (protection.Snapshot, error) {
		s, err := g.source(id)(ctx, base)
		s.Moment().Files["settings.yaml"] = []byte("uuid: " + uuid)
		return s, err
	}
}

// backUpAs backs up a VM as a backup job does, and checks the restore point's directory and whether it is
// incremental.
func (g *target) backUpAs(vm store.Identity, id, directory string, incremental bool) {
	g.t.Helper()
	found, err := g.Locate(g.t.Context(), vm)
	must(g.t, err)
	r := store.Request{Machine: found, Name: vm.Name, UUID: vm.UUID, ID: id, Recipients: g.recipients}
	p, err := g.Write(g.t.Context(), r, g.sourceOf(vm.UUID, id))
	must(g.t, err)
	if found != directory || p.Incremental() != incremental {
		g.t.Errorf("%s of %v went to %q, incremental: %v; want %q, %v", id, vm, found, p.Incremental(), directory, incremental)
	}
}

// backUpAsBefore writes a point as versions did that knew VMs only by their names.
func (g *target) backUpAsBefore(directory, uuid, id string) {
	g.t.Helper()
	_, err := g.Write(g.t.Context(), store.Request{Machine: directory, ID: id, Recipients: g.recipients}, g.sourceOf(uuid, id))
	must(g.t, err)
	index := filepath.Join(g.dir, directory, id, "index.json")
	text, err := os.ReadFile(index)
	must(g.t, err)
	must(g.t, os.WriteFile(index, regexp.MustCompile(`"uuid": .*`).ReplaceAll(text, nil), 0o600))
}

func (g *target) wantOwners(want ...string) {
	g.t.Helper()
	points, err := g.Inventory(g.t.Context())
	must(g.t, err)
	var got []string
	for _, p := range points {
		got = append(got, fmt.Sprintf("%s@%s=%s", p.LastName, p.ID, p.UUID))
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		g.t.Errorf("the target lists %v, want %v", got, want)
	}
}

func TestPointsFollowTheUUID(t *testing.T) {
	g := newTarget(t)
	g.backUpAs(store.Identity{UUID: "one", Name: "db"}, "1", "db", false)
	g.backUpAs(store.Identity{UUID: "two", Name: "db"}, "2", "db~two", false)
	must(t, g.Rename(t.Context(), store.Identity{UUID: "one", Name: "db"}, "old"))
	g.wantOwners("db@2=two", "old@1=one")
	g.backUpAs(store.Identity{UUID: "one", Name: "older"}, "3", "db", true)
	g.backUpAs(store.Identity{UUID: "two", Name: "db"}, "4", "db~two", true)
	g.wantOwners("db@2=two", "db@4=two", "older@1=one", "older@3=one")
	if _, err := g.Write(t.Context(), store.Request{Machine: "db", UUID: "one", ID: "5"}, g.sourceOf("two", "5")); !errors.Is(err,
		store.ErrOtherMachine) {
		t.Errorf("a snapshot of another VM: got %v, want ErrOtherMachine", err)
	}
}

func TestOldPointsAreRecognizedByTheirSettings(t *testing.T) {
	g := newTarget(t)
	g.backUpAsBefore("db", "deleted", "1")
	g.backUpAsBefore("db", "one", "2")
	g.backUpAsBefore("web", "deleted-too", "3")
	run(t, "cp", "-a", filepath.Join(g.dir, "db"), filepath.Join(g.dir, "a-copy"))
	g.backUpAs(store.Identity{UUID: "one", Name: "sql"}, "4", "db", true)
	g.backUpAs(store.Identity{UUID: "two", Name: "web"}, "5", "web~two", false)
	g.wantOwners("a-copy@1=deleted", "a-copy@2=one", "db@1=deleted", "sql@2=one", "sql@4=one", "web@3=deleted-too", "web@5=two")
}

func TestOldEncryptedPointsAreRecognizedByTheirTimes(t *testing.T) {
	g := newTarget(t)
	g.recipients = []string{"age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"}
	g.backUpAsBefore("db", "deleted", "1")
	added := time.Now()
	g.backUpAsBefore("db", "one", "2")
	g.backUpAs(store.Identity{UUID: "one", Name: "db", Since: added}, "3", "db", true)
	g.wantOwners("db@1=", "db@2=one", "db@3=one")
}

func TestTargetIsKnownByItsID(t *testing.T) {
	share, bare := t.TempDir(), t.TempDir()
	must(t, os.WriteFile(filepath.Join(bare, "quorate-backups.json"), []byte(`{"format": 1}`), 0o600))
	id, created, err := store.New(store.Options{Dir: share}).Identify(t.Context())
	if id == "" || !created || err != nil {
		t.Fatalf("Identify of a new target = %q, %v, %v; want an ID, true, nil", id, created, err)
	}
	if again, created, err := store.New(store.Options{Dir: share}).Identify(t.Context()); again != id || created || err != nil {
		t.Errorf("another cluster finds the ID %q, created: %v, %v; want %q", again, created, err, id)
	}
	_, _, err = store.New(store.Options{Dir: bare, ID: id}).Space(t.Context())
	if !errors.Is(err, store.ErrNoStore) || !strings.Contains(err.Error(), "mounted") {
		t.Errorf("a mount point with an old marker: got %v, want ErrNoStore", err)
	}
}
