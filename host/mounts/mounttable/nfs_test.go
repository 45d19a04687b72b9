package mounttable

import (
	"testing"
	"time"
)

func TestLeaseTimeIsThatOfTheContainingMount(t *testing.T) {
	const stats = `device /dev/sda1 mounted on / with fstype ext4
device nas:/witness mounted on /mnt/the\040witness with fstype nfs4 statvers=1.1
	opts:	rw,vers=4.2,hard,proto=tcp,local_lock=none
	nfsv4:	bm0=0xfdffbfff,bm1=0xf9be3e,bm2=0x68800,acl=0x3,sessions,pnfs=not configured,lease_time=15,lease_expired=0
device tmpfs mounted on /mnt/the\040witness/local with fstype tmpfs
device nas:/hidden mounted on /mnt/twice with fstype nfs4 statvers=1.1
	nfsv4:	bm0=0xfdffbfff,acl=0x3,sessions,pnfs=not configured,lease_time=30,lease_expired=0
device other:/export mounted on /mnt/twice with fstype nfs4 statvers=1.1
	nfsv4:	bm0=0xfdffbfff,acl=0x3,pnfs=not configured,lease_time=90,lease_expired=7
device nas:/old mounted on /mnt/old-kernel with fstype nfs4 statvers=1.1
	nfsv4:	bm0=0xfdffbfff,acl=0x3,sessions,pnfs=not configured
`
	for path, want := range map[string]time.Duration{
		"/mnt/the witness/folder":  15 * time.Second,
		"/mnt/the witness/local/a": 0,
		"/mnt/twice":               90 * time.Second,
		"/mnt/old-kernel":          0,
		"/mnt/twice-as-long":       0,
	} {
		if got := leaseTimeIn(stats, path); got != want {
			t.Errorf("the lease time of %s = %v, want %v", path, got, want)
		}
	}
}
