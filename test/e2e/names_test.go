package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/test/kit/skip"
	"quorate/test/lab/guest"
	"quorate/test/stage"
)

// TestNamesAsPeopleTypeThem checks that volume, VM and group names may contain Cyrillic letters and spaces
// and match in any case, and that node names match with their domain. The VM is migrated, saved and resumed.
func TestNamesAsPeopleTypeThem(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	s := stage.Raise(t, 2)
	s.Create()
	cache, err := os.UserCacheDir()
	s.Check(err)
	img, err := guest.Build(t.Context(), guest.Options{Dir: filepath.Join(cache, "quorate-guest")})
	s.Check(err)

	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add", "--name", "Том 1")
	if _, errs, code := s.Ctl("s1", "csv", "add", "--name", "ТОМ 1"); code == 0 || !strings.Contains(errs, "already a volume Том 1") {
		t.Errorf("csv add with a duplicate name: status %d, stderr %q, want a refusal that names the volume", code, errs)
	}
	if _, errs, code := s.Ctl("s1", "vm", "create", "Склад, филиал", "--image", img.Path); code == 0 || !strings.Contains(errs, "','") {
		t.Errorf("vm create with a comma in the name: status %d, stderr %q, want a refusal that names the comma", code, errs)
	}
	const machine = "Сервер бухгалтерии и склада (филиал на улице Ленина дом 5)"
	s.Must("s1", "vm", "create", machine, "--volume", "том 1", "--image", img.Path, "--memory", "256MiB", "--network", "br0")
	if _, errs, code := s.Ctl("s1", "vm", "create", strings.ToUpper(machine), "--image", img.Path); code == 0 ||
		!strings.Contains(errs, machine) {
		t.Errorf("vm create with a duplicate name: status %d, stderr %q, want a refusal that names the VM", code, errs)
	}
	s.Must("s1", "vm", "add", strings.ToUpper(machine))
	s.Must("s2", "vm", "start", strings.ToLower(machine))
	counts := func() {
		t.Helper()
		before := console(s, machine)
		s.Eventually("the VM counts", func() error {
			if now := console(s, machine); now == "" || now == before {
				return fmt.Errorf("its console says %q", now)
			}
			return nil
		})
	}
	counts()
	s.Must("s1", "live-migrate", strings.ToUpper(machine), "--to", "S2.lab.local")
	counts()
	if out := s.Must("s1", "vm", "show", machine); !strings.Contains(out, "s2") {
		t.Errorf("vm show after the migration = %q, want the VM on s2", out)
	}
	s.Must("s1", "vm", "save", machine)
	s.Must("s1", "vm", "start", machine)
	counts()
	s.Must("s1", "group", "create", "Магазин")
	s.Must("s1", "resource", "add", "МАГАЗИН", "Адрес", "--type", "address", "ip=192.168.100.60")
	s.Must("s1", "group", "start", "магазин")
	s.Eventually("the group's address responds", func() error {
		if out, _, code := exec(s, "admin", "busybox", "ping", "-c", "1", "-W", "1", "192.168.100.60"); code != 0 {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
	s.Must("s1", "node", "drain", "S2")
	s.Must("s1", "node", "resume", "S2")
	s.Must("s1", "vm", "stop", "--hard", machine)
	s.Must("s1", "csv", "show", "ТОМ 1")
}

// console returns the VM's latest console line.
func console(s *stage.Stage, machine string) string {
	lines := strings.Split(strings.TrimSpace(s.Must("s1", "vm", "show", machine, "--log")), "\n")
	return lines[len(lines)-1]
}
