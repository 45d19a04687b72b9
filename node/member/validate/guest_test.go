package validate

import (
	"context"
	"slices"
	"testing"
	"time"

	"go.uber.org/zap"

	"quorate/cluster/api/apipb"
	"quorate/host/disk/san"
	"quorate/test/lab/scsivm"
)

// TestGuest validates a kernel-attached LUN, like a Fibre Channel LUN, in a guest.
func TestGuest(t *testing.T) {
	scsivm.Run(t, scsivm.Options{Test: "TestInGuest", Paths: 2, Size: 2 << 30, MemoryMiB: 512, Limit: 6 * time.Minute})
}

// onKernel is a fake node with its own path to a LUN. On real nodes, the path has the same name everywhere.
type onKernel struct {
	onSAN
	path string
}

func (o onKernel) SanDevice(ctx context.Context, _ string) ([]*apipb.SanTarget, error) {
	l, err := o.san.Device(ctx, o.path)
	if err != nil {
		return nil, err
	}
	return []*apipb.SanTarget{
		{
			Luns: []*apipb.Lun{
				{
					Url: l.URL, Id: l.ID, Serial: l.Serial, Vendor: l.Vendor, Product: l.Product, Size: l.Size, BlockSize: int32(l.BlockSize),
					Holds: l.Holds,
				},
			},
		},
	}, nil
}

func TestInGuest(t *testing.T) {
	scsivm.Inside(t)
	a, b := pair()
	var members []Member
	for i, f := range []*fake{a, b} {
		s, err := san.Open(san.Options{StateDir: t.TempDir(), Log: zap.NewNop()})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		members = append(members, Member{f.desc.Name, onKernel{onSAN{f, s}, scsivm.Path(t, i)}})
	}
	rep, err := Run(t.Context(), members, Options{Session: "t", Now: time.Now, Disks: []string{"/dev/disk/by-id/wwn-1"}},
		func(*apipb.ValidateUpdate) {})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"Same LUNs", "Reservations", "Arbitration", "Failover", "Write cache"} {
		if !slices.ContainsFunc(rep.Checks, func(c *apipb.Check) bool { return c.Name == name && c.Result == Passed }) {
			t.Errorf("check %q did not pass", name)
		}
	}
	for _, c := range rep.Checks {
		if c.Category == Storage {
			t.Logf("%s %s: %s", c.Result, c.Name, c.Text)
		}
	}
}
