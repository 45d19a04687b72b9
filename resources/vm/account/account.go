// Package account chooses the users and groups that VMs run as.
package account

import (
	"bytes"
	"errors"
	"fmt"
	"hash/fnv"
	"strconv"
)

// Each VM runs as its own user, so that an attacker who escapes from a guest can access neither the host's
// keys nor other VMs. The user IDs need no accounts. They are above the ranges that other software assigns:
// systemd's containers end at 1879048191 (UIDS-GIDS.md of systemd), subordinate IDs at 600100000 (SUB_UID_MAX
// of login.defs(5)), and the IDs that SSSD assigns to a domain's accounts at 2000200000 (ldap_idmap_range_max
// of sssd-ldap(5)). They are below 2^31, because some programs treat higher IDs as negative.
const (
	// Probe is the user of the probe, and the group with which VMs may open /dev/kvm if no
	// other group may.
	Probe = 2_100_000_000
	// firstUser is the first user ID for VMs, and userCount the number of such IDs.
	firstUser = Probe + 1
	userCount = 65_535
)

var errNoUser = errors.New("vm: all user IDs for VMs are in use")

// Pick chooses the user of a VM: always the same one, unless that is in use.
func Pick(machine string, taken map[uint32]bool) (uint32, error) {
	sum := fnv.New32a()
	_, _ = sum.Write([]byte(machine)) // never fails
	first := sum.Sum32() % userCount
	for i := range uint32(userCount) {
		if user := firstUser + (first+i)%userCount; !taken[user] {
			return user, nil
		}
	}
	return 0, fmt.Errorf("%w: %d to %d; find their users with `ps -eo uid,args` and in /etc/passwd",
		errNoUser, firstUser, firstUser+userCount-1)
}

// IsMachine reports whether an ID is in the range for VMs.
func IsMachine(id uint32) bool { return id >= firstUser && id < firstUser+userCount }

// Listed returns the numbers in a file like passwd(5) or group(5): the third field of each line.
func Listed(text []byte) (ids []uint32) {
	for line := range bytes.Lines(text) {
		fields := bytes.SplitN(line, []byte(":"), 4)
		if len(fields) < 4 {
			continue
		}
		if id, err := strconv.ParseUint(string(fields[2]), 10, 32); err == nil {
			ids = append(ids, uint32(id))
		}
	}
	return ids
}

// KVMGroup returns with which group a VM may open /dev/kvm, from its mode and group. ours: the
// device must first be assigned to Probe's group, because only root may open it.
func KVMGroup(mode, group uint32) (gid uint32, ours bool) {
	if mode&0o060 == 0o060 && group != 0 {
		return group, false
	}
	return Probe, mode&0o006 != 0o006
}

// TPM is the user of a VM's TPM. It is not the user of the VM, so that a guest that has
// taken over its QEMU cannot read the TPM's keys from memory.
func TPM(machine uint32) uint32 { return machine + userCount }

// IsTPM reports whether an ID is in the range for TPMs.
func IsTPM(id uint32) bool { return IsMachine(id - userCount) }
