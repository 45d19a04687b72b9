package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/test/kit/release"
	"quorate/test/kit/skip"
	"quorate/test/stage"
)

func TestDataOfTheThirdReleaseIsUsable(t *testing.T) {
	skip.UnlessSuite(t, "stored-data")
	t.Parallel()
	checkTrashAccountsAndSavedStates(t, release.Third)
}

// checkTrashAccountsAndSavedStates lets a release write a compressed backup, an entry of the trash, an account, a volume of more than
// 16 TiB, and a saved state and a checkpoint with the hardware that it gives Windows. Today's daemons then use each of them.
func checkTrashAccountsAndSavedStates(t *testing.T, commit string) {
	dir := memoryDir(t)
	target, password := filepath.Join(dir, "nas"), filepath.Join(dir, "password")
	s := stage.RaiseWith(t, 1, release.Programs(t, commit))
	moveVolumeLUN(s, dir)
	s.GrowLUN("V", 19<<40)
	s.Check(os.Mkdir(target, 0o700))
	s.Check(os.WriteFile(password, []byte("a long sentence of an earlier release\n"), 0o600))
	s.Create()
	mustRunAll(s, "csv enable", "csv add", "backup target add "+target, "user add anna --role admin --password-file "+password,
		"vm create db --memory 128MiB --disk-size 16MiB", "vm add db")
	backedUp := writeDisk(s, dir, 0)
	mustRunAll(s, "backup run db")
	deleted := writeDisk(s, dir, 1)
	mustRunAll(s, "vm delete db --yes", "vm create large --memory 64MiB --disk-size 17TiB",
		"vm create dc --os windows --firmware bios --memory 64MiB --cpus 2 --disk-size 16MiB --network br0 --card virtio",
		"vm add dc", "vm start dc", "checkpoint create dc --memory", "vm save dc")

	upgradeSingleNode(s)
	s.Eventually("the trash of the volume is listed", func() error {
		if out, code := s.Sh("s1", "clusterctl trash list | grep -w db"); code != 0 {
			return fmt.Errorf("exit status %d: %s", code, out)
		}
		return nil
	})

	mustRunAll(s, "trash restore db", "backup verify db", "backup restore db --as restored", "vm add large", "vm start large")
	sameDisk(s, "db", deleted)
	sameDisk(s, "restored", backedUp)
	if out := s.Must("s1", "user", "list"); !strings.Contains(out, "anna") {
		t.Errorf("user list lacks anna:\n%s", out)
	}
	releaseTunes := commit != release.Third // later releases boot Windows without an HPET
	const options = "tr '\\0' ' ' </proc/$(pgrep -f '^[^ ]*qemu-system.*guest=dc')/cmdline"
	for _, c := range []struct {
		commands []string
		tuned    bool
	}{
		{[]string{"vm start dc"}, releaseTunes},
		{[]string{"checkpoint revert dc --yes"}, releaseTunes},
		{[]string{"vm stop dc --hard", "vm start dc"}, true},
	} {
		mustRunAll(s, c.commands...)
		if out, code := s.Sh("s1", options); code != 0 || strings.Contains(out, "hpet=off") != c.tuned {
			t.Errorf("after %q the VM has the hardware of today's boots: want %v, but its options are %s", c.commands, c.tuned, out)
		}
	}
}
