package volume

import (
	"errors"
	"math/rand/v2"
	"testing"

	"quorate/host/disk"
)

// TestCrashWhileAdopting cuts the power between any two I/Os. The volume must keep its contents under either
// the old or the new name, and be adoptable again. A leftover session must be dropped.
func TestCrashWhileAdopting(t *testing.T) {
	to := AdoptOptions{Name: "Archive", Cluster: "d", Force: true}
	for seed := range uint64(4) {
		for left, done := 0, false; !done; left++ {
			mem := disk.NewMemory(MinSize, 512)
			formatted(t, mem)
			if seed%2 == 1 { // a LUN that has grown since
				mem.Resize(grownSize)
			}
			dev := disk.NewCrashing(mem, seed*100+uint64(left))
			v, err := Open(background, dev, 7)
			if err != nil {
				t.Fatal(err)
			}
			v.PutSession(Session{Node: 3, Incarnation: 5})
			m := model{}
			rnd := rand.New(rand.NewPCG(seed, 4))
			r := &rig{t: t, dev: dev, v: v}
			for range 30 {
				if err := r.step(rnd, m); err != nil {
					t.Fatal(err)
				}
			}
			if err := v.Sync(background); err != nil {
				t.Fatal(err)
			}
			if _, _, err := Adopt(background, dev, AdoptOptions{Name: "Archive", Cluster: "d"}); !errors.Is(err, ErrForeign) {
				t.Fatalf("Adopt of another cluster's volume = %v, want ErrForeign", err)
			}
			_, _, err = Adopt(background, &fuse{Device: dev, left: left}, to)
			if done = err == nil; !done && !errors.Is(err, errPower) {
				t.Fatalf("Adopt = %v, want nil or the injected power loss", err)
			}
			if dev, err = dev.Crash(background); err != nil {
				t.Fatal(err)
			}
			adopted(t, dev, m, to)
		}
	}
}

func adopted(t *testing.T, dev disk.Device, m model, to AdoptOptions) {
	t.Helper()
	l, epoch, err := Adopt(background, dev, to)
	if err != nil {
		t.Fatal(err)
	}
	if l.Name != to.Name || l.Cluster != to.Cluster || epoch < 8 {
		t.Fatalf("Adopt = %+v, epoch %d; want name %s, cluster %s and an epoch of at least 8", l, epoch, to.Name, to.Cluster)
	}
	seen, err := Inspect(background, dev)
	if err != nil {
		t.Fatal(err)
	}
	checkClean(t, seen)
	v, err := Open(background, dev, epoch+1)
	if err != nil {
		t.Fatal(err)
	}
	if s := v.Sessions(); len(s) > 0 || v.Label() != l {
		t.Fatalf("the adopted volume has sessions %v and label %+v, want no sessions and label %+v", s, v.Label(), l)
	}
	got, err := (&rig{t: t, dev: dev, v: v}).tree()
	if err != nil {
		t.Fatal(err)
	}
	if !same(got, m) {
		t.Fatalf("the adopted volume differs from the model: %s", differ(got, m))
	}
	checkClean(t, v)
}

// TestInspectWritesNothing checks that inspecting a volume whose journal was not replayed writes nothing.
func TestInspectWritesNothing(t *testing.T) {
	mem, v := checkRig(t)
	if _, err := v.Create(RootIno, "late", New{Mode: 0o100644}, 1); err != nil {
		t.Fatal(err)
	}
	if err := v.Sync(background); err != nil {
		t.Fatal(err)
	}
	seen, err := Inspect(background, &fuse{Device: mem})
	if err != nil {
		t.Fatal(err)
	}
	checkClean(t, seen)
	if _, err := seen.Lookup(RootIno, "late"); err != nil {
		t.Errorf("Lookup of an entry that is only in the journal = %v, want nil", err)
	}
}
