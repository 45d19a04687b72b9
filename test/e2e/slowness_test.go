package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
	"quorate/test/lab"
	"quorate/test/lab/box"
	"quorate/test/lab/guest"
	"quorate/test/stage"
)

// twoWholeMinutes is long enough for a minute to begin, end and be copied, twice.
const twoWholeMinutes = 200 * time.Second

type slowness struct {
	SinceMs int64 `json:"since_ms"`
	Summary string
	Causes  []struct{ Kind string }
	Checks  []struct{ Resource, State, Text string }
}

func (s slowness) names(kind string) bool {
	return slices.ContainsFunc(s.Causes, func(c struct{ Kind string }) bool { return c.Kind == kind })
}

// slownessOf asks s2, which does not run the VM, and so knows only what it has copied.
func slownessOf(s *stage.Stage, vm string, flags ...string) slowness {
	var explained struct{ Slowness slowness }
	s.Check(json.Unmarshal([]byte(s.Must("s2", append([]string{"explain", "vm", vm, "-o", "json"}, flags...)...)), &explained))
	return explained.Slowness
}

func awaitSlowness(t *testing.T, s *stage.Stage, vm, what string, is func(slowness) bool) (got slowness) {
	t.Helper()
	s.Check(wait.PollSparingly(t.Context(), twoWholeMinutes, func() error {
		if got = slownessOf(s, vm); !is(got) {
			return fmt.Errorf("want %s, got %+v", what, got)
		}
		return nil
	}))
	s.Tell("%s: %s; %v", what, got.Summary, got.Checks)
	return got
}

// awaitCause waits until a kind of cause is named for a VM.
func awaitCause(t *testing.T, s *stage.Stage, vm, kind string) slowness {
	t.Helper()
	return awaitSlowness(t, s, vm, "the cause "+kind, func(got slowness) bool { return got.names(kind) })
}

func slownessLab(t *testing.T) *stage.Stage {
	t.Helper()
	if os.Getenv("QUORATE_SLOWNESS") == "" {
		skip.OnRequest(t, "`make soak SUITE=slowness` runs it")
	}
	s := stage.Raise(t, 2)
	s.Create()
	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add")
	return s
}

// TestSlownessOfDisks produces causes of slowness in turn, and reads one of them again when the VM's node is lost.
func TestSlownessOfDisks(t *testing.T) {
	t.Parallel()
	s := slownessLab(t)
	const vm = "quiet" // it writes once a second
	s.AddMachine(vm)
	awaitSlowness(t, s, vm, "no cause, and a guest that reports its memory", func(got slowness) bool {
		return len(got.Causes) == 0 && len(got.Checks) == 3 && got.Checks[2].State == "fine"
	})

	s.Must("s1", "vm", "disk", "set", vm, "disk0.raw", "--max-iops", "1")
	limited := awaitCause(t, s, vm, "limit")
	s.Must("s1", "vm", "disk", "set", vm, "disk0.raw", "--max-iops", "none")

	s.WhileSANIsSlow(300*time.Millisecond, func() {
		awaitCause(t, s, vm, "san")
	})

	s.Cut("s1", lab.Storage)
	s.WhileSANIsSlow(300*time.Millisecond, func() {
		awaitCause(t, s, vm, "redirected")
	})

	s.Kill("s1")
	at := time.UnixMilli(limited.SinceMs).UTC().Format(time.RFC3339)
	if past := slownessOf(s, vm, "--at", at); !past.names("limit") {
		s.Fatalf("without the node that measured it, %s has %+v, want the limit", at, past)
	}
	s.Eventually("the failover is a marker", func() error {
		if out := s.Must("s2", "load", "vm", vm); !strings.Contains(out, "moved from s1 to s2") {
			return fmt.Errorf("the history is\n%s", out)
		}
		return nil
	})
	s.Tell("%s", s.Must("s2", "load", "vm", vm)+s.Must("s2", "load", "volume", "Volume1")+s.Must("s2", "load", "node", "s1"))
}

// TestSlownessOnANarrowLink lets each kind of user fill the link between a node and the SAN, which a quiet VM needs too.
func TestSlownessOnANarrowLink(t *testing.T) {
	t.Parallel()
	const (
		vm, neighbour = "quiet", "reader"
		rate          = 4 << 20 // bytes per second
		dataMiB       = 560     // its copy covers a whole minute of the clock
	)
	s := slownessLab(t)
	s.Must("s1", "csv", "add")
	// Load explains nothing on a volume that has served as much quickly, so the link is narrow from the start.
	s.Check(s.Lab.LimitLink("s1", lab.Storage, rate))
	s.Check(s.Lab.LimitLink(lab.SANBox, lab.Storage, rate))
	target := filepath.Join(s.Lab.Dir(), "nas")
	s.Check(os.Mkdir(target, 0o700))
	s.Must("s1", "backup", "target", "add", target)
	s.CreateMachine(vm, guest.Options{}, "--volume", "Volume1")
	s.Boot(vm)
	s.CreateMachine(neighbour, guest.Options{Script: readForever}, "--volume", "Volume1")
	s.Must("s1", "vm", "disk", "add", neighbour, "--size", fmt.Sprint(dataMiB, "MiB"), "--bus", "virtio")

	fill := fmt.Sprintf("dd if=/dev/urandom of=/ClusterStorage/Volume1/%s/disk1.raw bs=4M count=%d oflag=direct conv=notrunc",
		neighbour, dataMiB/4)
	filled := inBackground(t, s, "s1", fill)
	awaitCause(t, s, vm, "other-io")
	filled()

	backedUp := inBackground(t, s, "s1", s.Lab.Program("s1", "clusterctl")+" backup run "+neighbour)
	awaitCause(t, s, vm, "backup")
	backedUp()

	s.Boot(neighbour)
	if got := awaitCause(t, s, vm, "neighbour"); !strings.Contains(got.Summary, neighbour) {
		s.Fatalf("the summary is %q, want it to name %s", got.Summary, neighbour)
	}
	s.Must("s1", "vm", "stop", neighbour, "--hard")

	inBackground(t, s, "s1", s.Lab.Program("s1", "clusterctl")+" vm move-storage --to Volume2 "+neighbour)
	awaitCause(t, s, vm, "storage-move")
}

// TestSlownessOfOnePath fills one node's link with traffic that is not the volume's.
func TestSlownessOfOnePath(t *testing.T) {
	t.Parallel()
	s := slownessLab(t)
	s.AddMachine("near")
	s.AddMachine("far")
	s.Must("s1", "live-migrate", "far", "--to", "s2")
	// Every 16th write of a guest begins a new block and waits for the coordinator, so a coordinator on s1 would slow both VMs down.
	s.Must("s1", "csv", "move", "Volume1", "--to", "s2")
	s.Check(s.Lab.LimitLink("s1", lab.Storage, 256<<10))
	for port := 9000; port < 9008; port++ {
		inBackground(t, s, "s1", fmt.Sprintf("sleep 1000 | busybox nc -l -p %d >/dev/null", port))
		inBackground(t, s, "s2", fmt.Sprintf("until busybox nc 192.168.0.11 %d </dev/zero; do sleep 1; done", port))
	}
	defer func() { t.Logf("far has %+v", slownessOf(s, "far")) }()
	filledMs := time.Now().UnixMilli()
	awaitSlowness(t, s, "near", "the cause san-path for a whole minute", func(got slowness) bool {
		return got.names("san-path") && got.SinceMs >= filledMs
	})
	if got := slownessOf(s, "far"); got.names("san-path") || got.names("san") {
		s.Fatalf("the VM on the other node has %+v, want nothing about the SAN", got)
	}
}

// TestSlownessOfCPUs takes the host's CPUs, and so runs alone. It lacks a migration's throttle: without KVM, Debian 12's QEMU must
// pause the VM instead.
func TestSlownessOfCPUs(t *testing.T) {
	s := slownessLab(t)
	const busy = "busy"
	s.CreateMachine(busy, guest.Options{Busy: true})
	s.Boot(busy)
	awaitCause(t, s, busy, "no-kvm")

	for range 2 * runtime.NumCPU() {
		inBackground(t, s, "s1", "until [ -e /run/enough ]; do :; done")
	}
	awaitCause(t, s, busy, "host-cpus")
	s.Sh("s1", "touch /run/enough")
}

// TestSlownessOfMemory lets a guest swap. The lab's nodes cannot, since they have no swap space of their own.
func TestSlownessOfMemory(t *testing.T) {
	s := slownessLab(t)
	const swapping = "swapping"
	s.CreateMachine(swapping, guest.Options{Script: swapForever})
	s.Must("s1", "vm", "disk", "add", swapping, "--size", "256MiB", "--bus", "virtio")
	s.Boot(swapping)
	awaitCause(t, s, swapping, "guest-swap")
}

// Scripts for guests with a second disk.
const (
	readForever = "while :; do /bin/busybox dd if=/dev/vdb of=/dev/null bs=4M iflag=direct 2>/dev/null; done"
	// The file is larger than the guest's memory.
	swapForever = `/bin/busybox mkswap /dev/vdb && /bin/busybox swapon /dev/vdb
/bin/busybox mkdir /large && /bin/busybox mount -t tmpfs -o size=200m tmpfs /large
/bin/busybox dd if=/dev/zero of=/large/file bs=1M count=128
while :; do /bin/busybox cat /large/file >/dev/null; done`
)

// inBackground starts a shell command on a node, which ends with the lab at the latest. succeeded waits for it.
func inBackground(t *testing.T, s *stage.Stage, node, line string) (succeeded func()) {
	ended := make(chan error, 1)
	go func() {
		var out bytes.Buffer
		code, err := s.Lab.Exec(t.Context(), node, []string{"sh", "-c", line}, box.Stdio{Out: &out, Err: &out})
		if err == nil && code != 0 {
			err = fmt.Errorf("%s returned %d: %s", line, code, &out)
		}
		ended <- err
	}()
	return func() { s.Check(<-ended) }
}
