package noded

import (
	"testing"

	"connectrpc.com/connect"

	"quorate/host/disk"
	"quorate/node/noded/keeperpb"
	"quorate/test/kit/wait"
)

// TestNodedStopsAfterAFailedAttach removes a node's key while it attaches a volume. Nothing may keep waiting to register that key again.
func TestNodedStopsAfterAFailedAttach(t *testing.T) {
	r := newOutageRig(t, true)
	forced := r.start(3, 1000)
	forced.onLUN(func(op disk.Op) error {
		if op.Kind == disk.OpWrite && !op.Done {
			return disk.ErrConflict
		}
		return nil
	})
	_, err := forced.api.Attach(background, connect.NewRequest(&keeperpb.AttachRequest{
		Volume: "Volume1", Lun: r.at(), Key: 0x103, Epoch: 1000, RevokeBelow: 1000,
		Coordinator: &keeperpb.Coordinator{NodeId: 3, Addrs: []string{forced.addr()}},
	}))
	if err == nil {
		t.Fatal("the volume was attached, although no ticket could be revoked")
	}
	stopped := make(chan error, 1)
	go func() { stopped <- forced.Stop(background) }()
	wait.For(t, "noded has stopped", func() bool { return len(stopped) > 0 })
}
