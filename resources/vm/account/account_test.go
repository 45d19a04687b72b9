package account

import (
	"errors"
	"fmt"
	"slices"
	"testing"
)

// TestEachVMGetsItsOwnUser checks that a VM gets the same user each time, and never a user that is
// taken.
func TestEachVMGetsItsOwnUser(t *testing.T) {
	taken := map[uint32]bool{}
	first, err := Pick("/run/quorate/machines/sql01", taken)
	if again, _ := Pick("/run/quorate/machines/sql01", taken); err != nil || again != first || !IsMachine(first) {
		t.Fatalf("Pick = %d, then %d, %v; want the same VM user twice", first, again, err)
	}
	for i := range userCount {
		user, err := Pick(fmt.Sprint("/run/quorate/machines/sql", i), taken)
		if err != nil || taken[user] || !IsMachine(user) {
			t.Fatalf("Pick after %d VMs = user %d (taken: %v), %v; want a free VM user", len(taken), user, taken[user], err)
		}
		taken[user] = true
	}
	if user, err := Pick("/run/quorate/machines/sql01", taken); !errors.Is(err, errNoUser) {
		t.Errorf("Pick when all users are taken = %d, %v; want errNoUser", user, err)
	}
	// 0x7FFE0000 is where those of systemd's foreign files begin.
	if IsMachine(0) || IsMachine(65534) || IsMachine(Probe) || IsMachine(1879048191) || IsMachine(2000200000) || IsMachine(0x7FFE0000) {
		t.Error("a user ID that other software assigns is considered a VM's")
	}
}

func TestAccountsOfTheHost(t *testing.T) {
	text := "root:x:0:0:root:/root:/bin/sh\n\n+::::::\nann:x:2100000007:100::/:/bin/sh\nbad:x:-1:0::/:\nshort:x:5\nkvm:x:104:\n"
	if got := Listed([]byte(text)); !slices.Equal(got, []uint32{0, 2100000007, 104}) {
		t.Errorf("Listed = %v, want [0 2100000007 104]", got)
	}
}

// TestKVMIsOpenToMachines checks that VMs get access to /dev/kvm through udev's group, or through Quorate's
// group if only root may open it, but never through root's group.
func TestKVMIsOpenToMachines(t *testing.T) {
	for _, c := range []struct {
		mode, group, want uint32
		ours              bool
	}{
		{0o660, 104, 104, false},
		{0o666, 104, 104, false},
		{0o666, 0, Probe, false},
		{0o600, 0, Probe, true},
		{0o660, 0, Probe, true},
		{0o600, 104, Probe, true},
		{0o640, 104, Probe, true},
	} {
		if gid, ours := KVMGroup(c.mode, c.group); gid != c.want || ours != c.ours {
			t.Errorf("KVMGroup(%o, %d) = %d, %v; want %d, %v", c.mode, c.group, gid, ours, c.want, c.ours)
		}
	}
}
