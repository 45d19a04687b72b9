package installer

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"quorate/host/boot"
	"quorate/test/kit/fakeserver"
	"quorate/test/kit/wait"
)

const (
	diskSize = 480e9
	oldID    = "0123456789abcdef"
)

// rig is a server with two empty disks, and two NICs of which the second has a link.
type rig struct {
	fakeserver.Server
	t  *testing.T
	in *installer
	// system is the installed system. Its file /job describes the call that has installed it.
	system fakeserver.Server
}

func newRig(t *testing.T) *rig {
	r := &rig{Server: fakeserver.New(t), t: t, system: fakeserver.New(t)}
	r.Disk("sda", fakeserver.SATA, diskSize)
	r.Disk("sdb", fakeserver.SATA, diskSize)
	r.NIC("eno1", "52:54:00:00:00:01", false)
	r.NIC("eno2", "52:54:00:00:00:02", true)
	r.Program("systemctl", "")
	r.Program("loadkeys", "")
	r.Program("mount", `cp "$ROOT"/stick/* "$6"`)
	r.Program("umount", `rm "$1"/*`)
	r.in = &installer{Root: r.Root, second: 10 * time.Millisecond}
	r.in.inspect = func(_ context.Context, _ string, read func(string) error) error { return read(r.system.Root) }
	r.in.writeDisks = func(_ context.Context, job boot.Installation) error {
		r.system.Write("/job", fmt.Sprintf("%v keep=%s.", job.Disks, job.Keep))
		return job.Configure(r.system.Root)
	}
	return r
}

func (r *rig) addOldInstallation() {
	r.Partition("sda", "quorate-state-"+oldID, "linux_raid_member")
	r.system.Write("/etc/hostname", "node1\n")
}

func (r *rig) wantFile(path, part string) {
	r.t.Helper()
	if text := r.system.Read(path); !strings.Contains(text, part) {
		r.t.Errorf("%s lacks %q:\n%s", path, part, text)
	}
}

func (r *rig) wantUntouched() {
	r.t.Helper()
	if job := r.system.Read("/job"); job != "" {
		r.t.Errorf("installed on %s", job)
	}
}

func (r *rig) awaitCall(call string) {
	wait.For(r.t, call, func() bool { return strings.Contains(r.Read("/calls"), call) })
}
