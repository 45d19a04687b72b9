package validate

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
	"quorate/host/disk"
)

const byKernel = "/dev/disk/by-id/wwn-1"

// kernelPair returns two nodes whose only LUN is kernel-attached.
func kernelPair() (a, b *fake) {
	a, b = pair()
	for _, f := range []*fake{a, b} {
		f.luns = map[string]*disk.Memory{byKernel: f.luns["iscsi://san/q/1"]}
	}
	return a, b
}

// TestLUNsOfKernelsAreSpared checks that no command is sent to a kernel-attached LUN that a node does not
// offer or that the cluster uses.
func TestLUNsOfKernelsAreSpared(t *testing.T) {
	for _, c := range []struct {
		check, result string
		change        func(a, b *fake)
	}{
		{"Failover", Passed, func(_, _ *fake) {}},
		{"Same LUNs", Warning, func(_, b *fake) { b.luns = nil }},
		{"Reservations", Skipped, func(a, _ *fake) { a.desc.Joined, a.desc.Disks = true, map[string]string{"naa.1": "the witness"} }},
	} {
		a, b := kernelPair()
		c.change(a, b)
		rep := validated(t, Options{}, a, b)
		if !slices.ContainsFunc(rep.Checks, func(k *apipb.Check) bool { return k.Name == c.check && k.Result == c.result }) {
			t.Errorf("want check %q %s, got checks %v", c.check, c.result, rep.Checks)
		}
		if steps := append(a.steps, b.steps...); (len(steps) > 0) != (c.result == Passed) {
			t.Errorf("%s: steps = %v, want steps only if the check passes", c.check, steps)
		}
	}
}

func TestLUNOfTheKernelWithDataIsNotChosenAsWitness(t *testing.T) {
	a, b := kernelPair()
	b.holds[byKernel] = "swap space"
	luns, err := LUNs(t.Context(), []Member{{"s1", a}, {"s2", b}}, nil)
	if err != nil || len(luns) != 1 || luns[0].Unsuitable != "it contains swap space" {
		t.Errorf("LUNs = %+v, %v, want one LUN that is unsuitable because of swap space", luns, err)
	}
}

// withDevice is a server that has the named device and an unresponsive portal.
type withDevice struct{ *fake }

func (f withDevice) SanDevice(ctx context.Context, _ string) ([]*apipb.SanTarget, error) {
	return f.SanList(ctx)
}

func (withDevice) SanDiscover(context.Context, string) ([]*apipb.SanTarget, error) {
	return nil, errors.New("no route to host")
}

func TestNamedDeviceNeedsNoPortal(t *testing.T) {
	a, b := kernelPair()
	portals := []string{"192.0.2.1:3260"}
	if luns, err := LUNs(t.Context(), []Member{{"s1", withDevice{a}}, {"s2", withDevice{b}}}, portals, byKernel); err != nil ||
		len(luns) != 1 {
		t.Errorf("LUNs with a named device = %+v, %v, want one LUN", luns, err)
	}
	if _, err := LUNs(t.Context(), []Member{{"s1", withDevice{a}}, {"s2", b}}, portals, byKernel); err == nil ||
		!strings.Contains(err.Error(), "node s2") {
		t.Errorf("LUNs when s2 lacks the device = %v, want an error that names s2", err)
	}
}

func TestServersWithOneNVMeHostID(t *testing.T) {
	a, b := pair()
	a.desc.NvmeHostIds, b.desc.NvmeHostIds = []string{"1", "2"}, []string{"3", "2"}
	if got := Shared(a.desc, b.desc); len(got) != 1 || !strings.Contains(got[0], "the same NVMe host ID 2") {
		t.Errorf("Shared = %q, want only the NVMe host ID 2", got)
	}
}

// withBothRoutes is a server that lists its LUN through iSCSI and through its kernel.
type withBothRoutes struct{ *fake }

const byISCSI = "iscsi://san/q/1"

func (withBothRoutes) SanDiscover(context.Context, string) ([]*apipb.SanTarget, error) {
	return []*apipb.SanTarget{{Iqn: "q", Luns: []*apipb.Lun{{Id: "naa.1", Url: byISCSI}}}}, nil
}

func (f withBothRoutes) SanList(ctx context.Context) ([]*apipb.SanTarget, error) {
	targets, err := f.SanDiscover(ctx, "")
	return append(targets, &apipb.SanTarget{Luns: []*apipb.Lun{{Id: "naa.1", Url: byKernel}}}), err
}

func TestLUNWithBothRoutesIsShownAsItWillBeUsed(t *testing.T) {
	for named, want := range map[string]string{"": byKernel, byISCSI: byISCSI} {
		luns, err := LUNs(t.Context(), []Member{{"s1", withBothRoutes{}}}, []string{"san"}, named)
		if err != nil || len(luns) != 1 || luns[0].LUN.Url != want {
			t.Errorf("LUNs with %q named = %+v, %v; want only %s", named, luns, err, want)
		}
	}
}
