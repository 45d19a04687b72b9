package lio

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"quorate/test/lab/minivm"
	"quorate/test/lab/tgt"
)

const (
	bootLimit = 90 * time.Second // without KVM, on a busy host
	logFile   = "lio.log"
)

// Target is a running LIO VM, with a portal on the loopback network.
type Target struct {
	tgt.Process
	o    tgt.Options
	argv []string
}

// Missing returns an error that names missing prerequisites, or nil.
func Missing() error { return minivm.Missing() }

// Start creates missing files, boots the VM and waits until it serves on o.Portal.
func Start(ctx context.Context, o tgt.Options) (*Target, error) {
	if err := errors.Join(Missing(), o.Prepare()); err != nil {
		return nil, err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return nil, err
	}
	kernel, err := minivm.Fetch(ctx, filepath.Join(cache, "quorate"))
	if err != nil {
		return nil, err
	}
	host, _, err := net.SplitHostPort(o.Portal)
	if err != nil {
		return nil, err
	}
	// The VM uses the portal's loopback address itself, because a target advertises its own addresses. Its
	// loopback interface stays down, so that it responds through its NIC.
	network := fmt.Sprintf("echo 1 > /proc/sys/net/ipv4/conf/all/route_localnet; ip link set eth0 up; ip addr add 10.0.2.15/24 dev eth0; "+
		"ip addr add %s/32 dev eth0", host)
	forward := fmt.Sprintf("hostfwd=tcp:%s-%[1]s", o.Portal)
	if second, _, err := net.SplitHostPort(o.Second); err == nil {
		network += fmt.Sprintf("; ip addr add %s/32 dev eth0", second)
		forward += fmt.Sprintf(",hostfwd=tcp:%s-%[1]s", o.Second)
	}
	t := &Target{o: o}
	if t.argv, err = Command(ctx, kernel, o, o.Path("initrd"), network); err != nil {
		return nil, err
	}
	t.argv = append(t.argv, "-netdev", "user,id=n,restrict=on,"+forward, "-device", "virtio-net-pci,romfile=,netdev=n")
	if err := t.Run(ctx); err != nil {
		return nil, errors.Join(err, t.Stop())
	}
	return t, nil
}

// Run boots the VM, also after Kill, and waits until it serves.
func (t *Target) Run(ctx context.Context) error {
	from := t.said()
	if err := t.Start(t.argv, nil, t.Log()); err != nil {
		return fmt.Errorf("boot the target's VM: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, bootLimit)
	defer cancel()
	_, err := t.await(ctx, from, Ready)
	return err
}

// Do runs one line in the VM's shell. $t is the target's configfs directory, and $p that of its portal group.
func (t *Target) Do(ctx context.Context, line string) error {
	from := t.said()
	if _, err := fmt.Fprintln(t.Input, line); err != nil {
		return err
	}
	after, err := t.await(ctx, from, did+" ")
	if err == nil && !bytes.HasPrefix(after, []byte("0")) {
		err = fmt.Errorf("%s: status %s", line, after)
	}
	return err
}

// said returns the current size of the console log, in bytes.
func (t *Target) said() int64 {
	st, err := os.Stat(t.Log())
	if err != nil {
		return 0 // the log does not exist yet
	}
	return st.Size()
}

// await waits for a word on the console behind from, and returns the rest of its line.
func (t *Target) await(ctx context.Context, from int64, word string) ([]byte, error) {
	for {
		log, err := os.ReadFile(t.Log())
		if err != nil {
			return nil, err
		}
		if _, after, ok := bytes.Cut(log[from:], []byte(word)); ok {
			if line, _, whole := bytes.Cut(after, []byte("\n")); whole {
				return line, nil
			}
		}
		select {
		case <-t.Ended():
			return nil, fmt.Errorf("the target's VM exited: %s", log[from:])
		case <-ctx.Done():
			return nil, fmt.Errorf("the target's VM did not print %q: %w: %s", word, ctx.Err(), log[from:])
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// TakeLUN deletes a LUN while the target runs. Its file stays.
func (t *Target) TakeLUN(ctx context.Context, number int) error {
	for _, l := range t.o.LUNs {
		if l.Number == number {
			return t.Do(ctx, fmt.Sprintf("rm $p/lun/lun_%d/%s && rmdir $p/lun/lun_%d", number, l.Name, number))
		}
	}
	return fmt.Errorf("there is no LUN %d", number)
}

// Restart is Kill and Run: a loss of power. Registrations made with APTPL survive.
func (t *Target) Restart(ctx context.Context) error {
	t.Kill()
	return t.Run(ctx)
}

// Stop stops the VM. The LUNs' files are kept.
func (t *Target) Stop() error {
	t.Kill()
	return nil
}

// File is the path of a LUN's backing file.
func (t *Target) File(number int) string { return t.o.File(number) }

// Log returns the path of the VM's console log.
func (t *Target) Log() string { return t.o.Path(logFile) }
