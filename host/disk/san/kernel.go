package san

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"quorate/host/disk"
	"quorate/host/disk/kernel"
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

// withKernel appends the kernel's LUNs to targets, as an unnamed target. A LUN that an iSCSI target also has is
// offered there only if the kernel has several paths to it, and iSCSI has one. So the kernel's device is the
// better choice for a LUN that is listed both ways.
func (s *San) withKernel(ctx context.Context, targets []Target, holds bool) []Target {
	if s.opt.Kernel == "" {
		return targets
	}
	found, passedOver := s.compareRoutes(ctx, s.opt.Kernel.LUNs(), targets)
	t := Target{Favourite: true, Withheld: passedOver}
	if len(found) == 0 && len(passedOver) == 0 {
		return targets
	} else if len(found) == 0 {
		return append(targets, t)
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
	use := k.Device.Free(writers)
	if use != nil && !errors.Is(use, kernel.ErrUnknownUse) {
		return LUN{}, use
	}
	if !holds {
		return LUN{Info: k.Info}, nil
	}
	lun, err := s.openDevice(ctx, k.URL)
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
	return l, cmp.Or(err, refuseUnknownUse(use, l.Holds))
}

// refuseUnknownUse refuses a LUN with contents that a hung process may have open: use is the result of Free. An
// empty LUN has nothing to lose, so one process that hangs does not keep the cluster from its new LUNs.
func refuseUnknownUse(use error, holds string) error {
	if use == nil || holds == "" {
		return nil
	}
	return fmt.Errorf("it contains %s, and %w", holds, use)
}

// Device inspects a LUN that is attached to this node's kernel. It rejects a device that this server uses, even
// if a process merely has it open for writing.
func (s *San) Device(ctx context.Context, path string) (LUN, error) {
	if !OfKernel(path) {
		return LUN{}, fmt.Errorf("%q is not a device of the kernel: its name must begin with /dev/", path)
	}
	var l LUN
	var use error
	tree := cmp.Or(s.opt.Kernel, kernel.Server)
	if d, ok := tree.DeviceAt(path); ok { // otherwise Open reports the error
		l.HostID, use = d.HostID(), d.Free(tree.Writers())
	}
	if use != nil && !errors.Is(use, kernel.ErrUnknownUse) {
		return LUN{}, fmt.Errorf("%s cannot be used: %w", path, use)
	}
	lun, err := s.openDevice(ctx, path)
	if err != nil {
		return LUN{}, err
	}
	defer lun.Close()
	l.Info = lun.Info()
	l.Holds, err = retried(func() (string, error) { return s.opt.Holds(ctx, lun) })
	if refused := refuseUnknownUse(use, l.Holds); refused != nil {
		return LUN{}, fmt.Errorf("%s cannot be used: %w", path, refused)
	}
	return l, err
}

func (s *San) openDevice(ctx context.Context, path string) (disk.LUN, error) {
	if s.fakeOpen != nil {
		return s.fakeOpen(ctx, path, "scan")
	}
	return s.Open(ctx, path, "scan")
}
