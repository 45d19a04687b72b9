package vm

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"quorate/host/qemu/qmp"
	"quorate/resources"
)

func TestCloudInitDriveIsOnSCSIExceptForWindows(t *testing.T) {
	seed := func(string, Settings) error { return nil }
	for name, tc := range map[string]struct {
		spec   Spec
		format uint32
		want   string
	}{
		"Linux":                   {Spec{Seed: seed}, 16, "scsi-cd"},
		"with an installer":       {Spec{Seed: seed, ISO: "/a.iso"}, 16, "ide-cd scsi-cd"},
		"without cloud-init":      {Spec{ISO: "/a.iso"}, 16, "ide-cd"},
		"Windows":                 {Spec{Seed: seed, Hardware: Hardware{OS: "windows", DiskBus: VirtIO}}, 16, "ide-cd"},
		"booting from SATA":       {Spec{Seed: seed, Hardware: Hardware{DiskBus: SATA}}, 16, "ide-cd"},
		"a node may still be old": {Spec{Seed: seed}, 15, "ide-cd"},
	} {
		args, _ := invocation{settings: resources.AsOf(tc.spec.settings().ForBoot(), tc.format)}.args()
		if got := regexp.MustCompile(`\w+-cd\b`).FindAllString(strings.Join(args, " "), -1); strings.Join(got, " ") != tc.want {
			t.Errorf("%s: the drives are %v, want %s", name, got, tc.want)
		}
	}
}

// The target of a migration gets the settings that Now returns, and needs the same drive even after the ISO image was ejected.
func TestSCSIDriveStaysWhenItsISOChanges(t *testing.T) {
	for _, legacy := range []bool{false, true} {
		h, root := newEmulatingHost(t), t.TempDir()
		s, err := Create(t.Context(), root, Spec{
			Name: "web", MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20,
			Seed: func(path string, _ Settings) error { return os.WriteFile(path, make([]byte, 1<<20), 0o600) },
		})
		if err != nil {
			t.Fatal(err)
		}
		if legacy {
			s = s.OfFirstRelease()
		}
		folder := filepath.Join(root, "web")
		m, err := h.Start(t.Context(), s.ForBoot(), folder)
		if err != nil {
			t.Fatal(err)
		}
		defer m.Kill(context.Background())
		for _, medium := range []string{"", seedFile} {
			if err := m.ChangeMedium(t.Context(), resolve(folder, medium), true); err != nil {
				t.Fatal(err)
			}
			if now, err := m.Now(t.Context()); err != nil || now.ISO != medium || now.SCSIDrive != 1 {
				t.Errorf("drive %d is on SCSI and has %q, want %q: %v", now.SCSIDrive, now.ISO, medium, err)
			}
		}
		var device string
		err = m.withMonitor(t.Context(), func(q *qmp.Monitor) error {
			d, err := drive(t.Context(), q)
			if err != nil {
				return err
			}
			return q.Execute(t.Context(), "qom-get", map[string]any{"path": d.ID, "property": "type"}, &device)
		})
		if err != nil || device != "scsi-cd" {
			t.Errorf("device type of the drive = %q, %v; want scsi-cd", device, err)
		}
	}
}
