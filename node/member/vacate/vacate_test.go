package vacate

import (
	"bytes"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/csv/volume"
	"quorate/host/disk"
	"quorate/host/disk/san"
	"quorate/quorum/witness"
)

// usedBy is a LUN on which a cluster has a volume, or a witness, and is registered.
func usedBy(t *testing.T, clusterID string, asWitness bool) *disk.Memory {
	t.Helper()
	lun := disk.NewMemory(256<<20, 512)
	other := lun.Nexus("of " + clusterID)
	key, kind := disk.Key(cluster.Key(cluster.KeyTag(clusterID), 1, 7)), disk.WriteExclusiveRegistrantsOnly
	var err error
	if asWitness {
		key, kind = witness.Key(clusterID, 1, 7), disk.WriteExclusive
		err = witness.Format(t.Context(), other, clusterID, 0, false)
	} else {
		_, err = volume.Format(t.Context(), other, volume.FormatOptions{UUID: volume.UUID{1}, Name: "Volume1", Cluster: clusterID, Now: 1})
	}
	for _, r := range []disk.ReserveOut{{Action: disk.RegisterIgnore, ServiceKey: key}, {Action: disk.ReserveAction, Key: key, Type: kind}} {
		if err == nil {
			err = other.Reserve(t.Context(), r)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return lun
}

// TestForceTakesTheLUNOfAClusterThatIsGone checks that without --force the refusal names the owner and
// changes nothing, and that with it the LUN ends up empty and unreserved.
func TestForceTakesTheLUNOfAClusterThatIsGone(t *testing.T) {
	own := witness.Key("new", 1, 0)
	for name, asWitness := range map[string]bool{`the volume "Volume1" of cluster "old"`: false, "the witness of cluster old": true} {
		lun := usedBy(t, "old", asWitness)
		here := lun.Nexus("here")
		_, err := Empty(t.Context(), here, "new", own, false, LoseContent)
		if connect.CodeOf(err) != connect.CodeFailedPrecondition || !strings.Contains(err.Error(), name) ||
			!strings.Contains(err.Error(), "node 1 of cluster old") || !strings.Contains(err.Error(), "--force") {
			t.Fatalf("%s: Empty without force = %v, want FailedPrecondition that names the content, the node and --force", name, err)
		}
		if r, err := here.Reservations(t.Context()); err != nil || len(r.Keys) != 1 {
			t.Fatalf("%s: Reservations after the refusal = %+v, %v, want one key", name, r, err)
		}
		removed, err := Empty(t.Context(), here, "new", own, true, LoseContent)
		if err != nil || !strings.Contains(removed, name) {
			t.Fatalf("%s: Empty with force = %q, %v, want the content reported as removed", name, removed, err)
		}
		if lun.Resets() == 0 {
			t.Errorf("%s: the LUN was not reset, so writes in flight may still land", name)
		}
		r, err := here.Reservations(t.Context())
		if err != nil || len(r.Keys) != 0 || r.Type != 0 {
			t.Errorf("%s: Reservations after Empty = %+v, %v, want none", name, r, err)
		}
		if what, err := volume.Foreign(t.Context(), here); err != nil || what != "" {
			t.Errorf("%s: Foreign after Empty = %q, %v, want no content", name, what, err)
		}
		if err := witness.Format(t.Context(), here, "new", 0, false); err != nil {
			t.Errorf("%s: it cannot become the witness: %v", name, err)
		}
	}
}

// TestOwnFormerWitnessIsUsedAgain checks that the cluster's former witness needs no --force, but that a LUN
// with a foreign key does.
func TestOwnFormerWitnessIsUsedAgain(t *testing.T) {
	own := witness.Key("c", 2, 0)
	lun := usedBy(t, "c", true).Nexus("here")
	if removed, err := Empty(t.Context(), lun, "c", own, false, LoseContent); err != nil || removed != "" {
		t.Fatalf("Empty of the cluster's own former witness = %q, %v, want success and nothing reported", removed, err)
	}
	head := make([]byte, 4096)
	if err := retryOnAttention(func() error { return lun.ReadAt(t.Context(), head, 0) }); err != nil || len(bytes.Trim(head, "\x00")) > 0 {
		t.Errorf("the witness label was not erased (read error: %v)", err)
	}
	if err := lun.Reserve(t.Context(), disk.ReserveOut{Action: disk.RegisterIgnore, ServiceKey: 77}); err != nil {
		t.Fatal(err)
	}
	if _, err := Empty(t.Context(), lun, "c", own, false, LoseContent); err == nil || !strings.Contains(err.Error(), "0x000000000000004d") {
		t.Errorf("Empty of a LUN with an unknown key = %v, want an error that names the key", err)
	}
}

// TestLeftByAValidation checks that a LUN reserved by an interrupted validation needs no --force.
func TestLeftByAValidation(t *testing.T) {
	lun := disk.NewMemory(256<<20, 512)
	dead, key := lun.Nexus("dead"), disk.Key(san.ProbeKeys|1)
	for _, r := range []disk.ReserveOut{
		{Action: disk.RegisterIgnore, ServiceKey: key}, {Action: disk.ReserveAction, Key: key, Type: disk.WriteExclusive},
	} {
		if err := dead.Reserve(t.Context(), r); err != nil {
			t.Fatal(err)
		}
	}
	here := lun.Nexus("here")
	if removed, err := Empty(t.Context(), here, "c", witness.Key("c", 2, 0), false, LoseContent); err != nil || removed != "" {
		t.Fatalf("Empty of a LUN left by a validation = %q, %v, want success and nothing reported", removed, err)
	}
	if r, err := here.Reservations(t.Context()); err != nil || len(r.Keys) != 0 || r.Type != 0 {
		t.Errorf("Reservations after Empty = %+v, %v, want none", r, err)
	}
	if err := witness.Format(t.Context(), here, "c", 0, false); err != nil {
		t.Errorf("it cannot become the witness: %v", err)
	}
}

// TestDiskOfAGroupKeepsItsContent checks that --force removes foreign reservations but keeps the data.
func TestDiskOfAGroupKeepsItsContent(t *testing.T) {
	lun := usedBy(t, "old", false).Nexus("here")
	if _, err := Empty(t.Context(), lun, "new", 1, false, LeaveContent); err == nil ||
		!strings.Contains(err.Error(), "it is reserved by node 1 of cluster old") {
		t.Errorf("Empty without force = %v, want an error that names the reservation holder", err)
	}
	removed, err := Empty(t.Context(), lun, "new", 1, true, LeaveContent)
	if err != nil || removed == "" {
		t.Errorf("Empty with force = %q, %v, want a report of what was removed", removed, err)
	}
	if what, err := volume.Foreign(t.Context(), lun); err != nil || what == "" {
		t.Errorf("Empty with LeaveContent erased the content (error: %v)", err)
	}
}

// TestUnreadReservationsAreNotNone checks that a failure to read reservations is not treated as their
// absence.
func TestUnreadReservationsAreNotNone(t *testing.T) {
	lun := usedBy(t, "old", false).Nexus("here")
	if err := lun.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := Empty(t.Context(), lun, "new", 1, true, LoseContent); err == nil {
		t.Error("Empty of an unresponsive LUN succeeded")
	}
}

// TestLUNThatCannotBeUsedIsLeftAlone checks that --force changes nothing on a LUN that is refused anyway,
// because of its target or its contents.
func TestLUNThatCannotBeUsedIsLeftAlone(t *testing.T) {
	lun := usedBy(t, "old", false)
	here := lun.Nexus("here")
	if removed, err := Empty(t.Context(), here, "new", 1, true, UseContent); err != nil || removed != "" {
		t.Errorf("Empty of a volume with UseContent = %q, %v, want nothing removed", removed, err)
	}
	if r, err := here.Reservations(t.Context()); err != nil || len(r.Keys) != 1 {
		t.Errorf("Reservations = %+v, %v, want the other cluster's key kept", r, err)
	}
	// A file system created over a former volume is usable, although some volume labels remain.
	ext := make([]byte, 4096)
	copy(ext[0x438:], "\x53\xef")
	if err := lun.Nexus("of old").WriteAt(t.Context(), ext, 0); err != nil {
		t.Fatal(err)
	}
	if removed, err := Empty(t.Context(), here, "new", 1, true, UseContent); err != nil || removed == "" {
		t.Errorf("Empty of another cluster's ext4 with UseContent = %q, %v, want a report of what was removed", removed, err)
	}
	plain := disk.NewMemory(256<<20, 512)
	if _, err := volume.Format(t.Context(), plain,
		volume.FormatOptions{UUID: volume.UUID{1}, Name: "Volume1", Cluster: "old", Now: 1}); err != nil {
		t.Fatal(err)
	}
	plain.SetCapabilities(func(c *disk.Capabilities) { c.Reservations = false })
	if _, err := Empty(t.Context(), plain, "new", 1, true, LoseContent); err == nil ||
		!strings.Contains(err.Error(), "does not support persistent reservations") {
		t.Errorf("Empty on a target without reservations = %v, want an error that says so", err)
	}
	if what, err := volume.Foreign(t.Context(), plain); err != nil || what == "" {
		t.Errorf("the refused Empty erased the content (error: %v)", err)
	}
}
