package qmp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// MigrationStatus is the state of a QEMU migration (MigrationStatus in qapi/migration.json). It is empty
// before the first migration.
type MigrationStatus string

// The states of a migration.
const (
	MigrationNone            MigrationStatus = "none"
	MigrationSetup           MigrationStatus = "setup"
	MigrationCancelling      MigrationStatus = "cancelling"
	MigrationCancelled       MigrationStatus = "cancelled"
	MigrationActive          MigrationStatus = "active"
	MigrationCompleted       MigrationStatus = "completed"
	MigrationFailed          MigrationStatus = "failed"
	MigrationPreSwitchover   MigrationStatus = "pre-switchover"
	MigrationDevice          MigrationStatus = "device"
	MigrationWaitUnplug      MigrationStatus = "wait-unplug"
	MigrationPostcopyPaused  MigrationStatus = "postcopy-paused"
	MigrationPostcopyActive  MigrationStatus = "postcopy-active"
	MigrationPostcopyRecover MigrationStatus = "postcopy-recover"
)

// MigrationInfo is the response to query-migrate. Times are in milliseconds, sizes in bytes.
type MigrationInfo struct {
	Status       MigrationStatus `json:"status"`
	ErrorDesc    string          `json:"error-desc"`
	TotalTime    int64           `json:"total-time"`
	SetupTime    int64           `json:"setup-time"`
	Downtime     int64           `json:"downtime"`
	ExpectedDown int64           `json:"expected-downtime"`
	RAM          MigrationRAM    `json:"ram"`
	// Throttle is the share of CPU time that auto-converge takes from the VM, in percent.
	Throttle int `json:"cpu-throttle-percentage"`
}

// MigrationRAM holds the memory counters of a migration, in bytes unless noted otherwise.
type MigrationRAM struct {
	Transferred int64 `json:"transferred"`
	Remaining   int64 `json:"remaining"`
	Total       int64 `json:"total"`
	// DirtyPagesRate is in pages per second; a page has PageSize bytes.
	DirtyPagesRate int64 `json:"dirty-pages-rate"`
	PageSize       int64 `json:"page-size"`
	// DirtySyncCount is the number of pre-copy rounds.
	DirtySyncCount int64 `json:"dirty-sync-count"`
	// Mbps is the send rate in megabits per second.
	Mbps float64 `json:"mbps"`
}

// QueryMigrate returns the status of the latest outgoing or incoming migration.
func (m *Monitor) QueryMigrate(ctx context.Context) (MigrationInfo, error) {
	var i MigrationInfo
	err := m.Execute(ctx, "query-migrate", nil, &i)
	return i, err
}

// MigrateSetCapabilities switches capabilities on or off.
func (m *Monitor) MigrateSetCapabilities(ctx context.Context, caps map[string]bool) error {
	type capability struct {
		Capability string `json:"capability"`
		State      bool   `json:"state"`
	}
	list := make([]capability, 0, len(caps))
	for name, on := range caps {
		list = append(list, capability{name, on})
	}
	return m.Execute(ctx, "migrate-set-capabilities", map[string]any{"capabilities": list}, nil)
}

// MigrateSetParameters sets parameters by QEMU's names (MigrateSetParameters in
// qapi/migration.json).
func (m *Monitor) MigrateSetParameters(ctx context.Context, params map[string]any) error {
	return m.Execute(ctx, "migrate-set-parameters", params, nil)
}

// Migrate starts migrating the VM to uri, and returns without waiting for completion.
func (m *Monitor) Migrate(ctx context.Context, uri string) error {
	return m.Execute(ctx, "migrate", map[string]any{"uri": uri}, nil)
}

// MigrateIncoming lets a QEMU started with -incoming defer listen at uri.
func (m *Monitor) MigrateIncoming(ctx context.Context, uri string) error {
	return m.Execute(ctx, "migrate-incoming", map[string]any{"uri": uri}, nil)
}

// MigrateCancel cancels a migration. It is unreliable once the final phase has begun: QEMU does not respond
// while the target hangs.
func (m *Monitor) MigrateCancel(ctx context.Context) error {
	return m.Execute(ctx, "migrate_cancel", nil, nil)
}

// MigrateContinue resumes a migration that is paused in the given state.
func (m *Monitor) MigrateContinue(ctx context.Context, state MigrationStatus) error {
	return m.Execute(ctx, "migrate-continue", map[string]any{"state": state}, nil)
}

// MigrationChange returns the status in a MIGRATION event.
func MigrationChange(e Event) (MigrationStatus, error) {
	var d struct {
		Status MigrationStatus `json:"status"`
	}
	if err := json.Unmarshal(e.Data, &d); err != nil {
		return "", fmt.Errorf("qmp: cannot parse event %s with data %q: %w", e.Name, clip(e.Data), err)
	}
	return d.Status, nil
}

// ErrNoDirtyRate means that QEMU could not measure the VM's dirty page rate.
var ErrNoDirtyRate = errors.New("qmp: the VM's dirty page rate could not be measured")

// Sampling of DirtyRate. QEMU computes a checksum of each sampled page before and after the period.
const (
	// minSamplesPerGiB is MIN_SAMPLE_PAGE_COUNT of QEMU's migration/dirtyrate.h.
	minSamplesPerGiB = 128
	maxSamplesPerGiB = 4096
	// wantedSamples limits the pages of all memory, as far as QEMU allows: 256 MiB of checksums.
	wantedSamples = 1 << 16
	// sampleTime is a generous time for both checksums of one page: about 160 MiB/s.
	sampleTime = 50 * time.Microsecond
)

// DirtyRate measures the rate at which a VM dirties memory, in bytes per second, over a whole number of
// seconds (calc-dirty-rate, by page sampling). It must be called only for VMs that run on KVM.
func (m *Monitor) DirtyRate(ctx context.Context, over time.Duration) (int64, error) {
	var memory struct {
		Base    int64 `json:"base-memory"`
		Plugged int64 `json:"plugged-memory"`
	}
	if err := m.Execute(ctx, "query-memory-size-summary", nil, &memory); err != nil {
		return 0, err
	}
	gib := max(1, (memory.Base+memory.Plugged)>>30)
	perGiB := min(max(wantedSamples/gib, minSamplesPerGiB), maxSamplesPerGiB)
	limit := over + 2*time.Second + time.Duration(gib*perGiB)*sampleTime
	args := map[string]any{"calc-time": int64(over / time.Second), "sample-pages": perGiB}
	if err := m.Execute(ctx, "calc-dirty-rate", args, nil); err != nil {
		return 0, err
	}
	var r struct {
		Status string `json:"status"`
		Rate   *int64 `json:"dirty-rate"` // MiB per second
	}
	for until := time.Now().Add(limit); time.Now().Before(until); {
		select {
		case <-ctx.Done():
			return 0, ctx.Err()
		case <-time.After(100 * time.Millisecond):
		}
		if err := m.Execute(ctx, "query-dirty-rate", nil, &r); err != nil {
			return 0, err
		}
		if r.Status == "measured" && r.Rate != nil {
			return *r.Rate << 20, nil
		}
	}
	return 0, ErrNoDirtyRate
}
