package agent_test

import (
	"slices"
	"testing"

	"quorate/migration"
	"quorate/migration/agent"
	"quorate/resources/vm"
	"quorate/resources/vm/changes"
	"quorate/test/kit/skip"
	"quorate/test/lab/guest"
)

// TestVMMigratesWithHotPluggedDisks checks that a VM migrates with its current disks, including
// hot-plugged ones.
func TestVMMigratesWithHotPluggedDisks(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l := newLab(t, guest.Options{})
	l.start(l.s1)
	on := l.s1
	for _, c := range []struct {
		what  changes.Change
		disks []string
	}{
		{changes.AddDisk{Size: 64 << 20}, []string{"disk0.raw", "disk1.raw"}},
		{changes.AddDisk{Size: 64 << 20, Bus: vm.SCSI}, []string{"disk0.raw", "disk1.raw", "disk2.raw"}},
		{changes.RemoveDisk{Disk: "disk1.raw"}, []string{"disk0.raw", "disk2.raw"}},
	} {
		m, err := on.host.Lookup(t.Context(), machine)
		if err != nil {
			t.Fatal(err)
		}
		out, err := changes.Run(t.Context(), on.host, l.common.folder(), m, c.what, func(_, _ vm.Settings) error { return nil })
		if err != nil || len(out.Waits) != 0 {
			t.Fatalf("change %+v = %+v, %v, want it applied immediately", c.what, out, err)
		}
		text, err := l.hasDisks(m, c.disks).Encode()
		if err != nil {
			t.Fatal(err)
		}
		l.move(on, migration.Moved, func(s *agent.SourceConfig) { s.Offer.Settings = text })
		l.gone(on)
		on = l.other(on)
		l.ended(on, migration.TargetRuns)
		l.runs(on, 5)
		if m, err = on.host.Lookup(t.Context(), machine); err != nil {
			t.Fatal(err)
		}
		l.hasDisks(m, c.disks)
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if c := l.nothingLost(on); len(c.Boots) != 1 {
		t.Errorf("the guest booted %d times, want once", len(c.Boots))
	}
}

// hasDisks checks a VM's disks, closes the VM, and returns its settings.
func (l *lab) hasDisks(m *vm.Machine, want []string) vm.Settings {
	l.t.Helper()
	s, err := m.Now(l.t.Context())
	var got []string
	for _, d := range s.Disks {
		got = append(got, d.Path)
	}
	if err != nil || !slices.Equal(got, want) {
		l.t.Fatalf("the VM has the disks %q, want %q: %v", got, want, err)
	}
	if err := m.Close(); err != nil {
		l.t.Fatal(err)
	}
	return s
}
