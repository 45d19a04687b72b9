package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"

	"quorate/protection"
	"quorate/protection/capture"
	"quorate/protection/store"

	"filippo.io/age"
)

const series = "bench"

func (b *bench) source() protection.Source {
	return capture.Running(b.machine, capture.Options{Series: series, Disks: []capture.Disk{{Name: "disk", Number: b.settings.DiskNumber(0)}}})
}

// step is a job with the name of its row.
type step struct {
	what string
	do   func() error
}

// steps measures jobs that write to a directory, and then deletes it. The guest writes undisturbed before
// each job.
func (b *bench) steps(ctx context.Context, folder string, all ...step) error {
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	for _, s := range all {
		if err := b.rest(ctx); err != nil {
			return err
		}
		if err := b.measure(s.what, folder, s.do); err != nil {
			return err
		}
	}
	return os.RemoveAll(folder)
}

func (b *bench) quorate(ctx context.Context) error {
	folder := b.path("target")
	target := store.New(store.Options{Dir: folder})
	key, err := age.GenerateX25519Identity()
	if err != nil {
		return err
	}
	write := func(id string, want protection.Method, recipients ...string) error {
		if err := target.Init(ctx); err != nil {
			return err
		}
		p, err := target.Write(ctx, store.Request{Machine: "m", ID: id, Recipients: recipients, Compress: true}, b.source())
		if err == nil && p.Disks[0].Method != want {
			err = fmt.Errorf("unexpected backup method %s", p.Disks[0].Method)
		}
		return err
	}
	return b.steps(ctx, folder,
		step{"Quorate, full", func() error { return write("1", protection.Full) }},
		step{"Quorate, increment", func() error { return write("2", protection.Bitmap) }},
		step{"Quorate, increment after a crash", func() error {
			return errors.Join(capture.Forget(ctx, b.machine, series), write("3", protection.Compare))
		}},
		step{"Quorate, remove the full restore point", func() error { return target.Remove(ctx, "m", "1") }},
		step{"Quorate, restore", func() error {
			return target.Restore(ctx, store.Reading{Machine: "m", ID: "3"}, map[string]string{"disk": b.path("target", "restored")})
		}},
		step{"Quorate, full and encrypted", func() error { return write("4", protection.Full, key.Recipient().String()) }},
	)
}

// commands runs programs one after the other.
func commands(ctx context.Context, all ...[]string) func() error {
	return func() error {
		for _, words := range all {
			cmd := exec.CommandContext(ctx, words[0], words[1:]...)
			cmd.Env = append(os.Environ(), "RESTIC_PASSWORD=bench")
			if out, err := cmd.CombinedOutput(); err != nil {
				return fmt.Errorf("%w: %s", err, out)
			}
		}
		return nil
	}
}

func (b *bench) others(ctx context.Context) error {
	full, next := b.path("images", "full.qcow2"), b.path("images", "next.qcow2")
	// Like Quorate, this job bypasses the page cache when reading, and syncs its writes.
	err := b.steps(ctx, b.path("images"),
		step{
			"qemu-img convert, full",
			commands(ctx, []string{"qemu-img", "convert", "-U", "-T", "none", "-t", "writeback", "-f", "raw", "-O", "qcow2", b.disk(), full}),
		},
		step{"qemu-img rebase, increment", commands(ctx,
			[]string{"qemu-img", "create", "-u", "-f", "qcow2", "-b", b.disk(), "-F", "raw", next, fmt.Sprint(b.settings.Disks[0].Size)},
			[]string{"qemu-img", "rebase", "-U", "-T", "none", "-t", "writeback", "-f", "qcow2", "-b", full, "-F", "qcow2", next})},
	)
	if err != nil {
		return err
	}
	backup, err := b.restic(ctx)
	if backup == nil {
		return err
	}
	return b.steps(ctx, b.path("restic"), step{"restic, full", backup}, step{"restic, increment", backup})
}

// restic returns a backup to a new repository, or nil if restic is not installed.
func (b *bench) restic(ctx context.Context) (backup func() error, _ error) {
	if _, err := exec.LookPath("restic"); err != nil {
		fmt.Println("restic is not measured: install the Debian package restic")
		return nil, nil //nolint:nilerr // the other rows are still useful
	}
	restic := func(words ...string) func() error {
		return commands(ctx, append([]string{"restic", "--no-cache", "--repo", b.path("restic")}, words...))
	}
	if err := restic("init")(); err != nil {
		return nil, err
	}
	return restic("backup", b.disk()), nil
}

// guestAtRest measures full backups of a paused VM, to which Quorate has no reason to yield.
func (b *bench) guestAtRest(ctx context.Context) error {
	q, err := b.machine.Monitor(ctx)
	if err != nil {
		return err
	}
	paused := func(do func() error) func() error {
		return func() error { return errors.Join(q.Stop(ctx), do(), q.Cont(ctx)) }
	}
	target := store.New(store.Options{Dir: b.path("target")})
	err = b.steps(ctx, b.path("target"), step{"Quorate, full, guest at rest", paused(func() error {
		if err := target.Init(ctx); err != nil {
			return err
		}
		_, err := target.Write(ctx, store.Request{Machine: "m", ID: "1", Compress: true}, b.source())
		return err
	})})
	if err != nil {
		return err
	}
	backup, err := b.restic(ctx)
	if backup == nil {
		return err
	}
	return b.steps(ctx, b.path("restic"), step{"restic, full, guest at rest", paused(backup)})
}
