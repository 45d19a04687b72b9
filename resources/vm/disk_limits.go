package vm

import (
	"context"
	"slices"

	"quorate/host/qemu/qmp"
	"quorate/internal/catalog"
	"quorate/resources/vm/hostfile"
)

// Ranges of a disk's limits. A throughput below the range is most likely a number without its unit.
const (
	highestIOPS       = 100_000_000
	lowestThroughput  = 64 << 10 // bytes per second
	highestThroughput = 1 << 40
)

func (d Disk) limited() bool { return d.MaxIOPS != 0 || d.MaxThroughput != 0 }

// validateLimits returns the errors in the limits of the disks.
func (s Settings) validateLimits() (faults []error) {
	for i, d := range s.Disks {
		if d.MaxIOPS < 0 || d.MaxIOPS > highestIOPS {
			faults = append(faults, catalog.IopsRange.Err(i, d.MaxIOPS, highestIOPS))
		}
		if n := d.MaxThroughput; n != 0 && (n < lowestThroughput || n > highestThroughput) {
			faults = append(faults, catalog.ThroughputRange.Err(i, n))
		}
		if d.limited() && d.bus() == Flash {
			faults = append(faults, catalog.LimitsOfFirmwareDisk.Err(i))
		}
	}
	return faults
}

// throttle gives QEMU the limits of the disk with index i.
func (s Settings) throttle(ctx context.Context, q *qmp.Monitor, i int) error {
	drives, err := q.QueryDisks(ctx)
	if err != nil {
		return err
	}
	// Devices without a slot have no ID, so the drive is found by its block node.
	at := slices.IndexFunc(drives, func(d qmp.Drive) bool { return isNodeOf(d.Medium.Name, s.number(i)) })
	if at < 0 {
		return catalog.QEMULacksDisk.Err(s.Disks[i].Path)
	}
	return q.Throttle(ctx, drives[at].ID, s.Disks[i].MaxIOPS, s.Disks[i].MaxThroughput)
}

// applyLimits gives a new QEMU the limits of its disks. The option -device cannot express them.
func (m *Machine) applyLimits(ctx context.Context) error {
	s := m.Settings()
	for i, d := range s.Disks {
		if !d.limited() {
			continue
		}
		if err := m.withMonitor(ctx, func(q *qmp.Monitor) error { return s.throttle(ctx, q, i) }); err != nil {
			return err
		}
	}
	return nil
}

// LimitDisk gives a disk of the running VM the limits in its new settings. why is set if they may apply only from the next start.
func (m *Machine) LimitDisk(ctx context.Context, d Disk) (why string, err error) {
	present, err := m.present(ctx)
	if err != nil {
		return whySilent, nil //nolint:nilerr // why explains the error
	}
	i := slices.IndexFunc(present.Disks, func(other Disk) bool { return other.Path == d.Path })
	if i < 0 { // the disk is pending until the next start
		return "", nil
	}
	with := present.withLimitsOf([]Disk{d})
	if err := m.rerecordDevices(with); err != nil {
		return "", err
	}
	if err = m.withMonitor(ctx, func(q *qmp.Monitor) error { return with.throttle(ctx, q, i) }); err == nil {
		return "", nil
	}
	// With the old limits in the record, the new ones are listed as pending.
	return whySilent, m.rerecordDevices(present)
}

// withLimitsOf returns the settings with the limits that the same disks have in another list.
func (s Settings) withLimitsOf(disks []Disk) Settings {
	s.Disks = slices.Clone(s.Disks)
	for _, from := range disks {
		if i := slices.IndexFunc(s.Disks, func(d Disk) bool { return d.Path == from.Path }); i >= 0 {
			s.Disks[i].MaxIOPS, s.Disks[i].MaxThroughput = from.MaxIOPS, from.MaxThroughput
		}
	}
	return s
}

// withCurrentLimits returns the settings of a saved state with the limits in the settings file, which may have changed since. The
// guest's hardware does not depend on them. An invalid file does not keep the VM from resuming.
func (s Settings) withCurrentLimits(ctx context.Context, folder string) Settings {
	file, err := hostfile.Patiently(ctx, func() (Settings, error) { return Load(folder) }, func(Settings) {})
	if err != nil {
		return s
	}
	return s.withLimitsOf(file.Disks)
}
