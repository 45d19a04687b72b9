package main

import (
	"context"
	"fmt"
	"slices"
	"time"
)

const (
	consoleLog = "/run/quorate/machines/small/console.log"
	// awaitBoot is a script that ends when the guest has booted and made its first write, or fails after two minutes.
	awaitBoot = `timeout 120 sh -c 'until grep -qs ^tick ` + consoleLog + `; do sleep 0.05; done'`
)

// measureBoots prints the time from the command that starts a VM until its guest has booted: from the volume, and from the restore
// point.
func (b bench) measureBoots(ctx context.Context, rounds int) error {
	rows := []struct {
		what          string
		before, start string
		took          []time.Duration
	}{
		{what: "boot from the volume", before: "backup restore small", start: "vm start small"},
		{what: "boot during --start", start: "backup restore small --start --no-wait"},
		// The copy soon overtakes the boot of so small a guest, which a server's boot cannot expect.
		{what: "boot during --start, with a copy that stays behind", start: "backup restore small --start --no-wait --bandwidth 64KiB"},
	}
	for range rounds {
		for i, r := range rows {
			took, err := b.timeBoot(ctx, r.before, r.start)
			if err != nil {
				return err
			}
			rows[i].took = append(r.took, took)
		}
	}
	for _, r := range rows {
		fmt.Printf("%-55s %5.2f s (%.2f to %.2f), %.2f of the boot from the volume\n",
			r.what, median(r.took), slices.Min(r.took).Seconds(), slices.Max(r.took).Seconds(), median(r.took)/median(rows[0].took))
	}
	return nil
}

// timeBoot returns the time from the command start to the end of the boot, and deletes the VM again. before may be empty.
func (b bench) timeBoot(ctx context.Context, before, start string) (time.Duration, error) {
	if before != "" {
		if err := b.ctl(ctx, before); err != nil {
			return 0, err
		}
	}
	began := time.Now()
	if err := b.ctl(ctx, start); err != nil {
		return 0, err
	}
	if _, err := b.Exec(ctx, "s1", "sh", "-c", awaitBoot); err != nil {
		return 0, fmt.Errorf("wait for the guest's boot: %w", err)
	}
	took := time.Since(began)
	if err := b.ctl(ctx, "vm stop --hard small"); err != nil {
		return 0, err
	}
	// The next VM has the same UUID, and so appends to the same log.
	if _, err := b.Exec(ctx, "s1", "truncate", "--no-create", "--size", "0", consoleLog); err != nil {
		return 0, err
	}
	return took, b.ctl(ctx, "vm delete --yes small")
}
