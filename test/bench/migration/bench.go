package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"quorate/host/qemu/qmp"
	"quorate/resources/vm"
	"quorate/test/lab/guest"
)

// bench is a guest and two hosts.
type bench struct {
	dir      string
	hosts    [2]*vm.Host
	machine  *vm.Machine // where the guest runs
	at       int         // on which host
	settings vm.Settings
	folder   string
	accel    string
	tls      *tls.Config
	arriving *guest.Pulse // from the target's QEMU process
	resumes  *qmp.Subscription
	client   *client // may be nil
}

// newBench creates the guest with the given MiB of memory and a NIC on each network.
func newBench(ctx context.Context, memory int64, image string, networks ...string) (b *bench, err error) {
	b = &bench{}
	if b.dir, err = os.MkdirTemp("", "qb-"); err != nil {
		return nil, err
	}
	b.settings, err = vm.Create(ctx, b.dir, vm.Spec{Name: "guest", MemoryMiB: memory, CPUs: 1, Image: image, Networks: networks})
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(b.dir))
	}
	// Each QEMU runs as a user of its own, and reads the keys, which protect nothing but this guest.
	if b.tls, err = keys(b.dir); err == nil {
		err = os.Chmod(b.dir, 0o711)
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(b.dir))
	}
	b.folder = filepath.Join(b.dir, "guest")
	for i := range b.hosts {
		b.hosts[i], err = vm.NewHost(vm.Options{
			RunDir: filepath.Join(b.dir, fmt.Sprintf("n%d", i)), Bridges: func(string) (string, error) { return bridgeName, nil },
		})
		if err != nil {
			return nil, err
		}
	}
	b.accel = "KVM"
	for _, h := range b.hosts { // on both hosts, so that no migration waits for it
		a, err := h.Probe(ctx)
		if err != nil {
			return nil, err
		}
		if !a.KVM {
			b.accel = "TCG: " + a.Reason
		}
	}
	return b, nil
}

// close stops all processes and removes all files.
func (b *bench) close() {
	for i := range b.hosts {
		if _, err := vm.KillAll(context.Background(), filepath.Join(b.dir, fmt.Sprintf("n%d", i))); err != nil {
			fmt.Fprintln(os.Stderr, err)
		}
	}
	_ = os.RemoveAll(b.dir) // a leftover in the temporary directory is harmless
}

// last returns the latest number that the guest has printed on a host.
func (b *bench) last(host int) (uint64, error) {
	f, err := os.Open(b.hosts[host].ConsoleLog("guest"))
	if err != nil {
		return 0, err
	}
	defer f.Close()
	c, err := guest.ParseConsole(f)
	return c.Last(), err
}

// alive makes sure that the guest is running and counting, and restarts it if necessary.
func (b *bench) alive(ctx context.Context, before string) error {
	if b.machine != nil {
		if b.counts(ctx, 15, 5*time.Second) {
			return nil
		}
		fmt.Printf("the guest did not survive the last migration (%s); restarting it\n", before)
		if err := b.machine.Kill(ctx); err != nil {
			return err
		}
	}
	m, err := b.hosts[b.at].Start(ctx, b.settings, b.folder)
	if err != nil {
		return err
	}
	b.machine = m
	if !b.counts(ctx, 50, boot(b.settings.MemoryMiB)) {
		return errors.New("the guest's counter is not advancing")
	}
	return nil
}

// boot returns the boot timeout for a guest with the given MiB. The guest first fills much of its memory,
// which is slow without KVM.
func boot(memory int64) time.Duration {
	return 3*time.Minute + time.Duration(memory/32)*time.Second
}

// counts waits until the guest has counted n further.
func (b *bench) counts(ctx context.Context, n uint64, within time.Duration) bool {
	from, _ := b.last(b.at)
	for start := time.Now(); time.Since(start) < within && ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		if now, err := b.last(b.at); err == nil && now >= from+n {
			return true
		}
	}
	return false
}

// arrived records that the guest now runs on the other host.
func (b *bench) arrived(m *vm.Machine) {
	b.machine, b.at = m, 1-b.at
}

// follow follows the console of the migration's target process.
func (b *bench) follow(ctx context.Context, target *vm.Machine) error {
	mon, err := target.Monitor(ctx)
	if err != nil {
		return err
	}
	b.resumes = mon.Subscribe("RESUME")
	b.arriving, err = guest.Follow(target.ConsolePath())
	return err
}

// measured runs a migration, and adds the downtime seen in the guest's ticks and this process's CPU time.
func (b *bench) measured(ctx context.Context, m move) (figures, error) {
	leaving, err := guest.Follow(b.machine.ConsolePath())
	if err != nil {
		return figures{}, err
	}
	defer leaving.Close()
	mon, err := b.machine.Monitor(ctx)
	if err != nil {
		return figures{}, err
	}
	stops := mon.Subscribe("STOP")
	defer stops.Cancel()
	b.arriving = nil
	if b.client != nil {
		b.client.lost()
	}
	before := own()
	f, err := m.do(ctx, b)
	f.cpu += own() - before
	if b.arriving == nil {
		return f, err
	}
	defer b.arriving.Close()
	defer b.resumes.Cancel()
	for start := time.Now(); err == nil && time.Since(start) < 5*time.Second && ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		if first, _ := b.arriving.Seen(); !first.IsZero() {
			_, last := leaving.Seen()
			f.shown = first.Sub(last)
			if len(stops.C()) > 0 && len(b.resumes.C()) > 0 {
				f.halt, f.wake = (<-stops.C()).At.Sub(last), first.Sub((<-b.resumes.C()).At)
			}
			f.client = b.unanswered(ctx, first)
			break
		}
	}
	return f, err
}

// unanswered returns how long the client got no reply during the migration. It is 0 without a client, or if
// no reply arrives within some seconds.
func (b *bench) unanswered(ctx context.Context, since time.Time) (longest time.Duration) {
	for start := time.Now(); b.client != nil && time.Since(start) < 5*time.Second && ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		lost, last := b.client.lost()
		longest = max(longest, lost)
		if last.After(since) {
			return longest
		}
	}
	return 0
}
