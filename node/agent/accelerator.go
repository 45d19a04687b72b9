package agent

import (
	"context"
	"time"

	"go.uber.org/zap"

	"quorate/resources/vm"
)

const (
	// kvmInterval is how often the agent checks whether /dev/kvm exists.
	kvmInterval = 5 * time.Second
	// After a failed probe with /dev/kvm present, the next one is delayed by firstProbeDelay, doubled each time up to lastProbeDelay.
	// Such a probe can keep a CPU busy for 10 s.
	firstProbeDelay, lastProbeDelay = 30 * time.Second, 30 * time.Minute
)

// kvmWatch decides when KVM is probed again.
type kvmWatch struct {
	device bool // /dev/kvm existed at the last probe
	works  bool
	next   time.Time
	delay  time.Duration
}

// due reports whether to probe now. device is whether /dev/kvm exists.
func (w *kvmWatch) due(now time.Time, device bool) bool {
	return device != w.device || device && !w.works && !now.Before(w.next)
}

// record notes the result of a probe.
func (w *kvmWatch) record(now time.Time, device, works bool) {
	if device != w.device {
		w.delay = 0
	}
	w.device, w.works = device, works
	w.delay = min(max(2*w.delay, firstProbeDelay), lastProbeDelay)
	w.next = now.Add(w.delay)
}

// watchKVM probes KVM again while it does not work, and when /dev/kvm appears or disappears, until the agent stops.
func (a *Agent) watchKVM() {
	if a.Server.Opt.Accel == vm.AccelTCG {
		return
	}
	var w kvmWatch
	for probe, first := a.Host.Probe, true; a.Ctx.Err() == nil; probe, first = a.Host.ProbeAgain, false {
		if device := vm.HasKVMDevice(); first || w.due(a.now(), device) {
			acc, err := probe(a.Ctx)
			if !first && acc.KVM != w.works && a.Ctx.Err() == nil {
				a.Log.Info("the accelerator has changed", zap.Bool("kvm", acc.KVM), zap.String("reason", acc.Reason), zap.Error(err))
			}
			w.record(a.now(), device, acc.KVM)
			a.acceleration.Store(&probeResult{acc, err})
		}
		_ = a.sleep(a.Ctx, kvmInterval)
	}
}

// probeResult is what vm.Host.Probe returned.
type probeResult struct {
	vm.Acceleration
	err error
}

// probed returns the result of the latest probe for KVM. Unlike vm.Host.Probe it does not repeat a probe that returned an error,
// which watchKVM does with a back-off.
func (s *Server) probed(ctx context.Context) (vm.Acceleration, error) {
	if a := s.current(); a != nil {
		if r := a.acceleration.Load(); r != nil {
			return r.Acceleration, r.err
		}
	}
	host, err := s.vmHost()
	if err != nil {
		return vm.Acceleration{}, err
	}
	return host.Probe(ctx)
}

// usesKVM reports whether a VM that runs on this node uses KVM. For any other name it reports whether a new
// VM would. The node's facts in the database do not suffice: they lag behind a boot, and a VM keeps the
// accelerator it was started with.
func (a *Agent) usesKVM(ctx context.Context, machine string) bool {
	if mc, is := a.Machine(machine).(*vm.Machine); is {
		if on, err := mc.OnKVM(ctx); err == nil {
			return on
		}
	}
	acc, _ := a.Server.probed(ctx)
	return acc.KVM
}
