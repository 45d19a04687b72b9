package san

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"quorate/disk"
	"quorate/disk/kernel"
)

// Reserved is the content reported for a kernel LUN that is empty, but has keys other than a probe's.
const Reserved = "reservations of other servers"

// OfKernel reports whether a URL names a kernel device.
func OfKernel(url string) bool { return strings.HasPrefix(url, "/dev/") }

// HostIDs are the identifiers with which this server is connected to NVMe over Fabrics.
func (s *San) HostIDs() []string {
	if s.opt.Kernel == "" {
		return nil
	}
	return s.opt.Kernel.HostIDs()
}

// HasKernelLUNs reports whether the kernel has a SAN LUN that this server does not otherwise use.
func (s *San) HasKernelLUNs(ctx context.Context) bool {
	t := s.withKernel(ctx, nil, false)
	return len(t) > 0 && len(t[0].LUNs) > 0
}

// withKernel appends the kernel's LUNs to targets, as an unnamed target. A LUN that an iSCSI target also has
// is listed only under that target.
func (s *San) withKernel(ctx context.Context, targets []Target, holds bool) []Target {
	if s.opt.Kernel == "" {
		return targets
	}
	listed, _ := unique(targets)
	found := slices.DeleteFunc(s.opt.Kernel.LUNs(), func(k kernel.LUN) bool {
		return slices.ContainsFunc(listed, func(l LUN) bool { return l.ID == k.ID })
	})
	if len(found) == 0 {
		return targets
	}
	ctx, cancel := context.WithTimeout(ctx, scanTimeout)
	defer cancel()
	writers := s.opt.Kernel.Writers()
	luns, faults := make([]LUN, len(found)), make([]error, len(found))
	slots := make(chan struct{}, scansAtOnce)
	var wg sync.WaitGroup
	for i, k := range found {
		wg.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			luns[i], faults[i] = s.inspectKernelLUN(ctx, k, writers, holds)
		})
	}
	wg.Wait()
	t := Target{Favourite: true}
	for i, err := range faults {
		if err != nil {
			t.Withheld = append(t.Withheld, found[i].URL+": "+strings.ReplaceAll(err.Error(), "\n", "; "))
		} else {
			t.LUNs = append(t.LUNs, luns[i])
		}
	}
	return append(targets, t)
}

// inspectKernelLUN inspects one kernel LUN, or returns why it is not offered.
func (s *San) inspectKernelLUN(ctx context.Context, k kernel.LUN, writers kernel.Writers, holds bool) (LUN, error) {
	// Send no command to a LUN that the cluster uses: it would consume unit attentions that the cluster,
	// which shares the path, must see.
	if s.opt.Used != nil {
		if use := s.opt.Used(k.ID); use != "" {
			return LUN{Info: k.Info, Holds: use, HostID: k.Device.HostID()}, nil
		}
	}
	if err := k.Device.Free(writers); err != nil || !holds {
		return LUN{Info: k.Info}, err
	}
	open := s.Open
	if s.fakeOpen != nil {
		open = s.fakeOpen
	}
	lun, err := open(ctx, k.URL, "scan")
	if err != nil {
		return LUN{}, err
	}
	defer lun.Close()
	l := LUN{Info: lun.Info(), HostID: k.Device.HostID()}
	if l.ID != k.ID {
		return l, fmt.Errorf("it is now the LUN %q, but the kernel knows it as %q: remove the device and scan the adapter again", l.ID, k.ID)
	}
	r, err := retried(func() (disk.Reservations, error) { return lun.Reservations(ctx) })
	if errors.Is(err, disk.ErrUnsupported) {
		return l, errors.New("it has no persistent reservations of the kinds that a cluster needs: enable them on the SAN")
	} else if err != nil {
		return l, err
	}
	l.Holds, err = retried(func() (string, error) { return s.opt.Holds(ctx, lun) })
	if l.Holds == "" && slices.ContainsFunc(r.Keys, func(k disk.Key) bool { return !isProbeKey(uint64(k)) }) {
		l.Holds = Reserved
	}
	return l, err
}

// checkNamedDevice rejects a device that this server uses, even if a process merely has it open for writing.
// For an NVMe namespace it returns the host ID.
func checkNamedDevice(path string) (hostID string, err error) {
	d, ok := kernel.Server.DeviceAt(path)
	if !ok {
		return "", nil // Open will report the error
	}
	if err := d.Free(kernel.Server.Writers()); err != nil {
		return "", fmt.Errorf("%s cannot be used: %w", path, err)
	}
	return d.HostID(), nil
}
