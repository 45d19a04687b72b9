package vm

import (
	"context"
	"fmt"
	"slices"

	"quorate/host/qemu/qmp"
)

// withAdded returns the settings with the added vCPUs and DIMMs that QEMU has. The record may list more: it is written before a
// device is added, and a guest can eject one.
func (s Settings) withAdded(ctx context.Context, q *qmp.Monitor) (Settings, error) {
	if len(s.AddedCPUs)+len(s.DIMMs) == 0 {
		return s, nil
	}
	has, err := q.QueryDevices(ctx)
	if err != nil {
		return s, err
	}
	dimms, err := q.QueryDIMMs(ctx)
	if err != nil {
		return s, err
	}
	all := s
	s.CPUs = all.bootCPUs()
	s.MemoryMiB = all.bootMemoryMiB()
	s.AddedCPUs = nil
	s.DIMMs = nil
	for _, index := range all.AddedCPUs {
		if has[cpuID(index)] {
			s.CPUs, s.AddedCPUs = s.CPUs+1, append(s.AddedCPUs, index)
		}
	}
	for _, d := range all.DIMMs {
		if at := slices.IndexFunc(dimms, func(found qmp.DIMM) bool { return found.ID == d.id() }); at >= 0 {
			d.Address = dimms[at].Address
			s.MemoryMiB, s.DIMMs = s.MemoryMiB+d.MiB, append(s.DIMMs, d)
		}
	}
	return s, nil
}

// rerecordCapacity stores the vCPUs and the memory of s in the VM's record, from which the cluster learns its size.
func (m *Machine) rerecordCapacity(s Settings) error {
	return m.updateRecord(func(r *record) {
		r.Settings.CPUs = s.CPUs
		r.Settings.AddedCPUs = s.AddedCPUs
		r.Settings.MemoryMiB = s.MemoryMiB
		r.Settings.DIMMs = s.DIMMs
	})
}

// AddCPUs hot-plugs vCPUs until the VM has that many. why is set if it gets some of them only at its next start.
func (m *Machine) AddCPUs(ctx context.Context, cpus int) (why string) {
	return m.addCapacity(ctx, func(q *qmp.Monitor, s Settings) (string, error) {
		if why := s.WhyNotCPUs(cpus); why != "" {
			return why, nil
		}
		kvm, err := q.QueryKVM(ctx)
		for index := s.bootCPUs(); s.CPUs < cpus && err == nil; index++ {
			if slices.Contains(s.AddedCPUs, index) {
				continue
			}
			s.CPUs, s.AddedCPUs = s.CPUs+1, append(slices.Clone(s.AddedCPUs), index)
			if err = m.rerecordCapacity(s); err == nil {
				err = q.DeviceAdd(ctx, deviceOptions(s.cpuDevice(index, Acceleration{KVM: kvm.Enabled}.accel())))
			}
		}
		return "", err
	})
}

// AddMemory hot-plugs a DIMM, with which the VM has that much memory. why is set if it gets it only at its next start.
func (m *Machine) AddMemory(ctx context.Context, mib int64) (why string) {
	return m.addCapacity(ctx, func(q *qmp.Monitor, s Settings) (string, error) {
		if why := s.WhyNotMemory(mib); why != "" || mib == s.MemoryMiB {
			return why, nil
		}
		d := DIMM{MiB: mib - s.MemoryMiB}
		for slices.ContainsFunc(s.DIMMs, func(other DIMM) bool { return other.Slot == d.Slot }) {
			d.Slot++
		}
		s.MemoryMiB, s.DIMMs = mib, append(slices.Clone(s.DIMMs), d)
		_ = q.DeleteObject(ctx, d.backend()) // an interrupted change or an ejected DIMM may have left it
		err := m.rerecordCapacity(s)
		if err == nil {
			err = q.AddMemoryBackend(ctx, d.backend(), d.MiB<<20)
		}
		if err == nil {
			err = q.DeviceAdd(ctx, deviceOptions(d.device()))
		}
		return "", err
	})
}

// addCapacity calls add with what the VM has now, and then records what QEMU has. A device cannot be taken back without the guest, so a
// failure is not undone: the rest waits for the next start. While QEMU does not respond, the record keeps the larger size.
func (m *Machine) addCapacity(ctx context.Context, add func(*qmp.Monitor, Settings) (why string, err error)) (why string) {
	silent := m.withMonitor(ctx, func(q *qmp.Monitor) error {
		s, err := m.Settings().withAdded(ctx, q)
		if err != nil {
			return err
		}
		if why, err = add(q, s); err != nil {
			why = fmt.Sprintf("adding to it failed (%v)", err)
		}
		if s, err = m.Settings().withAdded(ctx, q); err != nil {
			return err
		}
		_ = m.rerecordCapacity(s) // a record that lists too much is safe
		return nil
	})
	if silent != nil {
		return whySilent
	}
	return why
}
